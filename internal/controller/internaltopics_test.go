package controller

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
)

func (w *world) configureNode(settings ...string) {
	w.t.Helper()
	cfg, _, err := config.Load(config.Options{Overrides: append([]string{"node.id=1", "listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093"}, settings...)})
	require.NoError(w.t, err)
	w.v.cfg = cfg
}

// growInternalTopic runs the task and lets the new replicas catch up, until nothing is due.
func (w *world) growInternalTopic(name string) {
	w.t.Helper()
	for !internalReplicasDue(w.v, w.v.now).IsZero() {
		records := w.v.addInternalReplicas()
		require.NotEmpty(w.t, records)
		require.LessOrEqual(w.t, len(records), maxGrowingPartitions)
		w.apply(records...)
		require.Empty(w.t, w.v.addInternalReplicas(), "the next partitions wait for these")
		t := w.v.img.Topic(name)
		for i, p := range t.Partitions {
			if len(p.Adding) > 0 {
				c := w.v.newPartitionChange(t, int32(i))
				c.isr = p.Replicas
				w.apply(c.record())
			}
		}
	}
}

func TestInitialFactorFollowsConfiguredQuorum(t *testing.T) {
	for servers, want := range map[string]int{"a:9093": 1, "alias-of-a:9093": 1, "a:9093,b:9093,c:9093": 3} {
		w := newWorld(t, 1)
		w.v.self.onlyVoter = true
		w.configureNode("controller.quorum.bootstrap.servers="+servers, "offsets.topic.replication.factor=3")
		require.Equal(t, want, w.v.initialFactor(model.GroupMetadataTopic, 3), servers)
	}
}

func TestInternalTopicGrowsAsBrokersJoin(t *testing.T) {
	const topic = model.GroupMetadataTopic
	w := newWorld(t, 1)
	w.create(topic, slices.Repeat([][]int32{{1}}, 12)...)
	w.create("ordinary", []int32{1})
	for brokers := 2; brokers <= 4; brokers++ {
		w.join(int32(brokers))
		w.growInternalTopic(topic)
		preferred := map[int32]int{}
		for _, p := range w.v.img.Topic(topic).Partitions {
			require.Len(t, p.Replicas, min(brokers, 3))
			require.EqualValues(t, 1, p.Leader, "the coordinator does not move")
			preferred[p.Replicas[0]]++
		}
		for _, n := range preferred {
			require.Equal(t, 12/min(brokers, 3), n)
		}
	}
	require.Len(t, w.part("ordinary", 0).Replicas, 1)
}

func TestInternalTopicGrowsAcrossRacks(t *testing.T) {
	w := newWorld(t, 0)
	for i, rack := range []string{"a", "a", "b", "b", "c"} {
		r := registration(int32(i+1), 1)
		r.Rack = &rack
		ask[*kmsg.BrokerRegistrationResponse](w, r)
		w.heartbeat(r.BrokerID)
	}
	w.create(model.GroupMetadataTopic, []int32{1}, []int32{1})
	w.growInternalTopic(model.GroupMetadataTopic)
	require.ElementsMatch(t, []int32{1, 3, 5}, w.part(model.GroupMetadataTopic, 0).Replicas)
	require.ElementsMatch(t, []int32{1, 4, 5}, w.part(model.GroupMetadataTopic, 1).Replicas)
}

func TestInternalTopicGrowthKeepsMinISRReachable(t *testing.T) {
	const topic = model.TransactionStateTopic
	w := newWorld(t, 2)
	w.create(topic, []int32{1})
	w.set(topic, minISRKey, "2")
	require.Empty(t, w.v.addInternalReplicas(), "writes would need both brokers")
	w.join(3)
	w.apply(w.v.addInternalReplicas()...)
	require.Equal(t, []int32{2, 3}, w.part(topic, 0).Adding)
	w.silence(2)
	require.Empty(t, w.v.addInternalReplicas(), "broker 3 can still catch up")
	w.silence(3)
	w.growInternalTopic(topic)
	require.Equal(t, []int32{1}, w.part(topic, 0).Replicas)
}

func TestInternalTopicGrowsOnlyToAKnownFactor(t *testing.T) {
	dedicated := []string{"process.roles=controller", "listeners=CONTROLLER://a:9093", "controller.quorum.voters=1@a:9093"}
	for _, tc := range []struct {
		settings []string
		want     int
	}{
		{[]string{"offsets.topic.replication.factor=1"}, 1},
		{dedicated, 1},
		{append([]string{"offsets.topic.replication.factor=2"}, dedicated...), 2},
	} {
		w := newWorld(t, 3)
		w.configureNode(tc.settings...)
		w.create(model.GroupMetadataTopic, []int32{1})
		w.growInternalTopic(model.GroupMetadataTopic)
		require.Len(t, w.part(model.GroupMetadataTopic, 0).Replicas, tc.want, tc.settings)
	}
}

func TestInternalTopicKeepsPartitionsAndCleanupPolicy(t *testing.T) {
	for _, topic := range []string{model.GroupMetadataTopic, model.TransactionStateTopic} { // the compacted ones
		w := newWorld(t, 1)
		created := ask[*kmsg.CreateTopicsResponse](w, createRequest(topicRequest(topic, 1, 1, cleanupPolicyKey, "delete")))
		require.Equal(t, kerr.InvalidConfig.Code, created.Topics[0].ErrorCode)
		w.create(topic, []int32{1})
		policy, _ := w.v.topicSetting(topic, cleanupPolicyKey)
		require.Equal(t, "compact", policy)

		_, err := w.v.growTopic(&kmsg.CreatePartitionsRequestTopic{Topic: topic, Count: 2}, nil)
		require.ErrorIs(t, err, kerr.InvalidPartitions)

		alter := func(key, value string, replacing bool) error {
			_, err := w.v.alterConfig(kmsg.ConfigResourceTypeTopic, topic, []config.Op{{Name: key, Value: &value}}, replacing)
			return err
		}
		for _, policy := range []string{"delete", "compact,delete", ""} {
			require.ErrorIs(t, alter(cleanupPolicyKey, policy, false), kerr.InvalidConfig, policy)
		}
		require.ErrorIs(t, alter("segment.ms", "60000", true), kerr.InvalidConfig, "AlterConfigs would drop the policy")
		w.set(topic, cleanupPolicyKey, "compact,delete") // stored by an earlier version
		require.NoError(t, alter("segment.ms", "60000", false))
		require.NoError(t, alter(cleanupPolicyKey, " compact", false))
	}
}
