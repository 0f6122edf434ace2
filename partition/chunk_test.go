package partition

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

// An old compacted log has one record of each hour, at every tenth offset from 5 on. A leader epoch begins in every other gap.

func atHour(hour int64) time.Time { return time.Unix(1_500_000_000+hour*3600, 0) }

func oldEpochs(hours int64) (epochs []epoch.Entry) {
	for hour := int64(0); hour < hours; hour += 2 {
		epochs = append(epochs, epoch.Entry{Epoch: int32(hour / 2), Start: hour * 10})
	}
	return epochs
}

func oldBatches(t testing.TB, from, to int64) (batches []byte) {
	for hour := from; hour < to; hour++ {
		builder := record.NewBuilder(record.Options{BaseOffset: hour*10 + 5})
		builder.Add(atHour(hour).UnixMilli(), []byte("k"), []byte("v"))
		batch, err := builder.Finish()
		require.NoError(t, err)
		batch.SetLeaderEpoch(int32(hour / 2))
		batches = append(batches, batch...)
	}
	return batches
}

func (b *bench) copyHours(from, to int64) {
	b.part.LimitGaps(100_000)
	_, err := b.part.By(removal.None()).AppendCopied(oldBatches(b, from, to), math.MaxInt32, oldEpochs(to))
	require.NoError(b, err)
	b.part.SetHighWatermark(b.part.LogEndOffset())
}

func shortLag(c *config.Topic) { c.CleanupCompact, c.MaxCompactionLag = true, 90*time.Minute }

func TestTheCostOfACopyDoesNotDependOnItsHistory(t *testing.T) {
	b := newBench(t, shortLag)
	syncs := syncsOf(b.faulty(), func() {
		b.copyHours(0, 2000)
		require.NoError(t, b.part.Flush())
	})
	require.Len(t, b.part.Segments(), 1)
	require.LessOrEqual(t, len(syncs), 6)
	b.outlives(func() { require.Equal(t, oldEpochs(2000), b.part.EpochsBelow(math.MaxInt64)) })
}

func TestACopyOfHistoryIsOnTimeAsALeader(t *testing.T) {
	b := newBench(t, shortLag, func(c *config.Topic) { c.Retention = 1000 * time.Hour })
	b.copyHours(0, 1)
	b.copyHours(1, 100) // Its first record alone would fit into the active segment.
	b.copyHours(100, 200)
	require.Equal(t, []int64{0, 6, 996}, b.bases(), "the segments of the source")
	b.outlives(func() {
		segs := b.part.Segments()
		first, _, err := segs[2].LagTimes(segs[:2])
		require.NoError(t, err)
		require.Equal(t, atHour(100).UnixMilli(), first.UnixMilli(), "the lag counts from the record, not from the copy")
	})

	require.NoError(t, b.part.BecomeLeader(100))
	b.appendAt(atHour(200).UnixMilli())
	require.Equal(t, []int64{0, 6, 996, 1996}, b.bases(), "a new record does not join the history")
	for i, wantStart := range []int64{6, 996, 1996} {
		_, err := b.part.Retain(atHour(1000 + 100*int64(i)).Add(time.Duration(1-i) * time.Minute))
		require.NoError(t, err)
		require.Equal(t, wantStart, b.part.LogStartOffset())
	}
}

func TestAFollowerInSyncRollsByTime(t *testing.T) {
	b := newBench(t, shortLag)
	for hour := range int64(6) {
		b.copyHours(hour, hour+1)
	}
	require.Equal(t, []int64{0, 16, 36}, b.bases())
}

func TestPowerFailsWhileHistoryIsCopied(t *testing.T) {
	b := newBench(t, shortLag)
	disks := b.disksDuring(b.faulty(), 4, func() {
		b.copyHours(0, 10)
		b.copyHours(10, 20)
		require.NoError(t, b.part.Flush())
	})
	for _, disk := range disks {
		after := &bench{T: t, fs: disk, mem: disk, cfg: b.cfg}
		after.openFrom(0)
		require.Empty(t, after.part.Damage())
		after.copyHours((after.part.LogEndOffset()+4)/10, 20)
		require.Equal(t, oldEpochs(20), after.part.EpochsBelow(math.MaxInt64))
		require.Equal(t, b.values(0, LogEnd), after.values(0, LogEnd))
	}
}

func TestEpochsOfBatchesThatWereNotAppendedLeaveTheFile(t *testing.T) {
	b := newBench(t, shortLag)
	_, err := b.part.By(removal.None()).AppendCopied(oldBatches(t, 0, 10), 1, oldEpochs(10))
	require.NoError(t, err)
	text, err := vfs.ReadFile(b.mem.CrashClone(1, 0), b.part.log.path(epochFile))
	require.NoError(t, err)
	saved, err := epoch.Parse(text)
	require.NoError(t, err)
	require.Equal(t, oldEpochs(4), saved.Entries())
}
