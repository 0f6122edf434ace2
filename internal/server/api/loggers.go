package api

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/logging"
)

// This file serves the resource type BROKER_LOGGER (KIP-412). Levels belong to the node that is asked, broker or
// controller. They are not stored, and changing them needs no active controller.

func (s *Service) loggerEntries() (entries []config.Entry) {
	levels := s.levels.All()
	for _, name := range lists.SortedKeys(levels) {
		entries = append(entries, config.Entry{
			Name: name, Value: text(string(levels[name])), Source: kmsg.ConfigSourceDynamicBrokerLoggerConfig,
		})
	}
	return entries
}

// alterLoggers applies resource i of a request, completely or not at all.
func (s *Service) alterLoggers(r *Request, i int, c configResource) error {
	q, incremental := r.Body.(*kmsg.IncrementalAlterConfigsRequest)
	if !incremental {
		return kafkaError(kerr.InvalidRequest, "Unknown resource type %d", c.kind)
	}
	if err := s.mayConfig(r, kmsg.ACLOperationAlterConfigs, c); err != nil {
		return err
	}
	switch id, err := strconv.ParseInt(c.name, 10, 32); {
	case err != nil:
		return kafkaError(kerr.InvalidRequest, "Node id must be an integer, but it is: %s", c.name)
	case int32(id) != s.NodeID:
		return kafkaError(kerr.InvalidRequest, "Unexpected node id. Expected %d, but received %d", s.NodeID, id)
	}
	changes := map[string]logging.Level{}
	ops, _ := configOps(r, i)
	for _, op := range ops {
		if _, twice := changes[op.Name]; twice {
			return kafkaError(kerr.InvalidRequest, "Error due to duplicate config keys")
		}
		level, err := requestedLevel(op)
		if err != nil {
			return err
		}
		changes[op.Name] = level
	}
	if !q.ValidateOnly {
		s.levels.Change(changes)
	}
	return nil
}

// requestedLevel checks one operation. The level is empty for DELETE.
func requestedLevel(op config.Op) (logging.Level, error) {
	deletes := op.Op == kmsg.IncrementalAlterConfigOpDelete
	switch {
	case !deletes && op.Value == nil:
		return "", kafkaError(kerr.InvalidRequest, "Null value not supported for : %s", op.Name)
	case !deletes && op.Op != kmsg.IncrementalAlterConfigOpSet:
		return "", kafkaError(kerr.InvalidRequest, "%s operation is not allowed for the BROKER_LOGGER resource", op.Op)
	case !logging.Exists(op.Name):
		return "", kafkaError(kerr.InvalidConfig, "Logger %s does not exist!", op.Name)
	case deletes && op.Name == logging.Root:
		return "", kafkaError(kerr.InvalidRequest, "Removing the log level of the root logger is not allowed")
	case deletes:
		return "", nil
	case !slices.Contains(logging.ClientLevels, *op.Value):
		return "", kafkaError(kerr.InvalidConfig, "Cannot set the log level of %s to %s as it is not a supported log level. "+
			"Valid log levels are %s", op.Name, *op.Value, strings.Join(logging.ClientLevels, ", "))
	}
	return logging.Level(*op.Value), nil
}
