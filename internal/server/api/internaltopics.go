package api

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// leastSegmentBytes is the minimum of segment.bytes. The broker's keys for internal topics allow less. They are raised to it,
// because otherwise the topic could not be created and groups or transactions would have no coordinator.
const leastSegmentBytes = 1 << 20

// NewTopic describes a topic that is created automatically. Internal topics get the settings that their coordinator needs. The
// controller decides whether they start with fewer replicas.
func NewTopic(cfg *config.Config, name string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	set := func(key, value string) {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = key, &value
		t.Configs = append(t.Configs, c)
	}
	segments := func(size int32) { set("segment.bytes", strconv.Itoa(int(max(size, leastSegmentBytes)))) }
	switch name {
	case model.GroupMetadataTopic:
		t.NumPartitions, t.ReplicationFactor = cfg.Offsets.TopicPartitions, cfg.Offsets.ReplicationFactor
		set("cleanup.policy", "compact")
		set("compression.type", "producer")
		segments(cfg.Offsets.SegmentBytes)
	case model.TransactionStateTopic:
		t.NumPartitions, t.ReplicationFactor = cfg.Transactions.TopicPartitions, cfg.Transactions.ReplicationFactor
		set("cleanup.policy", "compact")
		set("compression.type", "uncompressed")
		set("min.insync.replicas", strconv.Itoa(int(cfg.Transactions.MinISR)))
		segments(cfg.Transactions.SegmentBytes)
		set("unclean.leader.election.enable", "false")
	case model.ShareGroupStateTopic:
		set("cleanup.policy", "delete")
		set("retention.ms", "-1")
		set("retention.bytes", "-1")
		t.NumPartitions, t.ReplicationFactor = cfg.ShareCoordinator.TopicPartitions, cfg.ShareCoordinator.ReplicationFactor
		set("compression.type", "producer")
		set("min.insync.replicas", strconv.Itoa(int(cfg.ShareCoordinator.MinISR)))
		segments(cfg.ShareCoordinator.SegmentBytes)
	default:
		t.NumPartitions, t.ReplicationFactor = cfg.Topics.Partitions, -1
		if cfg.IsGiven("default.replication.factor") {
			t.ReplicationFactor = int16(min(cfg.Topics.ReplicationFactor, 1<<15-1))
		}
	}
	return t
}

// CheckAutomaticCreation refuses a name that a mirror selects, until all its topics are promoted. A client that asked for the topic
// a moment before it is copied would take the name away from the mirror.
func CheckAutomaticCreation(img *metadata.Image, topic string) error {
	if m := img.MirrorReserving(topic); m != nil {
		return fmt.Errorf("topic %s is not created automatically, because mirror %s selects that name; create it in the source, "+
			"or here with 'kbroker topic create': %w", topic, m.Name, kerr.PolicyViolation)
	}
	return nil
}

// reportCreation logs the failure of an automatic creation, because clients only retry until they time out.
func (s *Service) reportCreation(who Caller, topic string, err error) {
	if err == nil {
		return
	}
	msg := "automatic topic creation failed"
	switch topic {
	case model.GroupMetadataTopic:
		msg += "; consumer groups cannot work until it succeeds (see offsets.topic.replication.factor)"
	case model.TransactionStateTopic:
		msg += "; transactions cannot work until it succeeds (see transaction.state.log.replication.factor)"
	}
	if replicationFactorKeys[topic] != "" && errors.Is(err, kerr.InvalidReplicationFactor) {
		s.refusedTopic.Store(&refusedTopic{topic, time.Now()})
	}
	s.limitedLog.Warn(msg, zap.String("topic", topic), zap.String("host", who.Host), zap.Error(err))
}

// CreationError returns why a topic does not exist after a request to create it, or nil.
func CreationError(t *kmsg.CreateTopicsResponseTopic) error {
	err := kerr.ErrorForCode(t.ErrorCode)
	if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	if t.ErrorMessage != nil {
		return fmt.Errorf("%s: %w", *t.ErrorMessage, err)
	}
	return err
}

// refusedTopic is an internal topic for which the cluster had too few brokers.
type refusedTopic struct {
	name string
	at   time.Time
}

// refusedTopicShown is longer than a client waits before it looks for its coordinator again.
const refusedTopicShown = time.Minute

// InternalTopicProblems reports an internal topic that clients are waiting for. Nothing else would, because all brokers are up.
func (s *Service) InternalTopicProblems() []model.Problem {
	r := s.refusedTopic.Load()
	if r == nil || time.Since(r.at) >= refusedTopicShown || s.Cluster.Image().Topic(r.name) != nil {
		return nil
	}
	return []model.Problem{{Code: "internal-topic-needs-brokers", Warning: true, Check: "coordinators", Message: fmt.Sprintf(
		"clients find no coordinator, because %s cannot be created with %d replicas; start that many brokers, or lower %s on all nodes",
		r.name, NewTopic(s.Cluster.Config(), r.name).ReplicationFactor, replicationFactorKeys[r.name])}}
}

var replicationFactorKeys = map[string]string{
	model.GroupMetadataTopic:    "offsets.topic.replication.factor",
	model.TransactionStateTopic: "transaction.state.log.replication.factor",
	model.ShareGroupStateTopic:  "share.coordinator.state.topic.replication.factor",
}
