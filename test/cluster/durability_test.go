package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestTransactionOutlivesAKilledLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined, "transaction.state.log.num.partitions=1")
		defer c.Close()
		c.CreateTopic("t", 1, 3)
		x := c.Txn("t")
		defer x.Client.Close()
		x.CommitAndAbort("a=1")
		x.Write("b=2")
		c.LoseBroker(c.Leader("t", 0).ID)
		require.Equal(t, map[string]string{"a": "1"}, c.Serves(c.Leader("t", 0), "t", kgo.ReadCommitted()).Values)

		x.End(kgo.TryCommit)
		time.Sleep(time.Second) // The marker is written after the response.
		require.Equal(t, map[string]string{"a": "1", "b": "2"}, c.Serves(c.Leader("t", 0), "t", kgo.ReadCommitted()).Values)
	})
}

func TestSyncedTopicSurvivesAPowerLossOfAllNodes(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.ExpectCommand(0, "topic create t --partitions 1 --replication-factor 3 --config flush.messages=1")
		c.AppendRecords("t", "a=1", "b=2")
		for _, n := range c.Running() {
			n.Kill(1, 0) // The disk keeps nothing that was not synced.
		}
		c.StartTogether(1, 2, 3)
		c.AwaitInSync()
		require.Equal(t, []string{"1", "2"}, c.Consume("t", 2))
	})
}

func TestDamagedBatchIsRepairedFromAnotherReplica(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.CreateTopic("t", 1, 3)
		c.SetTopicConfigs("t", "segment.ms=1000")
		c.AppendRecords("t", "a=1")
		time.Sleep(2 * time.Second)
		c.AppendRecords("t", "b=2")
		time.Sleep(2 * time.Second)
		n := c.Follower("t")
		original := n.File(harness.FirstSegmentOfT)
		n.FlipBit(harness.FirstSegmentOfT, 0)
		c.ExpectCommand(0, "scrub t", "repaired")
		require.Equal(t, original, n.File(harness.FirstSegmentOfT))
	})
}
