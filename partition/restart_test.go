package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestAnEmptyPartitionTakesRecordsAfterARestart(t *testing.T) {
	b := newBench(t)
	b.restart()
	b.restart()
	b.produce("a")
	b.restart()
	require.Equal(t, []string{"0=a"}, b.values(0, LogEnd))
}

func TestARecoveryReadsTheLogOnce(t *testing.T) {
	b := newBench(t)
	retry := func() AppendResult {
		res, err := b.part.AppendAsLeader(batchOf(b, record.Options{Idempotent: true, ProducerID: 7}, "a"), 0, AppendOptions{ProduceVersion: 9})
		require.NoError(t, err)
		return res
	}
	retry()
	ff := faultfs.New(b.mem, 1)
	ff.Add(faultfs.Rule{Ops: faultfs.OpRead, Path: "*" + segment.LogSuffix, Nth: 2})
	b.fs = ff
	b.crash()
	require.Zero(t, retry().FirstOffset, "the producer is known")
}

// The snapshot at the start of the scan has forgotten the transaction, but its marker is not replicated yet.
func TestARecoveryReplaysFromBelowTheHighWatermark(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 120 })
	b.transactional(7, 0, 0, "undecided")
	b.end(7, 0, true)
	b.produce("scanned")
	require.NoError(t, b.part.Flush())
	require.Len(t, b.part.Segments(), 3)
	o := b.options(false)
	o.HighWatermark = 1
	p, err := Open(t.Context(), o)
	require.NoError(t, err)
	b.part = p
	require.Zero(t, p.LastStableOffset())
}
