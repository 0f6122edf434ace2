package partition

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/protocol/record"
)

func batchesAtOffsets(t *testing.T, offsets ...int64) (answer []byte) {
	for _, offset := range offsets {
		answer = append(answer, batchOf(t, record.Options{BaseOffset: offset}, "v")...)
	}
	return answer
}

func TestAnAnswerWithGapsTakesOneWrite(t *testing.T) {
	b := newBench(t)
	var answer []byte
	for i := range int64(10_000) {
		answer = append(answer, batchesAtOffsets(t, 3*i)...)
	}
	writes := 0
	b.faulty().SetSerialHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpWrite && strings.HasSuffix(c.Path, ".log") {
			writes++
		}
		return nil
	})
	b.part.LimitGaps(30_000)
	_, err := b.part.AppendAsFollower(answer, 0)
	require.NoError(t, err)
	require.Equal(t, 1, writes)
	b.crash()
	require.Empty(t, b.part.Damage())
	require.Equal(t, answer, b.whole())
}

func TestEachGapInsideAnAnswerIsChecked(t *testing.T) {
	const far = math.MaxInt32
	for name, tc := range map[string]struct {
		offsets    []int64
		limit, end int64
	}{
		"above the limit":          {[]int64{0, 2, 4, 20, 21}, 10, 5},
		"contradicted by the next": {[]int64{0, 2, 9, 6, 7}, 10, 3},
		"wider than a segment":     {[]int64{0, 2, far, far + 1, far + 3, 3 * far, 3*far + 2}, 4 * far, 3*far + 3},
	} {
		b := newBench(t)
		b.part.LimitGaps(tc.limit)
		_, err := b.part.AppendAsFollower(batchesAtOffsets(t, tc.offsets...), 0)
		require.Equal(t, tc.end <= tc.offsets[len(tc.offsets)-1], err != nil, name)
		b.outlives(func() {
			require.Equal(t, tc.end, b.part.LogEndOffset(), name)
			require.Empty(t, b.scrub().damage, name)
		})
	}
}

func TestACopyLeavesOutExpiredProducers(t *testing.T) {
	now := time.Now()
	old := now.Add(-2 * time.Hour)
	var answer []byte
	for offset, w := range []struct {
		id   int64
		at   time.Time
		open bool
	}{{1, old, false}, {2, old, true}, {3, old, false}, {3, now, false}, {4, old, false}, {4, old, false}} {
		builder := record.NewBuilder(record.Options{BaseOffset: int64(offset), Idempotent: true, ProducerID: w.id, Transactional: w.open})
		builder.Add(w.at.UnixMilli(), nil, nil)
		batch, err := builder.Finish()
		require.NoError(t, err)
		answer = append(answer, batch...)
	}
	for committed, want := range map[int64][]int64{0: {1, 2, 3, 4}, 5: {2, 3, 4}, 6: {2, 3}} {
		b := newBench(t)
		b.part.ExpireProducers(now, time.Hour)
		_, err := b.part.AppendAsFollower(answer, 0)
		require.NoError(t, err)
		b.part.ExpireCopiedProducers(answer, committed)
		var ids []int64
		for p := range b.part.producers.all() {
			ids = append(ids, p.ProducerID)
		}
		require.Equal(t, want, ids, "the source has committed %d offsets", committed)
	}
}
