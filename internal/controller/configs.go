package controller

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/protection"
	"github.com/kbroker/kbroker/protocol"
)

// AlterConfigs and IncrementalAlterConfigs share this code.

// Configs that elections depend on.
const (
	minISRKey  = "min.insync.replicas"
	uncleanKey = "unclean.leader.election.enable"
)

func joined(names []string) string { return strings.Join(names, ",") }

// configChanges returns the records that turn one set of overrides into another, sorted by key.
func configChanges(res metadata.ConfigResource, from, to map[string]string) []metadata.Record {
	var records []metadata.Record
	for _, k := range lists.SortedKeys(to) {
		value := to[k]
		if old, ok := from[k]; !ok || old != value {
			records = append(records, &metadata.ConfigRecord{Resource: res, Key: k, Value: &value})
		}
	}
	for _, k := range lists.SortedKeys(from) {
		if _, ok := to[k]; !ok {
			records = append(records, &metadata.ConfigRecord{Resource: res, Key: k})
		}
	}
	return records
}

// alterConfig applies ops to the overrides of one resource. With replacing, it starts from the permanent ones.
func (v *view) alterConfig(kind kmsg.ConfigResourceType, name string, ops []config.Op, replacing bool) ([]metadata.Record, error) {
	res := metadata.ConfigResource{Type: metadata.ResourceType(kind), Name: name}
	if err := v.checkConfigResource(res); err != nil && !v.cordonsAbsentBroker(res, ops, replacing) {
		return nil, err
	}
	current := v.img.Config(res.Type, res.Name)
	base := current
	if replacing {
		base = permanentConfigs(res, current)
	}
	next, err := v.cfg.Alter(kind, base, ops)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(checkValueLengths(ops, current, next), v.checkStrictISR(res, current, next), v.checkMirroredConfigs(res, current, next)); err != nil {
		return nil, err
	}
	if err := v.validateConfig(res, next); err != nil {
		return nil, err
	}
	maySee := func(string) bool { return false } // Only the broker, which has judged the request first, knows the client's permissions.
	if err := cmp.Or(v.checkConfigPolicy(res, current, next), protection.CheckConfigs(v.img, v.cfg, res, next, maySee)); err != nil {
		return nil, err
	}
	if replacing {
		if err := protection.CheckOmissions(v.img, v.cfg, res, next, maySee); err != nil {
			return nil, err
		}
	}
	records := v.changeOverrides(res, current, next)
	if current[minISRKey] == next[minISRKey] && current[uncleanKey] == next[uncleanKey] {
		return records, nil
	}
	return v.afterElectionConfig(res, records)
}

// checkValueLengths refuses a list that APPEND has made too long for DescribeConfigs. A stored one may still shrink.
func checkValueLengths(ops []config.Op, current, next map[string]string) error {
	for _, op := range ops {
		if n := len(next[op.Name]); n > protocol.MaxStringBytes && n > len(current[op.Name]) {
			return refuse(kerr.InvalidConfig, "The value of %s would have %d bytes, but a config value can have at most %d.",
				op.Name, n, protocol.MaxStringBytes)
		}
	}
	return nil
}

// afterElectionConfig returns config records, followed by their effect on partitions. When min.insync.replicas falls to the size
// of an ISR, writes go on without the ELR, so the same batch must clear the ELR. When it rises, the partition epochs are bumped.
// Otherwise a leader with the old value could shrink its ISR and commit records that the ELR lacks. When unclean elections become
// allowed, leaderless partitions may get a leader.
func (v *view) afterElectionConfig(res metadata.ConfigResource, records []metadata.Record) ([]metadata.Record, error) {
	if res.Type != metadata.ResourceTopic && (res.Type != metadata.ResourceBroker || res.Name != "") {
		return records, nil
	}
	after, err := v.with(records...)
	if err != nil {
		return nil, err
	}
	topics := after.img.AllTopics()
	if res.Type == metadata.ResourceTopic {
		topics = slices.Values([]*metadata.Topic{after.img.Topic(res.Name)})
	}
	for t := range topics {
		rises := after.minISR(t.Name) > v.minISR(t.Name)
		for i, p := range t.Partitions {
			var r *metadata.PartitionChangeRecord
			if len(p.ELR) > 0 || p.Leader == model.NoLeader {
				r = after.newPartitionChange(t, int32(i)).record()
			}
			if r == nil && rises && len(p.ISR) > 1 {
				r = &metadata.PartitionChangeRecord{TopicID: t.ID, Index: int32(i), Leader: metadata.NoLeaderChange}
			}
			if r != nil {
				records = append(records, r)
			}
		}
	}
	return records, nil
}

