package partition

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// asDownload returns what a tier would have of some offsets of the log.
func (b *bench) asDownload(from, to int64, aborted ...int64) Download {
	var batches []record.Batch
	e, err := b.part.Export(from, to, func(batch record.Batch) error {
		batches = append(batches, slices.Clone(batch))
		return nil
	})
	require.NoError(b, err)
	e.Release()
	start, err := b.part.StartPointAt(from)
	require.NoError(b, err)
	return Download{
		Tier: someTier, From: from, To: to, Snapshot: start.Snapshot, Written: time.Now(), BeforeCommit: func(int64) error { return nil },
		Read: func(visit func(record.Batch, bool) error) (err error) {
			for _, batch := range batches {
				err = errors.Join(err, visit(slices.Clone(batch), slices.Contains(aborted, batch.BaseOffset())))
			}
			return err
		},
	}
}

// download takes those steps that the disk still needs.
func (b *bench) download(steps []Download) error {
	for _, d := range steps {
		_, to, err := b.part.MissingFromDisk()
		if err == nil && to == d.To {
			err = b.part.Prepend(d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) requireDownloaded(want []byte) {
	require.Equal(b, []int64{0, 0}, b.starts())
	b.scrub()
	require.Empty(b, b.part.Damage())
	b.part.SetHighWatermark(6)
	require.Equal(b, want, b.whole())
	res, err := b.part.Read(ReadRequest{Offset: 1, MaxBytes: 1000, UpTo: LastStable, WithAborted: true})
	require.NoError(b, err)
	defer res.Release()
	require.Equal(b, []AbortedTxn{{7, 1}}, res.Aborted)
	require.EqualValues(b, 6, res.LastStableOffset)
}

func TestCrashDuringADownload(t *testing.T) {
	b := uploadedBench(t)
	want, steps := b.whole(), []Download{b.asDownload(2, 4), b.asDownload(0, 2, 1)}
	steps[0].CompactedBelow = 3
	b.dropLocal(4)
	b.afterEveryCrash(func() {
		b.part.SetHighWatermark(6)
		require.NoError(t, b.download(steps))
	}, func(after *bench) {
		require.Contains(t, [][]int64{{0, 4}, {0, 2}, {0, 0}}, after.starts())
		after.part.SetHighWatermark(6)
		require.NoError(t, after.download(steps))
		require.EqualValues(t, 3, after.part.FetchFloor())
		after.requireDownloaded(want)
	})
	b.reopenOn(b.mem.CrashClone(1, 0)).requireDownloaded(want)

	b.cfg.Tier.Leave = config.LeaveByDownload
	b.dropLocal(4) // a drop that was decided before
	require.NoError(t, b.part.LeaveTier())
	b.outlives(func() { b.requireDownloaded(want) })
}

func TestFullDiskDuringADownload(t *testing.T) {
	for at, calls := 1, 1; at <= calls; at++ {
		b := uploadedBench(t)
		want, steps := b.whole(), []Download{b.asDownload(0, 4, 1)}
		b.dropLocal(4)
		ff := b.faulty()
		b.part.SetHighWatermark(6)
		calls = 0
		ff.SetSerialHook(func(faultfs.Call) error {
			if calls++; calls == at {
				return syscall.ENOSPC
			}
			return nil
		})
		_ = b.download(steps)
		ff.SetHook(nil)
		if calls++; b.part.Err() != nil {
			b = b.reopenOn(b.mem.KillClone())
			b.part.SetHighWatermark(6)
		}
		require.NoError(t, b.download(steps), "operation %d", at)
		b.reopenOn(b.mem.CrashClone(1, 0)).requireDownloaded(want)
	}
}

// After a read-only restore the marker is missing, and another producer may use the same ID for a transaction with the opposite outcome.
func TestDownloadSettlesTransactionsThatHaveNoMarker(t *testing.T) {
	for _, aborted := range [][]int64{nil, {1}} {
		old, b := uploadedBench(t), newBench(t)
		require.NoError(t, b.part.RestartAt(StartPoint{Tier: someTier, Offset: 4, Epochs: old.part.EpochsBelow(4)}))
		require.NoError(t, b.part.BecomeLeader(2))
		b.transactional(7, 0, 0, "new")
		b.end(7, 0, aborted != nil)
		b.seal()
		require.NoError(t, b.download([]Download{old.asDownload(2, 4), old.asDownload(0, 2, aborted...)}))
		b.outlives(func() {
			b.scrub()
			require.Empty(t, b.part.Damage())
			require.EqualValues(t, 6, b.part.LastStableOffset())
			batch, _, err := b.firstBatch(ReadRequest{Offset: 1, MaxBytes: 1000, UpTo: LastStable})
			require.NoError(t, err)
			require.EqualValues(t, 1+len(aborted), batch.BaseOffset())
			require.False(t, batch.IsTransactional())
		})
	}
}

func TestFutureTimestampKeepsNoSegmentOnTheDisk(t *testing.T) {
	b := newBench(t)
	b.appendAt(time.Now().Add(50 * time.Minute).UnixMilli())
	b.part.SetHighWatermark(1)
	b.seal()
	b.cfg.Tier.LocalRetention, b.cfg.Retention = time.Minute, time.Minute
	for after, want := range map[time.Duration]int64{0: 0, 2 * time.Minute: 1} {
		expiry, err := b.part.LocalExpiry(time.Now().Add(after))
		require.NoError(t, err)
		require.Equal(t, want, expiry)
		freed, err := b.part.Retain(time.Now().Add(after))
		require.NoError(t, err)
		require.Zero(t, freed, "the retention of the whole log still goes by the timestamp")
	}
}
