package scale

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/loopdisk"
)

func TestSyncedWritesWhenManyLogsAreDue(t *testing.T) {
	if errNoDevices != nil {
		t.Skip("inconclusive: no flushes were counted:", errNoDevices)
	}
	t.Run("roll", func(t *testing.T) { writeThroughRolls(t, "segment.ms=10000") })
	t.Run("lag", func(t *testing.T) {
		require.Positive(t, writeThroughRolls(t, "cleanup.policy=compact", "max.compaction.lag.ms=10000"))
	})
}

// writeThroughRolls sends requests that each write to 300 synced partitions. They must wait only for the journal, and for the shared
// syncs of their rolls. The device also counts the flushes that the cleaner causes meanwhile, so its count is only reported.
func writeThroughRolls(t *testing.T, settings ...string) (passes float64) {
	const partitions = 300
	disk, err := loopdisk.New(filepath.Join(t.TempDir(), "disk"), "defaults")
	require.NoError(t, err)
	t.Cleanup(func() { disk.Unmount() })
	flushes := func() int64 {
		counts, err := loopdisk.Count(disk.Dir)
		require.NoError(t, err)
		return counts.Flushes
	}
	c := start(t, kafka.Options{Dir: filepath.Join(disk.Dir, "nodes")})
	c.create("t", partitions, append(settings, "flush.messages=1")...)
	w := c.writer("t", partitions)
	write := func() {
		w.write(1, func(_ int, b *record.Builder) { b.Add(time.Now().UnixMilli(), []byte("key"), []byte("value")) })
	}
	unshared := func() float64 {
		const bypasses = "kbroker_journal_bypasses_total"
		return c.metric(c.nodes[0], bypasses) - c.metric(c.nodes[0], bypasses+`{cause="roll",shared="true"}`)
	}
	write() // The logs join the journal.
	joined, most := unshared(), int64(0)
	for began := time.Now(); time.Since(began) < 28*time.Second; time.Sleep(100 * time.Millisecond) {
		before := flushes()
		write()
		most = max(most, flushes()-before)
	}
	passes = c.metric(c.nodes[0], "kbroker_compaction_passes_total")
	own := unshared() - joined
	t.Logf("writes waited for %.0f further syncs of logs; the device flushed at most %d times during one; %.0f passes", own, most, passes)
	require.Less(t, own, partitions/5.0, "only the first and the last round of a burst can be too small to share")
	return passes
}
