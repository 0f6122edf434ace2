package partition

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

const plentyOfRoom = 1 << 30

// oneSegment returns a log of 100 batches of about 1 KB in its active segment, which retention.ms does not touch.
func oneSegment(t *testing.T, retentionBytes int64) *bench {
	b := newBench(t, func(c *config.Topic) { c.Retention, c.RetentionBytes = -1, retentionBytes })
	for i := range 100 {
		b.produce(fmt.Sprint(i, strings.Repeat("x", 1000)))
	}
	return b
}

func (b *bench) cutFirstSegment(room int64) int64 {
	b.Helper()
	freed, err := b.part.CutFirstSegment(time.Now(), room)
	require.NoError(b, err)
	return freed
}

func TestACutKeepsWhatRetentionBytesAsksFor(t *testing.T) {
	b := oneSegment(t, 10_000)
	all, size := b.values(0, LogEnd), b.part.Size()
	require.Zero(t, b.cutFirstSegment(9_000), "the rest does not fit")
	require.Zero(t, b.part.LogStartOffset())
	require.Equal(t, size, b.cutFirstSegment(20_000)+b.part.Size())
	require.Zero(t, b.cutFirstSegment(plentyOfRoom))
	b.outlives(func() {
		require.EqualValues(t, 90, b.part.LogStartOffset())
		require.GreaterOrEqual(t, b.part.Size(), int64(10_000))
		require.Equal(t, all[90:], b.values(90, LogEnd))
	})
}

func TestACutTakesNothingThatMustStay(t *testing.T) {
	require.Zero(t, oneSegment(t, -1).cutFirstSegment(plentyOfRoom), "no limit")
	require.Zero(t, oneSegment(t, 95_000).cutFirstSegment(plentyOfRoom), "too little gain")

	b := oneSegment(t, 0)
	b.cfg.CleanupDelete = false
	require.Zero(t, b.cutFirstSegment(plentyOfRoom), "only compacted")

	b = oneSegment(t, 0)
	b.part.SetHighWatermark(50)
	require.Positive(t, b.cutFirstSegment(plentyOfRoom))
	require.EqualValues(t, 50, b.part.LogStartOffset(), "not committed")

	b = oneSegment(t, 0)
	b.transactional(7, 0, 0, "open")
	b.produce("behind it")
	require.Positive(t, b.cutFirstSegment(plentyOfRoom))
	require.Equal(t, []string{"100=open", "101=behind it"}, b.values(100, LogEnd))
}

func TestACutKeepsTransactionsAbortedAndProducersKnown(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.Retention, c.SegmentAge = -1, math.MaxInt64 })
	b.transactional(7, 0, 0, strings.Repeat("x", 30_000))
	b.transactional(8, 0, 0, "committed")
	b.end(8, 0, true)
	b.transactional(7, 0, 1, "aborted")
	b.end(7, 0, false)
	require.NoError(t, b.part.SetLogStartOffset(3))
	require.Positive(t, b.cutFirstSegment(plentyOfRoom))
	b.outlives(func() {
		require.EqualValues(t, 3, b.part.FirstSegmentBase())
		require.EqualValues(t, 5, b.part.LastStableOffset())
		require.Len(t, b.part.DescribeProducers(), 2)
		res, err := b.part.Read(ReadRequest{Offset: 3, MaxBytes: 1000, UpTo: LastStable, WithAborted: true})
		require.NoError(t, err)
		defer res.Release()
		require.Len(t, res.Aborted, 1)
		require.EqualValues(t, 7, res.Aborted[0].ProducerID)
	})
}

func TestAPowerFailureDuringACutLosesNothingThatStays(t *testing.T) {
	b := oneSegment(t, 10_000)
	all, faults := b.values(0, LogEnd), b.faulty()
	before := b.options(false)
	var disks []*memfs.FS
	faults.SetHook(func(faultfs.Call) error {
		for _, percent := range []int{0, 50, 100} {
			disks = append(disks, b.mem.CrashClone(uint64(len(disks)), percent))
		}
		return nil
	})
	require.Positive(t, b.cutFirstSegment(plentyOfRoom))
	faults.SetHook(nil)
	for i, disk := range disks {
		before.FS = disk
		p, err := Open(t.Context(), before)
		require.NoError(t, err, i)
		after, start := &bench{T: t, part: p}, p.LogStartOffset()
		require.Contains(t, []int64{0, 90}, start, i)
		require.Equal(t, all[start:], after.values(start, LogEnd), i)
		require.NoError(t, p.Close())
	}
}
