package partition

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// fullDisk is a partition on a full disk. It has five segments with an epoch each, and the second holds an aborted transaction.
func fullDisk(t *testing.T, flushed bool) (b *bench, ff *faultfs.FS, full *faultfs.Installed) {
	b = newBench(t, func(c *config.Topic) { c.SegmentBytes, c.Retention, c.FileDeleteDelay = 100, time.Hour, 0 })
	ff = b.faulty()
	b.produce("a")
	b.transactional(7, 0, 0, "aborted")
	b.end(7, 0, false)
	for i, v := range []string{"b", "c"} {
		require.NoError(t, b.part.BecomeLeader(int32(i+1)))
		b.produce(v)
	}
	require.Equal(t, []int64{0, 1, 2, 3, 4}, b.bases())
	if flushed {
		require.NoError(t, b.part.Flush())
	}
	return b, ff, ff.Add(faultfs.Rule{Ops: faultfs.OpWrite, Err: syscall.ENOSPC})
}

func (b *bench) retainLater() (int64, error) {
	return b.part.Retain(time.Now().Add(2 * time.Hour))
}

// Retention must work on a full disk, because it frees the space.
func TestRetentionFreesAFullDisk(t *testing.T) {
	b, _, full := fullDisk(t, false)
	freed, err := b.retainLater()
	require.NoError(t, err)
	require.Positive(t, freed)
	require.EqualValues(t, 4, b.part.LogStartOffset(), "all but the active segment, for which there is no successor yet")
	b.part.Upkeep(time.Now())
	freed, err = b.retainLater()
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.Zero(t, freed)
	require.NoError(t, b.part.Err())
	full.Remove()
	_, err = b.retainLater()
	require.NoError(t, err)
	b.produce("d")
	require.Equal(t, []string{"5=d"}, b.values(b.part.LogStartOffset(), LogEnd))
}

// The power fails at each operation while a full disk is being freed. The remaining log has no hole, and aborted records stay aborted.
func TestPowerFailsWhileAFullDiskIsFreed(t *testing.T) {
	power := errors.New("power lost")
	for stopAt := 0; ; stopAt++ {
		b, ff, _ := fullDisk(t, true)
		var left *memfs.FS
		operations := 0
		ff.SetHook(func(faultfs.Call) error {
			if operations++; operations > stopAt {
				if left == nil {
					left = b.mem.CrashClone(uint64(stopAt), 50)
				}
				return power
			}
			return nil
		})
		_, err := b.retainLater()
		ff.SetHook(nil)
		if left == nil {
			require.NoError(t, err)
			require.Greater(t, stopAt, 20)
			return
		}
		o := b.options(false)
		o.FS, o.LogStartOffset = left, 0
		p, err := Open(t.Context(), o)
		require.NoError(t, err, "operation %d", stopAt)
		start := p.LogStartOffset()
		require.Len(t, p.Segments(), 5-int(start), "operation %d", stopAt)
		res, err := p.Read(ReadRequest{Offset: start, MaxBytes: 1 << 20, UpTo: LastStable, WithAborted: true})
		require.NoError(t, err)
		require.Equal(t, start <= 2, fmt.Sprint(res.Aborted) == "[{7 1}]", "operation %d: %v from %d on", stopAt, res.Aborted, start)
		res.Release()
		require.NoError(t, p.Close())
	}
}

// A broker without a free file descriptor, for which many clients are enough, has nothing wrong with its disks.
func TestTooManyOpenFilesPass(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.Retention = 100, time.Hour })
	ff := b.faulty()
	for i, v := range []string{"a", "b", "c"} {
		require.NoError(t, b.part.BecomeLeader(int32(i)))
		b.produce(v)
	}
	b.restart() // no file is open
	require.NoError(t, b.part.BecomeLeader(7))
	b.produce("d")
	for _, err := range []error{syscall.EMFILE, syscall.ENFILE, syscall.EDQUOT} {
		none := ff.Add(faultfs.Rule{Ops: faultfs.OpOpen | faultfs.OpCreate | faultfs.OpReadDir, Err: err})
		_, rerr := b.part.Read(ReadRequest{MaxBytes: 100, MinOneBatch: true, UpTo: LogEnd})
		require.ErrorIs(t, rerr, kerr.KafkaStorageError)
		_, werr := b.part.AppendAsLeader(batchOf(t, record.Options{}, "x"), 0, AppendOptions{ProduceVersion: 9})
		require.ErrorIs(t, werr, kerr.KafkaStorageError)
		require.ErrorIs(t, b.part.Flush(), kerr.KafkaStorageError)
		_, rerr = b.retainLater()
		require.ErrorIs(t, rerr, err)
		require.NoError(t, b.part.Err())
		none.Remove()
	}
	require.Equal(t, []string{"0=a", "1=b", "2=c", "3=d"}, b.values(0, LogEnd))
	require.NoError(t, b.part.Flush())
	b.produce("e")
	b.restart()
	require.Equal(t, "4=e", b.values(0, LogEnd)[4])
	_, err := b.retainLater()
	require.NoError(t, err)
	require.Len(t, b.bases(), 1, "what could not be dropped is gone now")
}
