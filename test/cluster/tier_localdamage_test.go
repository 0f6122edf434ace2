package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// withSegmentAcrossTheTierEnd runs a test on an idle topic whose last record is not uploaded. The leader, broker 2, has only that one on
// its disk. Broker 3 has all records in one segment.
func withSegmentAcrossTheTierEnd(t *testing.T, test func(c *cluster, follower *clusterNode)) {
	for _, policy := range []string{"compact", "delete"} {
		t.Run(policy, func(t *testing.T) {
			const configs = "min.compaction.lag.ms=40000 max.compaction.lag.ms=86400000 remote.upload.interval.ms=5000 cleanup.policy="
			withCompactedTier(t, 2, configs+policy, func(c *cluster) {
				c.reorder(2, 3)
				follower := c.nodes[3]
				c.putAndWait(20*time.Second, "alice=1", "gone=1", "gone", "bob=1")
				c.setTopicConfigs("t", "remote.upload.interval.ms=86400000")
				c.putAndWait(time.Second, "last=1")
				c.setTopicConfigs("t", "local.retention.bytes=1")
				time.Sleep(5 * time.Minute)
				c.awaitLocalStart("t", 4, c.nodes[2])
				require.EqualValues(c, 4, c.storedManifest("t").End)
				require.Contains(c, string(follower.file(firstSegmentOfT)), "last")
				test(c, follower)
			})
		})
	}
}

// leadWithEmptySegment empties the segment of broker 3, which then leads alone.
func (c *cluster) leadWithEmptySegment() {
	n := c.nodes[3]
	n.store.SetAway(true) // It must not upload the last record before its restart.
	require.NoError(c, c.nodes[2].stop())
	require.NoError(c, n.stop())
	require.NoError(c, vfs.WriteFile(n.disk, firstSegmentOfT, nil))
	require.NoError(c, n.start())
}

func (c *cluster) requireRepairedWithKeys(last string) {
	c.awaitInSync()
	time.Sleep(time.Minute)
	c.expectCommand(0, "scrub t")
	c.putAndWait(0, "next=1")
	for _, order := range [][]int32{{3, 2}, {2, 3}} {
		c.reorder(order...)
		c.expectCommand(0, "consume t --until end --format %k,", "alice,", last+",next,")
	}
}

func TestAnIdleLeaderUploadsWhatADamagedFollowerHasToDrop(t *testing.T) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, follower *clusterNode) {
		follower.flipBit(firstSegmentOfT, 0)
		c.commandLine("scrub t --wait 1s")
		c.requireRepairedWithKeys("bob,last")
	})
}

func TestALeaderWithDamageAcrossTheTierEndServesTheTierAndRepairsTheRest(t *testing.T) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, _ *clusterNode) {
		c.leadWithEmptySegment()
		c.expectCommand(0, "consume t --until 4 --format %k,", "alice,", "bob,")
		require.NoError(c, c.nodes[2].start())
		c.requireRepairedWithKeys("bob,last")
	})
}

func TestAcceptedLossAcrossTheTierEndKeepsWhatTheTierHas(t *testing.T) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, _ *clusterNode) {
		c.leadWithEmptySegment()
		require.NoError(c, vfs.WriteFile(c.nodes[2].disk, "/data/t-0/00000000000000000004.log", nil))
		require.NoError(c, c.nodes[2].start())
		time.Sleep(time.Minute)
		c.commandLine("scrub t --accept-loss")
		_, health := c.commandLine("health")
		require.Contains(c, health, "t-0 on broker 3 (offsets 4 to 4")
		c.requireRepairedWithKeys("bob")
	})
}
