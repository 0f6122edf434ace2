package storage

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// heldFor returns how many tombstones the leader of "t" holds, and the leader's view of a replica's compaction progress.
func heldFor(c *harness.Cluster, n *harness.Node) (tombstones, compacted int64) {
	s := c.Leader("t", 0).Node.Parts().Broker.DescribeCompaction([]model.UUID{c.Running()[0].Node.Parts().Metadata.Image().Topic("t").ID})[0]
	i := slices.IndexFunc(s.Replicas, func(r private.ReplicaCompaction) bool { return r.ID == n.ID })
	return s.Tombstones, s.Replicas[i].CleanUpTo
}

// A replica that was away for longer than delete.retention.ms must not bring deleted keys back.
func TestDeletedKeysStayDeleted(t *testing.T) {
	long.Search(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.Combined}, append(harness.RareHeartbeats, "log.cleaner.delete.retention.ms=600000")...)
		defer c.Close()
		c.Compacted("t")
		c.SetTopicConfigs("t", "max.compaction.lag.ms="+harness.DistantDeadline)
		c.Write("t", "a=1", "b=1", "c=1")
		c.AwaitInSync()
		away := c.Follower("t")
		away.Kill(1, 100)
		c.Write("t", "a", "b=2", "c=3", "c=4")
		time.Sleep(time.Hour)
		for _, n := range c.Running() {
			require.Equal(t, []string{"3 a", "4 b=2", "5 c=3", "6 c=4"}, c.Serves(n, "t", kgo.ReadUncommitted()).Records, "node %d", n.ID)
		}
		tombstones, compacted := heldFor(c, away)
		require.Equal(t, int64(1), tombstones)
		require.LessOrEqual(t, compacted, int64(3), "the tombstone is at 3")
		require.NoError(t, away.Start())
		c.AwaitInSync()
		time.Sleep(time.Hour)
		for _, n := range c.Running() {
			require.Equal(t, []string{"4 b=2", "5 c=3", "6 c=4"}, c.Serves(n, "t", kgo.ReadUncommitted()).Records, "node %d", n.ID)
		}
	})
}

// The four faults that removal by the clock leads to, with all retention at its defaults and a distant deadline: a replica that is away for three days has the
// value of a deleted key, and data of three transactions whose ends it has not seen.
func TestAbsentReplicaComesBackRight(t *testing.T) { absentReplica(t, false) }

// On tiered topics nothing waits for the replica, and it starts over at the end of the tier.
func TestAbsentReplicaOfTieredTopicsComesBackRight(t *testing.T) {
	if !coord.Coordinated {
		t.Skip("the rules of the tier have no switch")
	}
	absentReplica(t, true)
}

func absentReplica(t *testing.T, tiered bool) {
	long.Search(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		settings := harness.RareHeartbeats
		if tiered {
			settings = slices.Concat(harness.RareHeartbeats, []string{harness.TierSwitch, "remote.log.storage.url=file:///tier"})
		}
		c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly}, settings...)
		defer c.Close()
		topics := []string{"deleted", "aborted", "committed", "stuck"}
		for _, name := range topics {
			c.Compacted(name)
			c.SetTopicConfigs(name, "max.compaction.lag.ms="+harness.DistantDeadline)
			if tiered {
				c.SetTopicConfigs(name, "remote.storage.enable=true")
			}
		}
		aborted, committed, stuck := c.Txn("aborted"), c.Txn("committed"), c.Txn("stuck")
		for _, x := range []harness.Txn{aborted, committed, stuck} {
			defer x.Client.Close()
		}
		c.Write("deleted", "k=old")
		aborted.Write("k=bad")
		committed.Write("k=good")
		stuck.Write("k=good")
		c.AwaitInSync()
		time.Sleep(10 * time.Second) // the last high watermarks arrive
		away := c.Nodes[3]
		away.Kill(1, 100)

		c.Write("deleted", "k")
		aborted.End(kgo.TryAbort)
		committed.End(kgo.TryCommit)
		stuck.End(kgo.TryCommit)
		for _, name := range topics {
			c.Write(name, "x=1", "x=2", "x=3")
		}
		time.Sleep(25 * time.Hour)
		if tiered {
			require.Equal(t, "3 x=2", c.InBucket("deleted"))
			require.Equal(t, "3 x=2", c.InBucket("aborted"))
			require.Equal(t, "0 k=good, 3 x=2", c.InBucket("committed"))
		}
		time.Sleep(47 * time.Hour)
		require.NoError(t, away.Start())
		c.AwaitInSync()
		aborted.Write("y=1")
		aborted.End(kgo.TryCommit)
		committed.Write("y=1")
		committed.End(kgo.TryAbort)
		time.Sleep(time.Minute)

		good := map[string]map[string]string{
			"deleted": {"x": "3"}, "aborted": {"x": "3", "y": "1"}, "committed": {"x": "3", "k": "good"}, "stuck": {"x": "3", "k": "good"}}
		for _, name := range topics {
			for _, n := range c.Running() {
				s := c.Serves(n, name, kgo.ReadCommitted())
				right := s.LastStable == s.HighWatermark && maps.Equal(s.Values, good[name])
				t.Logf("%s, node %d: %v, last stable offset %d of %d", name, n.ID, s.Records, s.LastStable, s.HighWatermark)
				if want := coord.Coordinated || n != away; right != want {
					t.Errorf("%s, node %d serves %v, last stable offset %d of %d", name, n.ID, s.Values, s.LastStable, s.HighWatermark)
				}
			}
		}
		audited(c, away, topics)
		if coord.Coordinated { // what was kept for the absent replica goes without a further write
			if !tiered { // The replica has served the value until its return, so its readers get their day.
				time.Sleep(23*time.Hour + 30*time.Minute)
				for _, n := range c.Running() {
					require.Contains(t, c.Serves(n, "deleted", kgo.ReadUncommitted()).Records, "1 k", "node %d", n.ID)
				}
			}
			time.Sleep(time.Hour)
			for _, n := range c.Running() {
				require.Equal(t, []string{"3 x=2", "4 x=3"}, c.Serves(n, "deleted", kgo.ReadUncommitted()).Records, "node %d", n.ID)
			}
		}
	})
}
