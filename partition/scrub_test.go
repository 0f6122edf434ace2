package partition

import (
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// A check that races with a truncation, a roll or a swap sees bytes and bounds that do not belong together. That is no damage.
func TestChangesOfAHealthyLogAreNeverTakenForDamage(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.IndexIntervalBytes = 500, 100 })
	p := b.part
	var stop atomic.Bool
	var checkers sync.WaitGroup
	defer checkers.Wait()
	defer stop.Store(true)
	var cursor ScrubCursor
	for _, check := range []func() error{
		func() error {
			res, err := p.Scrub(&cursor, 400)
			if res.Done {
				cursor = ScrubCursor{}
			}
			return err
		},
		func() error { _, err := p.Check(p.LogEndOffset()-20, p.LogEndOffset()); return err },
		func() error {
			res, err := p.Read(ReadRequest{Offset: p.LogEndOffset() - 9, MaxBytes: 300, UpTo: LastStable, WithAborted: true})
			res.Release()
			return err
		},
	} {
		checkers.Go(func() {
			for !stop.Load() {
				if err := check(); err != nil && !assert.ErrorIs(t, err, kerr.OffsetOutOfRange) {
					return
				}
				runtime.Gosched()
			}
		})
	}
	r := rand.New(rand.NewPCG(1, 2))
	for epoch := range int32(200) {
		require.NoError(t, p.BecomeLeader(epoch))
		for range r.IntN(12) {
			b.produce([]string{"a", "bb", "ccc"}[r.IntN(3):]...)
			runtime.Gosched()
		}
		switch segs := p.Segments(); r.IntN(6) {
		case 0:
			require.NoError(t, p.Flush())
		case 1:
			require.NoError(t, p.SetLogStartOffset(p.LogEndOffset()-30))
		case 2:
			if len(segs) > 2 {
				s := copyOf(b, segs[:2], func(record.Batch) bool { return r.IntN(2) == 0 })
				require.NoError(t, p.Replace(p.Generation(), segs[:2], []*segment.Segment{s}))
			}
		default:
			require.NoError(t, p.Truncate(max(p.LogStartOffset(), p.LogEndOffset()-r.Int64N(15))))
		}
		require.Empty(t, p.Damage(), "epoch %d", epoch)
	}
}

func TestAScrubStepIsBounded(t *testing.T) {
	b := history(t)
	var cursor ScrubCursor
	var total int64
	for done := false; !done; {
		res, err := b.part.Scrub(&cursor, 200)
		require.NoError(t, err)
		require.Less(t, res.Bytes, int64(300), "one batch more at most")
		total, done = total+res.Bytes, res.Done
	}
	require.Equal(t, b.part.Size(), total)
	require.Equal(t, b.part.LogEndOffset(), cursor.Offset)
}

func TestAppendsGoOnDuringARepair(t *testing.T) {
	source := history(t)
	s := source.part.log.Active()
	disk := source.mem.KillClone()
	b := &bench{T: t, fs: disk, mem: disk, cfg: source.cfg}
	batches := batchesOf(t, s)
	harmsToRecords["record"](b, s, batches[slices.IndexFunc(batches, func(f segment.Found) bool { return f.Header.IsControl() })])
	b.open(false)
	var appended int32
	for range 2 { // a second attempt must not be confused by the first
		err := b.part.Repair(t.Context(), b.part.Damage()[0], RepairOptions{Source: func(_ context.Context, from, to int64) ([]byte, int64, error) {
			for range 20 {
				b.transactional(9, 0, appended, "meanwhile")
				appended++
			}
			if appended == 20 {
				return nil, 0, errPower
			}
			return source.part.ReadVerified(from, to, 1<<20)
		}})
		require.Equal(t, appended == 20, err != nil, "%v", err)
	}
	b.end(9, 0, false)
	b.outlives(func() {
		require.Equal(t, scrubbed{}, b.scrub())
		require.Equal(t, b.part.LogEndOffset(), b.part.LastStableOffset())
		_, aborted, err := b.firstBatch(ReadRequest{Offset: source.part.LogEndOffset(), UpTo: LastStable, WithAborted: true})
		require.NoError(t, err)
		require.True(t, aborted)
	})
}
