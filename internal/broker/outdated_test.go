package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/protocol/private"
)

// stopInTurn shuts brokers down cleanly, and startInTurn starts them. The cluster settles after each.
func (c *cluster) stopInTurn(ids ...int32) {
	for _, id := range ids {
		c.nodes[id].shutDown(true)
		time.Sleep(5 * time.Second)
	}
}

func (c *cluster) startInTurn(ids ...int32) {
	for _, id := range ids {
		c.nodes[id].start()
		time.Sleep(5 * time.Second)
	}
}

func (n *clusterNode) snapshot() *memfs.FS {
	time.Sleep(time.Second)
	return n.fs.CrashClone(1, 100)
}

// compactAway writes other keys until the earlier tombstones and markers of topic t may be gone.
func (c *cluster) compactAway() {
	for _, key := range []string{"x", "y", "z"} {
		c.nodes[c.partition("t").Leader].keyed("t", 0, key, []byte("v"))
		time.Sleep(time.Minute)
	}
}

var otherKeys = map[string]string{"x": "v", "y": "v", "z": "v"}

// forgetAlice returns a cluster that has removed a key and its tombstone, and snapshots of its disks that hold the key.
func forgetAlice(t *testing.T) (*cluster, map[int32]*memfs.FS) {
	c, snapshots := newCluster(t, 3), map[int32]*memfs.FS{}
	c.createTopic("t", []int32{1, 2, 3}, forgetful...)
	c.nodes[1].keyed("t", 0, "alice", []byte("secret"))
	for id, n := range c.nodes {
		snapshots[id] = n.snapshot()
	}
	c.nodes[1].keyed("t", 0, "alice", nil)
	c.compactAway()
	for _, n := range c.nodes {
		require.False(t, n.holds("t", "alice"))
	}
	return c, snapshots
}

func (c *cluster) requireCopiedAgain(id int32, was int64, want map[string]string) {
	c.t.Helper()
	time.Sleep(time.Minute)
	require.Len(c.t, c.partition("t").ISR, 3)
	require.Equal(c.t, want, c.nodes[id].committed("t"))
	require.Greater(c.t, c.partition("t").Incarnation(id), was)
	c.nodes[id].requireStray("t-0")
	require.Empty(c.t, c.lossKinds())
}

// replica.R4
func TestRevertedReplicaIsCopiedAgain(t *testing.T) {
	for name, order := range map[string]struct{ stop, before, after []int32 }{
		"alone":                   {stop: []int32{1}},
		"after other leaders":     {stop: []int32{1, 2, 3}, before: []int32{3, 2}},
		"last down and first up":  {stop: []int32{3, 2, 1}, after: []int32{3, 2}},
		"first down and first up": {stop: []int32{1, 2, 3}, after: []int32{2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c, snapshots := forgetAlice(t)
				was := c.partition("t").Incarnation(1)
				c.stopInTurn(order.stop...)
				c.nodes[1].fs = snapshots[1]
				c.startInTurn(append(order.before, 1)...)
				if order.after != nil {
					require.Equal(t, model.NoLeader, c.partition("t").Leader)
					require.ErrorIs(t, c.nodes[1].replica("t").CheckLeaderEpoch(model.NoEpoch, false), kerr.NotLeaderForPartition)
					require.True(t, c.nodes[1].holds("t", "secret"), "it may be the last copy")
				}
				c.startInTurn(order.after...)
				c.requireCopiedAgain(1, was, otherKeys)
			})
		})
	}
}

func TestRevertedReplicaDoesNotMissAMarker(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, "producer.id.expiration.ms=10000", "producer.id.expiration.check.interval.ms=10000")
		c.createTopic("t", []int32{1, 2, 3}, forgetful...)
		c.nodes[1].inTransaction("t", 0, "alice", "aborted")
		snapshot, was := c.nodes[2].snapshot(), c.partition("t").Incarnation(2)
		c.nodes[1].endTransaction("t", false)
		c.compactAway()
		c.stopInTurn(2)
		c.nodes[2].fs = snapshot
		c.startInTurn(2)
		c.requireCopiedAgain(2, was, otherKeys)
	})
}

