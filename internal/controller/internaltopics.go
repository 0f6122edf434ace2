package controller

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// This file holds the policy for the topics in which coordinators keep their state. docs/internals/internal-topics.md explains it.

const (
	compactPolicy = "compact"
	// maxGrowingPartitions bounds the partitions of one topic that copy to new replicas at the same time. A partition below
	// min.insync.replicas refuses writes until the copy has caught up, so each copy should finish quickly.
	maxGrowingPartitions = 5
)

var coordinatorTopics = []string{model.GroupMetadataTopic, model.TransactionStateTopic, model.ShareGroupStateTopic}

func isCoordinatorTopic(name string) bool { return slices.Contains(coordinatorTopics, name) }

func errFixedPartitions(t *metadata.Topic) error {
	return refuse(kerr.InvalidPartitions, "The internal topic %s must keep its %d partition(s): coordinators find their state by that number, "+
		"so committed offsets or open transactions would be lost.", t.Name, len(t.Partitions))
}

// cleanupConfigs returns the configs that a topic gets unless they are given. The share coordinator deletes its old records itself.
func cleanupConfigs(topic string) map[string]string {
	switch {
	case topic == model.ShareGroupStateTopic:
		return map[string]string{cleanupPolicyKey: "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	case isCoordinatorTopic(topic):
		return map[string]string{cleanupPolicyKey: compactPolicy}
	}
	return nil
}

// checkCleanupPolicy keeps the cleanupConfigs of a coordinator's topic. Others would delete records that the coordinator still serves from
// memory, and the loss would show only at the next load. A value that is already stored does not block changes to other keys.
func checkCleanupPolicy(topic string, current, next map[string]string) error {
	required, advice := cleanupConfigs(topic), "Use offsets.retention.minutes or transactional.id.expiration.ms to expire old state."
	if topic == model.ShareGroupStateTopic {
		advice = "Superseded records are deleted automatically."
	}
	for _, key := range lists.SortedKeys(required) {
		was, had := current[key]
		if value, has := next[key]; (had != has || was != value) && strings.TrimSpace(value) != required[key] {
			return refuse(kerr.InvalidConfig, "The internal topic %s must keep %s=%s, because a coordinator loads its state from it. %s", topic, key, required[key], advice)
		}
	}
	return nil
}

// initialFactor returns the replication factor of a new topic. An internal topic gets one replica on a cluster that is configured as a
// single node, so that the defaults of a large cluster work there. The first node of a larger cluster waits for the others (KIP-115).
func (v *view) initialFactor(topic string, factor int) int {
	// A single bootstrap server of the only voter is that voter, even under a name that it does not recognize.
	configuredAlone := v.cfg.Node.Standalone || len(v.cfg.Node.BootstrapServers) == 1
	alone := configuredAlone && v.self.onlyVoter && v.img.BrokerCount() == 1 && v.img.Broker(v.self.nodeID) != nil
	if factor <= 1 || !alone || !model.IsInternalTopic(topic) && !v.isSchemasTopic(topic) {
		return factor
	}
	v.log.Info("this cluster has one node: an internal topic gets one replica instead of those configured",
		zap.String("topic", topic), zap.Int("configured", factor))
	return 1
}

// configuredFactor returns the replication factor that a coordinator's topic should have, and its key. The factor is 0 if it is unknown:
// the default of a dedicated controller must not overrule a lower factor in the brokers' files.
func (v *view) configuredFactor(topic string) (factor int, key string) {
	factor, key = int(v.cfg.Offsets.ReplicationFactor), "offsets.topic.replication.factor"
	switch topic {
	case model.TransactionStateTopic:
		factor, key = int(v.cfg.Transactions.ReplicationFactor), "transaction.state.log.replication.factor"
	case model.SchemasTopic:
		factor, key = int(v.cfg.SchemaRegistry.ReplicationFactor), "schema.registry.topic.replication.factor"
	case model.ShareGroupStateTopic:
		factor, key = int(v.cfg.ShareCoordinator.ReplicationFactor), "share.coordinator.state.topic.replication.factor"
	}
	if !v.cfg.Node.Broker && !v.cfg.IsGiven(key) {
		return 0, key
	}
	return factor, key
}

// reachableFactor returns how many replicas a coordinator's topic should have with the brokers that are there now, or 0 to leave it.
func (v *view) reachableFactor(topic string, brokers int) int {
	switch configured, _ := v.configuredFactor(topic); {
	case brokers >= configured:
		return configured
	case brokers > v.minISR(topic):
		return brokers
	}
	return 0 // every replica would be needed for writes, so each added one would only add a way to fail
}

// replicaCandidates returns the brokers that can take a new replica now.
func (v *view) replicaCandidates() (brokers []*metadata.Broker) {
	for b := range v.img.Brokers() {
		if b.Eligible() && !v.cordoned(b) {
			brokers = append(brokers, b)
		}
	}
	return brokers
}

// growthPlan lists the partitions of one topic whose reassignment should start or be cancelled.
type growthPlan struct {
	factor       int
	grow, cancel []int32
}

func (v *view) planGrowth(topic string) (plan growthPlan) {
	t := v.img.Topic(topic)
	configured, _ := v.configuredFactor(topic)
	short := func(p *metadata.Partition) bool { return len(p.Replicas)-len(p.Adding) < configured }
	if t == nil || v.img.BrokerCount() < 2 || !slices.ContainsFunc(t.Partitions, short) {
		return plan
	}
	plan.factor = v.reachableFactor(topic, len(v.replicaCandidates()))
	room := maxGrowingPartitions
	for i, p := range t.Partitions {
		switch {
		case !short(p) || p.Leader == model.NoLeader || len(p.Removing) > 0 || t.QueuedMove(int32(i)) != nil:
		case len(p.Adding) == 0:
			if len(p.Replicas) < plan.factor {
				plan.grow = append(plan.grow, int32(i))
			}
		case len(v.eligibleOf(lists.Without(p.Adding, p.ISR))) > 0:
			room--
		case len(p.ISR) < min(v.minISR(topic), len(p.Replicas)) && containsAll(p.ISR, lists.Without(p.Replicas, p.Adding)):
			plan.cancel = append(plan.cancel, int32(i)) // only the lost new replicas keep it from accepting writes
		}
	}
	plan.grow = plan.grow[:min(len(plan.grow), max(room, 0))]
	return plan
}

func internalReplicasDue(v *view, _ time.Time) time.Time {
	for _, topic := range v.grownTopics() {
		if plan := v.planGrowth(topic); len(plan.grow)+len(plan.cancel) > 0 {
			return v.now
		}
	}
	return time.Time{}
}

// addInternalReplicas brings the coordinators' topics up to their configured replication factor, by ordinary reassignments.
func (v *view) addInternalReplicas() (records []metadata.Record) {
	for _, topic := range v.grownTopics() {
		plan := v.planGrowth(topic)
		reassign := func(index int32, target []int32) {
			if r, err := v.reassign(topic, index, target, true); err == nil && r != nil {
				records = append(records, r)
			}
		}
		if len(plan.cancel) > 0 {
			v.log.Warn("new replicas of an internal topic are unavailable and block its writes; they are removed again",
				zap.String("topic", topic), zap.Int32s("partitions", plan.cancel))
		}
		for _, index := range plan.cancel {
			reassign(index, nil)
		}
		if len(plan.grow) == 0 {
			continue
		}
		configured, key := v.configuredFactor(topic)
		v.log.Info("an internal topic has fewer replicas than configured; adding replicas", zap.String("topic", topic),
			zap.Int32s("partitions", plan.grow), zap.Int("replicas", plan.factor), zap.Int("configured", configured), zap.String("key", key))
		for i, target := range v.growthTargets(v.img.Topic(topic), plan) {
			reassign(plan.grow[i], target)
		}
	}
	return records
}

// growthTargets returns the new assignment of each partition in plan.grow. It keeps the present replicas and prefers unused racks, then
// brokers with few replicas of the topic. It also spreads the preferred leaders, or the first broker would coordinate everything.
func (v *view) growthTargets(t *metadata.Topic, plan growthPlan) (targets [][]int32) {
	hosted, led := map[int32]int{}, map[int32]int{}
	for _, p := range t.Partitions {
		led[p.Replicas[0]]++
		for _, id := range p.Replicas {
			hosted[id]++
		}
	}
	for _, index := range plan.grow {
		target := slices.Clone(t.Partitions[index].Replicas)
		for len(target) < plan.factor {
			free := slices.DeleteFunc(v.replicaCandidates(), func(b *metadata.Broker) bool { return slices.Contains(target, b.ID) })
			best := slices.MinFunc(free, func(a, b *metadata.Broker) int {
				return cmp.Or(v.replicasInRack(target, a.Rack)-v.replicasInRack(target, b.Rack), hosted[a.ID]-hosted[b.ID])
			})
			target = append(target, best.ID)
			hosted[best.ID]++
		}
		led[target[0]]--
		lists.SortStableFunc(target, func(a, b int32) int { return led[a] - led[b] })
		led[target[0]]++
		targets = append(targets, target)
	}
	return targets
}

func (v *view) replicasInRack(replicas []int32, rack string) (n int) {
	for _, id := range replicas {
		if b := v.img.Broker(id); b != nil && b.Rack == rack {
			n++
		}
	}
	return n
}
