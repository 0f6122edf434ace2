package quorum

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/protocol/private"
)

// A broker that has followed the new leader must be sent on by the old one. INCONSISTENT_CLUSTER_ID would end it.
func TestDeposedLeaderGivesNoFinalVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		defer c.stop()
		old := c.leader()
		c.agree()
		c.net.isolate(old.opts.NodeID, true)
		for _, f := range c.followers(old) {
			f.SuspectLeader(old.Leadership().Epoch)
		}
		l := c.leader()
		at := l.propose(conf("a", "1"))
		require.True(t, old.Leadership().Active, "it has not noticed yet")
		_, err := old.Fetch(t.Context(), &private.FetchMetadataRequest{Index: at, Epoch: l.Leadership().Epoch})
		require.ErrorIs(t, err, kerr.NotController)
	})
}

// A process is killed before a sync, the next one reads what it wrote, and then the power fails.
func TestWhatOpenReadsIsDurable(t *testing.T) {
	frame := &appended{hard: hardState(2, 0, 3), entries: entries(4, 2, "")}
	for name, tc := range map[string]struct {
		killedAt faultfs.Op
		write    func(*wal, *appended) error
	}{
		"a frame": {faultfs.OpSync, (*wal).append}, "the name of a segment": {faultfs.OpSyncDir, (*wal).roll},
	} {
		t.Run(name, func(t *testing.T) {
			disk := newDisk(t)
			faulty := faultfs.New(disk, 1)
			o := Options{FS: faulty, Dir: dir, Voters: []int32{0, 1, 2}, Transport: nowhere{}}
			killed, err := Open(o)
			require.NoError(t, err)
			faulty.Add(faultfs.Rule{Ops: tc.killedAt})
			require.Error(t, tc.write(killed.loop.wal, frame))

			o.FS = disk
			read, err := Open(o)
			require.NoError(t, err)
			require.Equal(t, uint64(4), read.loop.storage.last())
			o.FS = disk.CrashClone(1, 0)
			durable, err := Open(o)
			require.NoError(t, err)
			require.Equal(t, uint64(4), durable.loop.storage.last())
			require.Equal(t, uint64(2), durable.loop.hard.GetTerm())
		})
	}
}

func TestTransientErrorWhileASnapshotIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks := map[int32]*faultfs.FS{}
		c := newCluster(t, 3, func(o *Options) {
			disks[o.NodeID] = faultfs.New(o.FS, 1)
			o.FS, o.SnapshotBytes = disks[o.NodeID], 300
		})
		defer c.stop()
		l := c.leader()
		behind := c.followers(l)[0].opts.NodeID
		c.net.isolate(behind, true)
		for i := range 40 {
			l.propose(batch(i)...)
			awaitSnapshot(l.Quorum)
		}
		rule := disks[l.opts.NodeID].Add(faultfs.Rule{Ops: faultfs.OpOpen, Path: "*" + snapshotSuffix, Count: 1, Err: syscall.EMFILE})
		c.net.isolate(behind, false)
		time.Sleep(5 * time.Second)
		require.Equal(t, 1, rule.Fired())
		c.agree()
	})
}