// checkConfigResource refuses a resource that does not exist or cannot be altered through the node that received the request.
func (v *view) checkConfigResource(res metadata.ConfigResource) error {
	switch res.Type {
	case metadata.ResourceTopic:
		if res.Name == "" {
			return refuse(kerr.InvalidRequest, "Default topic resources are not allowed.")
		}
		if err := checkTopicName(res.Name); err != nil {
			return err
		}
		if v.img.Topic(res.Name) == nil {
			return refuse(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", res.Name)
		}
	case metadata.ResourceBroker:
		return v.checkConfigBroker(res.Name)
	case metadata.ResourceClientMetrics:
		if res.Name == "" {
			return refuse(kerr.InvalidRequest, "Subscription name can't be empty")
		}
	case metadata.ResourceGroup:
		if res.Name == "" {
			return refuse(kerr.InvalidRequest, "Default group resources are not allowed.")
		}
	case metadata.ResourceBrokerLogger, metadata.ResourceUnknown:
		return refuse(kerr.InvalidRequest, "Unknown resource type %d", res.Type)
	default:
		return refuse(kerr.InvalidRequest, "Unknown resource type %d", res.Type)
	}
	return nil
}

func (v *view) checkConfigBroker(name string) error {
	if name == "" {
		return nil
	}
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return refuse(kerr.InvalidRequest, "Node id must be an integer, but it is: %s", name)
	}
	if v.who.Broker >= 0 && int32(id) != v.who.Broker {
		return refuse(kerr.InvalidRequest, "Unexpected broker id, expected %d, but received %s", v.who.Broker, name)
	}
	if v.img.Broker(int32(id)) == nil && !v.isController(int32(id)) {
		return refuse(kerr.InvalidRequest, "Broker %d is not registered", id)
	}
	return nil
}

// checkStrictISR keeps min.insync.replicas the same on all brokers, which the ELR relies on.
func (v *view) checkStrictISR(res metadata.ConfigResource, current, next map[string]string) error {
	if res.Type != metadata.ResourceBroker || !v.elrEnabled() {
		return nil
	}
	was, had := current[minISRKey]
	is, has := next[minISRKey]
	switch {
	case res.Name != "" && (has != had || was != is):
		return refuse(kerr.InvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.")
	case res.Name == "" && had && !has:
		return refuse(kerr.InvalidConfig, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.")
	}
	return nil
}

// validateConfig checks the overrides that a resource is to have.
func (v *view) validateConfig(res metadata.ConfigResource, next map[string]string) error {
	if err := v.checkConfigLevels(res, next); err != nil {
		return err
	}
	switch res.Type {
	case metadata.ResourceTopic:
		if err := cmp.Or(v.validateTopic(res.Name, next), v.checkErasureForbidden(res.Name, next)); err != nil {
			return err
		}
		if err := v.checkSchemasConfigs(res.Name, next); err != nil {
			return err
		}
		return checkCleanupPolicy(res.Name, v.img.Config(res.Type, res.Name), next)
	case metadata.ResourceBroker:
		return v.validateNodeConfig(res.Name, next)
	case metadata.ResourceClientMetrics:
		return config.ValidateClientMetrics(next)
	case metadata.ResourceGroup:
		if v.checkedByBroker() || v.exemptFromPolicy {
			return config.ValidateGroupValues(next)
		}
		return v.cfg.ValidateGroupChange(v.img.Config(res.Type, res.Name), next)
	default:
	}
	return nil // checkConfigResource has refused everything else
}

// errDuplicateResource answers every occurrence of a resource that a request names more than once.
var errDuplicateResource = &refusal{kerr.InvalidRequest, "Each resource must appear at most once."}

// resourceKey identifies a resource within a request.
type resourceKey struct {
	kind kmsg.ConfigResourceType
	name string
}

// shownType returns the resource type for an answer. Kafka turns unknown types into 0.
func shownType(kind kmsg.ConfigResourceType) kmsg.ConfigResourceType {
	switch kind {
	case kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger,
		kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig:
		return kind
	case kmsg.ConfigResourceTypeUnknown:
	}
	return kmsg.ConfigResourceTypeUnknown
}
