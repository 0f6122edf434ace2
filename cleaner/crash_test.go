package cleaner_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/test/long"
)

var errPower = errors.New("power lost")

// The power fails at each file operation of a pass, and a random part of the unsynced data survives. The log must open, serve the same
// records, and be cleaned again. With a helper, two goroutines perform the operations.
func TestPowerFailsAtEveryFileOperation(t *testing.T) {
	long.Search(t)
	operations := 0
	for _, percent := range []int{0, 50} {
		for helpers := range 2 {
			for stopAt := 0; ; stopAt++ {
				if passUntil(t, stopAt, percent, helpers) {
					operations = max(operations, stopAt)
					break
				}
			}
		}
	}
	require.Greater(t, operations, 50)
}

func passUntil(t *testing.T, stopAt, percent, helpers int) (finished bool) {
	l := newLab(t)
	l.helpers = helpers
	for i := range 5 {
		l.put(1, fmt.Sprintf("a=%d", i), fmt.Sprintf("b=%d", i))
		l.put(2, fmt.Sprintf("a=aborted%d", i), "gone")
		l.end(1, true)
		l.end(2, false)
	}
	l.put(0, "a")
	l.filler(8)
	require.NoError(t, l.log.Close())
	faults := faultfs.New(l.mem, 1)
	l.fs = faults
	require.NoError(t, l.open(true))
	l.log.SetHighWatermark(l.log.LogEndOffset())
	want := l.read(partition.LastStable).newest
	n := 0
	var (
		disk *memfs.FS
		one  sync.Mutex
	)
	faults.SetHook(func(faultfs.Call) error {
		one.Lock()
		defer one.Unlock()
		if n++; n > stopAt {
			if disk == nil {
				disk = l.mem.CrashClone(uint64(stopAt), percent)
			}
			return errPower
		}
		return nil
	})
	_, err := l.pass(everybody)
	if disk == nil {
		require.NoError(t, err)
		return true
	}
	after := &lab{TB: t, mem: disk, fs: disk, dir: dir, cfg: l.cfg, now: l.now, seq: l.seq, keys: l.keys}
	require.NoError(t, after.open(false), "power failed at operation %d, %d%% kept\n%s", stopAt, percent, disk)
	defer after.log.Close()
	after.log.SetHighWatermark(after.log.LogEndOffset())
	require.Equal(t, want, after.read(partition.LastStable).newest, "power failed at operation %d, %d%% kept", stopAt, percent)
	after.mustPass(everybody)
	after.now = after.now.Add(48 * time.Hour)
	after.mustPass(everybody)
	require.Equal(t, want, after.read(partition.LastStable).newest)
	return false
}

// At one file operation of a pass the disk fails, and works again afterwards. Whatever the pass does then, nothing is lost that the next
// start needs: it serves what was there.
func TestTheDiskFailsOnceAtEveryFileOperation(t *testing.T) {
	for helpers := range 2 {
		for nth, fired := 1, true; fired; nth++ {
			l := newLab(t, func(c *config.Topic) { c.SegmentBytes = 300 })
			l.helpers = helpers
			for i := range 10 {
				l.put(0, fmt.Sprintf("a=%d", i), fmt.Sprintf("b=%d", i), fmt.Sprintf("only%d=1", i))
			}
			l.filler(4)
			require.NoError(t, l.log.Close())
			faults := faultfs.New(l.mem, 1)
			l.fs, l.cfg.SegmentBytes = faults, 2000 // several segments become one
			require.NoError(t, l.open(true))
			l.log.SetHighWatermark(l.log.LogEndOffset())
			want := l.read(partition.LastStable).newest
			rule := faults.Add(faultfs.Rule{Ops: faultfs.Mutating, Nth: nth, Count: 1})
			_, err := l.pass(everybody)
			fired = rule.Fired() > 0
			rule.Remove()
			_ = l.log.Close() // it may be offline
			l.clean = 0
			require.NoError(t, l.open(false))
			l.log.SetHighWatermark(l.log.LogEndOffset())
			require.Equal(t, want, l.read(partition.LastStable).newest, "operation %d failed, the pass returned %v", nth, err)
			l.mustPass(everybody)
		}
	}
}
