package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// quickCompaction lets a tombstone go within seconds, unless something holds it.
var quickCompaction = []string{"log.cleaner.backoff.ms=1000", "log.cleaner.delete.retention.ms=1000", "log.cleaner.max.compaction.lag.ms=1000"}

// requireCompactedTo gives the cleaners time for many rounds, and then reads the topic t from every running node.
func requireCompactedTo(c *harness.Cluster, want ...string) {
	c.Helper()
	time.Sleep(90 * time.Second)
	for _, n := range c.Running() {
		require.Equal(c, want, c.Serves(n, "t", kgo.ReadCommitted()).Records, "node %d", n.ID)
	}
}

func TestTombstoneWaitsForAnAbsentReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined, quickCompaction...)
		defer c.Close()
		c.Compacted("t")
		c.AppendRecords("t", "a=1", "b=1")
		away := c.Follower("t")
		c.LoseBroker(away.ID)
		c.AppendRecords("t", "a", "b=2")
		requireCompactedTo(c, "2 a", "3 b=2")

		require.NoError(t, away.Start())
		c.AwaitInSync()
		requireCompactedTo(c, "3 b=2")
	})
}

func TestTombstoneWaitsForAGroupWithAHold(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.Compacted("t")
		c.SetTopicConfigs("t", "compaction.coordination.groups=cache")
		c.AppendRecords("t", "a=1", "b=1")
		c.CommitOffset("cache", "t", 2)
		c.AppendRecords("t", "a", "b=2")
		requireCompactedTo(c, "2 a", "3 b=2")

		c.CommitOffset("cache", "t", 4)
		requireCompactedTo(c, "3 b=2")
	}, quickCompaction...)
}

func TestErasedValueLeavesEveryDisk(t *testing.T) {
	harness.Operate(t, 3, func(t *testing.T, c *harness.Cluster) {
		c.Compacted("t")
		c.AppendRecords("t", "alice="+harness.MarkedValue, "bob=1")
		require.NotEmpty(t, c.PlacesOfMarked())
		c.ExpectCommand(0, "key get t alice", harness.MarkedValue)
		c.ExpectCommand(0, harness.EraseAliceIn("t", "3m"), "Receipt:")
		require.Empty(t, c.PlacesOfMarked())
		require.Contains(t, c.CommittedRecords("t"), "1 bob=1")
	})
}
