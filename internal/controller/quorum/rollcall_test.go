package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func patient(o *Options) { o.VoterWait, o.Refetch = time.Minute, true }

// staysLeaderless lets time pass, in which no running node may become active.
func (c *cluster) staysLeaderless(d time.Duration) {
	c.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for id, n := range c.nodes {
			require.False(c.t, n.Leadership().Active, "node %d leads", id)
		}
	}
}

// damage flips a bit in the first frame after the head of a stopped node's oldest segment.
func (c *cluster) damage(id int32) {
	change(c.t, c.disks[id], files(c.t, c.disks[id], segmentSuffix)[0], flip(60))
}

func (c *cluster) damagedCopies(id int32) []string {
	paths, err := DamagedCopies(c.disks[id], dir)
	require.NoError(c.t, err)
	return paths
}

func founding() []metadata.Record {
	return []metadata.Record{&metadata.ClusterRecord{ClusterID: "same"}, &metadata.HistoryRecord{ID: model.NewUUID()}}
}

// loseMajority stops a cluster with one batch, and starts nodes 1 and 2 with empty disks.
func loseMajority(t *testing.T) *cluster {
	begin := time.Now()
	c := newCluster(t, 3, patient)
	c.leader().propose(append(founding(), conf("old", "1"))...)
	require.Less(t, time.Since(begin), 30*time.Second, "a first start of all voters waits for nothing but an election")
	c.leader().propose(conf("old", "2"))
	c.agree()
	for id := range int32(3) {
		c.kill(id, 1)
	}
	for _, id := range []int32{1, 2} {
		c.disks[id] = newDisk(t)
		c.start(id, 0, 1, 2)
	}
	return c
}

func TestEmptyVotersWaitForTheSurvivor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := loseMajority(t)
		defer c.stop()
		c.staysLeaderless(55 * time.Second)
		require.Contains(t, c.nodes[1].Waiting(), "waits up to 1m0s (controller.quorum.founding.timeout.ms) for voters [0]")
		c.start(0, 0, 1, 2)
		require.Same(t, c.nodes[0], c.leader())
		c.agree()
		require.Equal(t, map[string]string{"old": "2"}, confs(c.nodes[2].Image()))
		require.Empty(t, c.nodes[1].Waiting())
	})
}

func TestTwoHistoriesAreNotSpliced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := loseMajority(t)
		defer c.stop()
		time.Sleep(time.Minute)
		l := c.leader()
		l.propose(founding()...)
		for i := range 5 {
			l.propose(batch(i)...)
		}
		survivor := c.start(0, 0, 1, 2)
		require.ErrorIs(t, <-survivor.done, ErrOtherHistory)
		delete(c.nodes, 0)
		remains, err := Salvage(c.disks[0], dir, 0)
		require.NoError(t, err)
		require.Equal(t, map[string]string{"old": "2"}, confs(remains.Image))
		require.Same(t, l, c.leader())
		l.propose(batch(5)...)
		require.Len(t, confs(l.Image()), 6)

		old := remains.Image
		_, err = l.Fetch(t.Context(), &private.FetchMetadataRequest{Index: old.Offset(), Epoch: old.Epoch(), History: uint64(old.HistoryID())})
		require.ErrorIs(t, err, kerr.InconsistentClusterID, "a broker that knows the first history")
	})
}

func TestVoterWithRecordsLetsNobodyFoundACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) {
			patient(o)
			o.HasRecords = func() bool { return o.NodeID == 1 }
		})
		defer c.stop()
		c.staysLeaderless(2 * time.Minute)
		require.Contains(t, c.nodes[0].Waiting(), "kbroker recover")
	})
}

func TestDamagedLogIsFetchedAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		voters, damaged int
		suffix          string
	}{
		"a segment": {3, 1, segmentSuffix}, "a snapshot": {3, 1, snapshotSuffix}, "one of two voters": {2, 1, snapshotSuffix},
		"two of three voters": {3, 2, snapshotSuffix},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, tc.voters, func(o *Options) { o.Refetch, o.SnapshotBytes = true, 900 })
				defer c.stop()
				for i := range 30 {
					c.leader().propose(batch(i)...)
				}
				c.agree()
				for id := range int32(tc.damaged) {
					c.kill(id, 1)
					change(t, c.disks[id], files(t, c.disks[id], tc.suffix)[0], flip(22))
				}
				for id := range int32(tc.damaged) {
					c.start(id, []int32{0, 1, 2}[:tc.voters]...)
				}
				time.Sleep(20 * time.Second)
				c.agree()
				require.Len(t, confs(c.nodes[0].Image()), 30)
				require.False(t, c.nodes[0].Refetching())
				require.Empty(t, c.damagedCopies(0))
			})
		})
	}
}

