package partition

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/protocol/record"
)

// appendAt appends one record with the given timestamp in ms.
func (b *bench) appendAt(ms int64) {
	b.Helper()
	builder := record.NewBuilder(record.Options{})
	builder.Add(ms, []byte("k"), []byte("v"))
	batch, err := builder.Finish()
	require.NoError(b, err)
	_, err = b.part.AppendAsLeader(batch, 0, AppendOptions{ProduceVersion: 9, OnlyReplica: true})
	require.NoError(b, err)
}

func TestAppendRollsForMaxCompactionLag(t *testing.T) {
	for compacted, wantBase := range map[bool]int64{true: 2, false: 0} {
		b := newBench(t, func(c *config.Topic) { c.CleanupCompact, c.MaxCompactionLag = compacted, 2*time.Second })
		for _, ms := range []int64{1000, 3000, 3001} {
			b.appendAt(ms)
		}
		require.Equal(t, wantBase, b.part.log.Active().Base())
	}
}

func TestJitterStaysBelowTheSegmentAge(t *testing.T) {
	for name, shorten := range map[string]func(*config.Topic){
		"segment.ms":            func(c *config.Topic) { c.SegmentAge = time.Minute },
		"max.compaction.lag.ms": func(c *config.Topic) { c.CleanupCompact, c.MaxCompactionLag = true, time.Minute },
	} {
		b := newBench(t, func(c *config.Topic) { c.SegmentJitter = 100 * time.Hour })
		cfg := b.cfg
		shorten(&cfg)
		b.part.SetConfig(&cfg) // after the first segment's jitter was drawn
		for i := range int64(20) {
			b.appendAt(i / 10 * 60_001)
		}
		require.Len(t, b.part.Segments(), 2, name)
	}
}

func TestRollCostDoesNotGrowWithTheLog(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentAge = time.Millisecond })
	// The minimum leaves out the rolls at which a slice or a map doubles.
	cheapestOf := func(rolls int) uint64 {
		least := ^uint64(0)
		var before, after runtime.MemStats
		for range rolls {
			runtime.ReadMemStats(&before)
			b.appendAt(b.part.LogEndOffset() * 1000)
			runtime.ReadMemStats(&after)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return least
	}
	cheapestOf(5)
	early := cheapestOf(20)
	cheapestOf(400)
	require.Less(t, cheapestOf(20), early+1000, "bytes allocated by one roll")
	require.Len(t, b.part.snapshots.offsets, len(b.part.Segments())-1)
	b.part.Abandon()
}

func TestSnapshotsOfCleanStopsArePruned(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentAge = time.Second })
	b.appendAt(0)
	for range 5 {
		b.appendAt(5000)
		b.restart()
	}
	require.Equal(t, []int64{1, 5, 6}, b.part.snapshots.offsets, "the segment base and the newest two")
}
