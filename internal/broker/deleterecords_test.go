package broker

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// deleteRecords asks for one partition.
func (n *clusterNode) deleteRecords(topic string, to int64, timeout time.Duration) DeletedRecords {
	return n.b.DeleteRecords(context.Background(), timeout, []DeleteRecordsPartition{{Topic: topic, Offset: to}})[0]
}

func TestDeleteRecordsWaitsForAllLiveReplicas(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		n := c.nodes[1]
		n.must("t", "a", "b", "c", "d")
		begin := time.Now()
		require.Equal(t, DeletedRecords{LowWatermark: 2}, n.deleteRecords("t", 2, time.Minute))
		require.Equal(t, 10*time.Millisecond, time.Since(begin), "followers are told at once, and report after one short fetch")
		for id := int32(2); id <= 3; id++ {
			require.EqualValues(t, 2, c.nodes[id].replica("t").Log().LogStartOffset())
		}

		c.setCut(3, 1, true) // alive, but it does not fetch
		got := n.deleteRecords("t", 3, time.Second)
		require.ErrorIs(t, got.Err, kerr.RequestTimedOut)
		require.EqualValues(t, 2, got.LowWatermark)
		require.EqualValues(t, 3, n.replica("t").Log().LogStartOffset(), "it goes on all the same")
		done := make(chan DeletedRecords, 1)
		go func() { done <- n.deleteRecords("t", -1, time.Minute) }()
		time.Sleep(time.Second)
		require.Empty(t, done)
		c.setCut(3, 1, false)
		require.Equal(t, DeletedRecords{LowWatermark: 4}, <-done)
	})
}

// A broker that is down does not count, and drops the records when it returns.
func TestDeleteRecordsDoesNotWaitForTheDead(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		n := c.nodes[1]
		n.must("t", "a", "b", "c")
		c.nodes[3].crash(1, 100)
		require.Equal(t, DeletedRecords{LowWatermark: 2}, n.deleteRecords("t", 2, time.Minute), "the controller notices its silence")
		require.Equal(t, DeletedRecords{LowWatermark: 3}, n.deleteRecords("t", 3, time.Minute))
		c.nodes[3].start()
		c.settles("t")
		require.EqualValues(t, 3, c.nodes[3].replica("t").Log().LogStartOffset())
	})
}

func TestDeleteRecordsEndsWithTheLeadership(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a", "b")
		c.setCut(2, 1, true)
		done := make(chan DeletedRecords, 1)
		go func() { done <- c.nodes[1].deleteRecords("t", 1, time.Hour) }()
		time.Sleep(time.Second)
		c.reassign("t", 2, 1)
		require.NoError(t, c.nodes[1].b.Registration().ControlledShutdown(context.Background(), nil))
		require.ErrorIs(t, (<-done).Err, kerr.NotLeaderForPartition)
		require.ErrorIs(t, c.nodes[1].deleteRecords("t", 1, time.Hour).Err, kerr.NotLeaderForPartition)
	})
}

// The log start may lie inside a batch: a new replica begins with the whole batch.
func TestNewReplicaOfALogThatBeginsInABatch(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1})
		done := make(chan error, 1)
		c.nodes[1].b.Produce(context.Background(), ProduceRequest{Acks: -1, Timeout: time.Second, Version: 9, Partitions: []ProducePartition{
			{Topic: TopicRef{Name: "t"}, Records: batchOf(t, "a", "b", "c", "d")}}}, func(r []ProduceResult) { done <- r[0].Err })
		require.NoError(t, <-done)
		c.nodes[1].must("t", "e")
		require.Equal(t, DeletedRecords{LowWatermark: 2}, c.nodes[1].deleteRecords("t", 2, time.Second))
		c.reassign("t", 1, 2)
		c.settles("t")
		require.EqualValues(t, 2, c.nodes[2].replica("t").Log().LogStartOffset())
	})
}

// An acknowledged deletion holds on every replica, even if all brokers die at that moment and each comes back alone.
func TestDeleteRecordsSurvivesACrash(t *testing.T) {
	for _, survives := range []int{100, 50, 0} { // percent of the unsynced data; 100 is kill -9
		for to := int64(1); to <= 5; to++ { // inside a segment, at its base, and at the log end
			run(t, func(t *testing.T) {
				c := newCluster(t, 2)
				c.createTopic("t", []int32{1, 2}, "internal.segment.bytes", "150")
				c.nodes[1].must("t", "a", "b", "c", "d", "e")
				require.Equal(t, DeletedRecords{LowWatermark: to}, c.nodes[1].deleteRecords("t", to, time.Minute))
				c.setCut(1, 2, true)
				c.nodes[1].crash(uint64(to), survives)
				c.nodes[2].crash(uint64(to), survives)
				for _, n := range c.nodes {
					n.start()
					require.Equal(t, to, n.replica("t").Log().LogStartOffset(), "broker %d, %d%%", n.id, survives)
				}
			})
		}
	}
}

// A deletion that was not acknowledged may be partly done, but it never takes the records above its offset.
func TestPowerLossAtEveryStepOfDeleteRecords(t *testing.T) {
	for at, operations := -1, 0; at < operations; at++ {
		run(t, func(t *testing.T) {
			c, n := faulty(t, nil)
			c.createTopic("t", []int32{1}, "internal.segment.bytes", "150", "flush.messages", "1")
			n.must("t", "a", "b", "c", "d", "e")
			synctest.Wait()
			operations = n.losesPower(at, func() { require.NoError(t, n.deleteRecords("t", 3, time.Minute).Err) })
			if at >= 0 {
				n.start()
			}
			o := n.replica("t").Log().Offsets()
			require.Contains(t, []int64{0, 2, 3}, o.LogStart)
			require.EqualValues(t, 5, o.LogEnd)
		})
	}
}

func TestDeleteRecordsFailsWhileTheLogStartCannotBeSaved(t *testing.T) {
	for want, replicas := range map[*kerr.Error][]int32{kerr.KafkaStorageError: {1, 2}, kerr.RequestTimedOut: {2, 1}} {
		run(t, func(t *testing.T) {
			c, _, _ := twoDisks(t)
			c.createTopic("t", replicas)
			leader := c.nodes[replicas[0]]
			leader.must("t", "a", "b")
			full := c.nodes[1].faults.Add(faultfs.Rule{Ops: faultfs.OpWrite, Path: "log-start-offset-checkpoint*", Err: syscall.ENOSPC})
			require.ErrorIs(t, leader.deleteRecords("t", 1, 5*time.Second).Err, want)
			full.Remove()
			require.Equal(t, DeletedRecords{LowWatermark: 1}, leader.deleteRecords("t", 1, 5*time.Second))
		})
	}
}

// The answers are those of Apache Kafka 4.4.0.
func TestDeleteRecordsByCleanupPolicy(t *testing.T) {
	for policy, want := range map[string]error{"": nil, "delete": nil, "compact,delete": nil, "compact": kerr.PolicyViolation} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.createTopic("t", []int32{1}, "cleanup.policy", policy)
			c.nodes[1].keyed("t", 0, "k", []byte("v"))
			require.ErrorIs(t, c.nodes[1].deleteRecords("t", 1, time.Second).Err, want, "policy %q", policy)
		})
	}
}