// The leader and the damaged voter alone had the last entries. Without the leader, nobody may be elected, however long it takes.
func TestDamagedVoterElectsNobodyWhoLacksEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patient)
		defer c.stop()
		l := c.leader()
		c.agree()
		f := c.followers(l)
		leader, behind, damaged := l.opts.NodeID, f[0].opts.NodeID, f[1].opts.NodeID
		c.net.isolate(behind, true)
		for i := range 5 {
			l.propose(batch(i)...)
		}
		c.kill(leader, 1)
		c.kill(damaged, 1)
		c.damage(damaged)
		c.net.isolate(behind, false)
		c.start(damaged, 0, 1, 2)
		c.staysLeaderless(3 * time.Minute)
		require.Len(t, c.damagedCopies(damaged), 1)
		require.Contains(t, c.nodes[damaged].Waiting(), "kbroker recover")

		// The leader answers the roll call and fails again. The damaged voter remembers that across a restart.
		c.start(leader, 0, 1, 2)
		time.Sleep(300 * time.Millisecond)
		require.Empty(t, c.nodes[damaged].Waiting())
		c.kill(leader, 1)
		c.staysLeaderless(20 * time.Second)
		c.kill(damaged, 1)
		c.start(damaged, 0, 1, 2)
		c.staysLeaderless(20 * time.Second)

		c.start(leader, 0, 1, 2)
		c.agree()
		require.Len(t, confs(c.nodes[behind].Image()), 5)
	})
}

// Both holders of committed entries are damaged. Going on without the entries is the operator's decision.
func TestTwoDamagedVotersDoNotFollowAShorterLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, patient)
		defer c.stop()
		l := c.leader()
		c.agree()
		f := c.followers(l)
		c.net.isolate(f[0].opts.NodeID, true)
		l.propose(batch(0)...)
		for _, n := range []*node{l, f[1]} {
			c.kill(n.opts.NodeID, 1)
			c.damage(n.opts.NodeID)
			c.start(n.opts.NodeID, 0, 1, 2)
		}
		c.net.isolate(f[0].opts.NodeID, false)
		c.staysLeaderless(2 * time.Minute)
		require.Contains(t, c.nodes[l.opts.NodeID].Waiting(), "lack changes that this controller had")
	})
}

func TestCheckReplacesDamagedFiles(t *testing.T) {
	for _, suffix := range []string{segmentSuffix, snapshotSuffix} {
		for name, harm := range map[string]func([]byte) []byte{
			"first byte": flip(0), "last byte": flip(-1), "cut": func(b []byte) []byte { return b[:len(b)-1] }, "lost": nil,
		} {
			t.Run(suffix+" "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fsys := written(t, true)
					n := start(t, single(fsys)).caught()
					c, err := n.Check(t.Context())
					require.NoError(t, err)
					require.NoError(t, c.Damage)
					require.Positive(t, c.Bytes)
					if path := files(t, fsys, suffix)[0]; harm == nil {
						require.NoError(t, fsys.Remove(path))
					} else {
						change(t, fsys, path, harm)
					}
					c, err = n.Check(t.Context())
					require.NoError(t, err)
					require.Error(t, c.Damage)
					n.propose(batch(30)...)
					after := start(t, single(fsys.CrashClone(1, 0))).caught()
					require.Len(t, confs(after.Image()), 31)
					after.stop()
					n.stop()
				})
			})
		}
	}
}

// A leader finds its snapshot damaged when a follower or a broker needs it.
func TestDamagedSnapshotIsReplacedBeforeItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(o *Options) { o.SnapshotBytes = 300 })
		defer c.stop()
		l := c.leader()
		behind, disk := c.followers(l)[0].opts.NodeID, c.disks[l.opts.NodeID]
		c.net.isolate(behind, true)
		for i := range 40 {
			l.propose(batch(i)...)
			awaitSnapshot(l.Quorum)
		}
		change(t, disk, files(t, disk, snapshotSuffix)[0], flip(-40))
		c.net.isolate(behind, false)
		c.agree()

		change(t, disk, files(t, disk, snapshotSuffix)[0], flip(-40))
		w := watch(t, directTo(l.Quorum))
		defer w.cancel()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, w.WaitPublished(ctx, l.Image().Offset()))
	})
}