// The snapshot of a deposed leader ends above the compacted offsets, but only with records that it must truncate.
func TestRevertedReplicaWithAnUncommittedTail(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3}, forgetful...)
		c.nodes[1].keyed("t", 0, "alice", []byte("secret"))
		time.Sleep(time.Second)
		c.setCut(1, 2, true)
		c.setCut(1, 3, true)
		for range 10 {
			c.nodes[1].keyed("t", 0, "bob", []byte("uncommitted"))
		}
		snapshot, was := c.nodes[1].snapshot(), c.partition("t").Incarnation(1)
		c.stopInTurn(1)
		c.setCut(1, 2, false)
		c.setCut(1, 3, false)
		c.startInTurn(1)
		c.nodes[2].keyed("t", 0, "alice", nil)
		c.compactAway()
		c.stopInTurn(1)
		c.nodes[1].fs = snapshot
		c.startInTurn(1)
		c.requireCopiedAgain(1, was, otherKeys)
	})
}

func TestPowerLossIsNoRevert(t *testing.T) {
	run(t, func(t *testing.T) {
		c, _ := forgetAlice(t)
		was := c.partition("t").Incarnations
		for _, n := range c.nodes {
			n.crash(1, 0)
		}
		c.startInTurn(1, 2, 3)
		c.settles("t")
		require.Equal(t, was, c.partition("t").Incarnations)
		require.Empty(t, c.lossKinds())
	})
}

// The controller has not gone back with the brokers, so it knows of the loss.
func TestLastCopiesStayWhenAllAreReverted(t *testing.T) {
	run(t, func(t *testing.T) {
		c, snapshots := forgetAlice(t)
		was := c.partition("t").Incarnations
		c.stopInTurn(3, 2, 1)
		for id, n := range c.nodes {
			n.fs = snapshots[id]
		}
		c.startInTurn(1, 2, 3)
		c.settles("t")
		require.Equal(t, was, c.partition("t").Incarnations)
		require.Equal(t, map[string]string{"alice": "secret"}, c.nodes[1].committed("t"))
		require.Equal(t, []dataloss.Kind{dataloss.IncompleteLeader}, c.lossKinds())
	})
}

func TestTombstonesStayUntilTheProgressIsRecorded(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2}, forgetful...)
		c.unanswered.Store(new(func(_ int32, req kmsg.Request) bool { return req.Key() == kmsg.AssignReplicasToDirs.Int16() }))
		c.nodes[1].keyed("t", 0, "alice", nil)
		c.compactAway()
		require.True(t, c.nodes[1].holds("t", "alice") && c.nodes[2].holds("t", "alice"))
		c.unanswered.Store(nil)
		time.Sleep(5 * time.Minute)
		require.False(t, c.nodes[1].holds("t", "alice") || c.nodes[2].holds("t", "alice"))
	})
}

// The snapshot has the tombstone, so the log need not be copied again. But nobody may copy the value from it.
func TestRevertedReplicaWithAllRecordsIsCompactedAtOnce(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2}, "cleanup.policy", "compact", "delete.retention.ms", "10000", "segment.ms", "60000",
			"max.compaction.lag.ms", distantDeadline)
		c.nodes[1].keyed("t", 0, "alice", []byte("secret"))
		c.nodes[1].keyed("t", 0, "alice", nil)
		c.nodes[1].keyed("t", 0, "next", []byte("v"))
		n, was := c.nodes[2], c.partition("t").Incarnations
		snapshot := n.snapshot()
		c.nodes[1].replica("t").compaction.Force(3)
		time.Sleep(5 * time.Minute)
		require.False(t, c.nodes[1].holds("t", "alice"))
		c.configure("t", "delete.retention.ms", "86400000") // no other rule makes the log due
		c.configure("t", "min.compaction.lag.ms", "360000")
		c.stopInTurn(2)
		n.fs = snapshot
		c.startInTurn(2)
		repair := &private.RangeRequest{TopicID: n.replica("t").PartitionID().Topic, To: 1, Incarnation: was[1]}
		_, err := n.b.readRange(repair)
		require.ErrorIs(t, err, kerr.ReplicaNotAvailable)
		time.Sleep(2 * time.Minute)
		require.False(t, n.holds("t", "secret"))
		_, err = n.b.readRange(repair)
		require.NoError(t, err)
		require.Equal(t, was, c.partition("t").Incarnations)
	})
}
