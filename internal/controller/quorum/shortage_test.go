package quorum

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

// quorum.Q6: the others elect a leader, and the member catches up once it has room.
func TestALeaderWithAFullDiskGivesWayAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		defer c.stop()
		old := c.leader()
		disk := c.disks[old.opts.NodeID]
		disk.SetCapacity(0)
		_, err := old.Propose(t.Context(), batchOfBytes(10_000))
		require.ErrorIs(t, err, ErrNotLeader)
		require.ErrorIs(t, old.WriteError(), syscall.ENOSPC)
		for i := range 30 {
			require.NotSame(t, old, c.leader())
			c.leader().propose(batch(i)...)
			time.Sleep(time.Second)
		}
		d, err := old.Describe(t.Context())
		require.NoError(t, err)
		require.Equal(t, model.NoLeader, d.LeaderID)

		disk.SetCapacity(1 << 30)
		c.agree()
		require.NoError(t, old.WriteError())
		require.Len(t, confs(old.Image()), 30, "the refused batch is not among them")
	})
}

func TestAnOnlyVoterStartsOnAFullDiskAndGoesOnWhenThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newDisk(t)
		n := start(t, single(disk)).caught()
		n.propose(conf("a", "1"))
		n.stop()
		faults := faultfs.New(disk, 1)
		full := faults.Add(faultfs.Rule{Ops: faultfs.OpWrite, Err: syscall.ENOSPC, Partial: 7})
		n = start(t, single(faults))
		time.Sleep(time.Minute)
		require.ErrorIs(t, n.WriteError(), syscall.ENOSPC)
		full.Remove()
		n.caught().propose(conf("b", "2"))
		n.stop()
		n = start(t, single(disk.CrashClone(1, 0))).caught()
		require.Equal(t, map[string]string{"a": "1", "b": "2"}, confs(n.Image()))
		n.stop()
	})
}

// A shortage begins at each file operation of a member in turn, while it follows, installs a snapshot and writes its own.
func TestAShortageAtAnyFileOperationPasses(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EMFILE} {
		for nth, reached := int64(1), true; reached; nth++ {
			synctest.Test(t, func(t *testing.T) { reached = shortageAt(t, nth, cause) })
			require.True(t, reached || nth > 6, "the scenario has too few operations")
		}
	}
}

func shortageAt(t *testing.T, nth int64, cause error) (reached bool) {
	const victim = 2
	var faults *faultfs.FS
	c := newCluster(t, 3, func(o *Options) {
		o.SnapshotBytes = 300
		if o.NodeID == victim {
			faults = faultfs.New(o.FS, 1)
			o.FS = faults
		}
	})
	defer c.stop()
	var calls atomic.Int64
	faults.SetHook(func(call faultfs.Call) error {
		if errors.Is(cause, syscall.EMFILE) && call.Op&(faultfs.OpCreate|faultfs.OpSyncDir) == 0 {
			return nil
		}
		if n := calls.Add(1); n >= nth && n < nth+3 {
			return cause
		}
		return nil
	})
	const batches = 14
	for i := 0; i < batches; {
		c.net.isolate(victim, i >= 2 && i < 10)
		if _, err := c.leader().Propose(t.Context(), batch(i)); err == nil {
			i++
		}
		time.Sleep(300 * time.Millisecond)
	}
	c.agree()
	faults.SetHook(nil)
	what := fmt.Sprintf("%v at operation %d", cause, nth)
	require.Len(t, confs(c.nodes[victim].Image()), batches, what)
	c.kill(victim, uint64(nth))
	c.start(victim, 0, 1, 2)
	c.leader().propose(batch(batches)...)
	c.agree()
	require.Len(t, confs(c.nodes[victim].Image()), batches+1, what)
	return calls.Load() >= nth
}

func batchOfBytes(n int) []metadata.Record {
	return []metadata.Record{conf("large", strings.Repeat("x", n))}
}
