package broker

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/private"
)

// withCompactedReplica makes the topic t, in which only one broker has compacted the deleted value away. Its first batch is then damaged,
// and a record follows that no replica has compacted.
func (c *cluster) withCompactedReplica(id int32, replicas ...int32) *clusterNode {
	c.createTopic("t", replicas, "cleanup.policy", "compact")
	leader, n := c.nodes[replicas[0]], c.nodes[id]
	leader.keyed("t", 0, "alice", []byte("secret"))
	leader.keyed("t", 0, "bob", []byte("damaged"))
	leader.keyed("t", 0, "alice", nil)
	leader.keyed("t", 0, "carol", []byte("overwritten"))
	time.Sleep(time.Minute)
	n.replica("t").compaction.Force(4)
	time.Sleep(time.Minute)
	leader.keyed("t", 0, "carol", []byte("new"))
	require.False(c.t, n.holds("t", "secret"))
	n.flipText("damaged")
	return n
}

// flipText damages a text in the first segment of the topic t.
func (n *clusterNode) flipText(text string) {
	data, err := vfs.ReadFile(n.fs, n.replica("t").Log().Segments()[0].LogPath())
	require.NoError(n.c.t, err)
	n.flip(int64(bytes.Index(data, []byte(text))))
}

func TestASourceThatIsBehindCompactsBeforeARepair(t *testing.T) { // R18
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		n := c.withCompactedReplica(2, 1, 2)
		passes := n.metric("kbroker_compaction_written_bytes_total")
		require.Equal(t, []string{private.ScrubRepaired}, n.scrub(false))
		time.Sleep(time.Hour)
		for _, replica := range c.nodes {
			require.False(t, replica.holds("t", "secret"))
			require.True(t, replica.holds("t", "damaged"))
			require.True(t, replica.holds("t", "overwritten"), "the pass goes no further than the repair needs")
			require.EqualValues(t, 4, replica.cleanUpTo("t"))
		}
		require.Less(t, n.metric("kbroker_compaction_written_bytes_total")-passes, 200.0, "only a key summary is written again")
	})
}

func TestARepairTakesTheRecordsAsTheyAreIfNoSourceCanCompact(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		n := c.withCompactedReplica(2, 1, 2)
		c.configure("t", "min.compaction.lag.ms", "3600000")
		time.Sleep(time.Minute)
		require.Equal(t, []string{private.ScrubRepaired}, n.scrub(false))
		require.True(t, n.holds("t", "secret"))
		time.Sleep(2 * time.Hour)
		require.False(t, n.holds("t", "secret"), "the replica makes up for its progress, whatever its dirty ratio is")
		require.True(t, n.holds("t", "damaged"))
	})
}

func TestALeaderThatWaitsForASlowSourceLetsItLead(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "log.cleaner.io.max.bytes.per.second=20")
		n := c.withCompactedReplica(1, 1, 2)
		n.b.Scrub(&private.ScrubRequest{ID: 1})
		time.Sleep(3 * time.Second)
		require.EqualValues(t, 1, c.partition("t").Leader, "a short wait needs no election")
		time.Sleep(15 * time.Second)
		require.EqualValues(t, 2, c.partition("t").Leader)
		scrubbed := n.b.Scrub(&private.ScrubRequest{ID: 1})
		require.True(t, scrubbed.Done, "the command decides how long it waits")
		require.Contains(t, scrubbed.Findings[0].Obstacle, "it first compacts up to offset 4")
		time.Sleep(10 * time.Minute)
		require.Empty(t, n.replica("t").Log().Damage())
		require.False(t, n.holds("t", "secret"))
	})
}
