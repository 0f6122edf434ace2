package sift

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/storage/keysummary"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// ballast is a value that makes its object worth a summary.
var ballast = "=" + strings.Repeat("x", manifest.MinSummarizedBytes)

func (l *lab) summaries() []string {
	return slices.DeleteFunc(l.store.Keys(manifest.Prefix(l.ID())), func(key string) bool {
		_, is := manifest.ParseSummaryName(path.Base(key))
		return !is
	})
}

// spoilSummary deletes, damages or shortens the summary of a live object, or puts another one in its place.
func (l *lab) spoilSummary(r *rand.Rand) {
	id, all := l.stored.Objects[r.IntN(len(l.stored.Objects))].ID, l.summaries()
	key := id.SummaryKey(l.ID())
	content := slices.Clone(l.store.Content(key))
	switch fault := r.IntN(4); {
	case fault == 0 || len(content) == 0:
		require.NoError(l, l.store.Delete(l.Context(), []string{key}))
		return
	case fault == 1:
		content[r.IntN(1+r.IntN(len(content)))] ^= 1 // The keys come first.
	case fault == 2:
		content = content[:r.IntN(len(content))]
	default:
		content = l.store.Content(all[r.IntN(len(all))])
	}
	require.NoError(l, bucket.PutSummary(l.Context(), l.store, l.ID(), id, content))
}

// writeSparsely uploads objects that have few keys in common. Transactions cross their borders.
func (l *lab) writeSparsely(r *rand.Rand) {
	for range 1 + r.IntN(2) {
		l.put(0, fmt.Sprint("ballast", r.IntN(100), ballast))
		for range r.IntN(4) {
			l.put(r.Int64N(3), fmt.Sprint("k", r.IntN(60), []string{"", "=1"}[r.IntN(2)]), fmt.Sprint("k", r.IntN(60), "=2"))
		}
	}
	for producer := range int64(3) {
		if _, open := l.open[producer]; open {
			l.endTransaction(producer, r.IntN(3) > 0)
		}
	}
	for len(l.log) > 0 {
		l.upload(2 + r.IntN(6))
	}
}

// outline lists the records and markers that can be read, and what the manifest says of them.
func (l *lab) outline() (lines []string) {
	decoder := record.NewDecoder(math.MaxInt32)
	l.each(func(b record.Batch, _ *object.Footer) {
		for r, err := range b.Records(decoder) {
			require.NoError(l, err)
			if r.Offset >= l.stored.LogStart {
				lines = append(lines, fmt.Sprintf("%d %q %d %v", r.Offset, r.Key, len(r.Value), b.IsTransactional()))
			}
		}
	})
	return append(lines, fmt.Sprint("clean up to ", l.stored.Compaction.CleanUpTo))
}

// sift.F7
func TestSkippingLeavesTheSameRecordsAsReadingEverything(t *testing.T) {
	long.Test(t)
	var read [2]int64
	for seed := range uint64(25) {
		var outlines [2][][]string
		for side, skipping := range []bool{false, true} {
			l, r, faults := newLab(t), rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
			var limits coord.Limits
			for range 14 {
				l.writeSparsely(r)
				if start := r.Int64N(l.stored.End); r.IntN(30) == 0 {
					require.NoError(t, l.Swap(t.Context(), func(m *manifest.Manifest) error { m.StartAt(start, 0); return nil }))
				}
				clean := l.stored.Compaction.CleanUpTo
				limits.MarkersBelow += r.Int64N((clean-limits.MarkersBelow)/2 + 1)
				limits.TombstonesBelow += r.Int64N((clean-limits.TombstonesBelow)/2 + 1)
				o := l.options()
				o.Limits, o.ObjectBytes, o.MapBytes = limits, 70_000+r.Int64N(80_000), 300+r.Int64N(500)
				o.UpTo = []int64{0, r.Int64N(l.stored.End + 1), l.stored.End, l.stored.End, l.stored.End}[r.IntN(5)]
				l.spoilSummary(faults)
				if !skipping {
					require.NoError(t, l.store.Delete(t.Context(), l.summaries()))
				}
				l.store.SetHook(func(req memstore.Request) (f memstore.Fault) {
					if _, is := manifest.ParseSummaryName(path.Base(req.Key)); is && faults.IntN(30) == 0 {
						f.Err = objectstore.ErrUnavailable
					}
					return f
				})
				read[side] += l.sift(o).BytesRead
				l.store.SetHook(nil)
				l.checkClean(limits)
				outlines[side] = append(outlines[side], l.outline())
			}
			l.check()
			require.Empty(t, l.damaged, "a bad summary says nothing about its object")
		}
		require.Equal(t, outlines[0], outlines[1], "seed %d", seed)
	}
	assert.Less(t, read[1], read[0])
}

func TestDeletingOneKeyCostsOneObject(t *testing.T) {
	long.Test(t)
	l, value := newLab(t), "="+strings.Repeat("v", 985)
	for key := range 100_000 / 20 {
		records := make([]string, 20)
		for i := range records {
			records[i] = fmt.Sprint(20*key+i, value)
		}
		if l.put(0, records...); len(l.log) == 200 {
			l.upload(math.MaxInt)
			l.history = nil
		}
	}
	l.sift(l.options())
	require.Len(t, l.summaries(), 25)
	l.write("50000", "next=1")

	before, o := l.store.Counts(), l.options()
	l.sift(o)
	o.Limits.TombstonesBelow = l.stored.End
	l.sift(o)
	read, written := l.store.Counts().BytesGot-before.BytesGot, l.store.Counts().BytesPut-before.BytesPut
	t.Logf("%.1f MB read and %.1f MB written of %.0f MB", float64(read)/1e6, float64(written)/1e6, float64(l.stored.DataBytes())/1e6)
	assert.Less(t, read, int64(15e6), "one object to measure, to rewrite and to verify")
	assert.Less(t, written, int64(5e6))
	records := int64(0)
	for _, o := range l.stored.Objects {
		records += o.Records
	}
	assert.EqualValues(t, 100_000, records, "the value and its tombstone are gone")
}

func TestAMissingSummaryIsRebuiltWithoutRewritingItsObject(t *testing.T) {
	l := newLab(t)
	l.write("a"+ballast, "b=1")
	l.sift(l.options())
	first := l.stored.Objects[0]
	require.NoError(t, l.store.Delete(t.Context(), l.summaries()))
	for _, skipped := range []bool{false, true} {
		l.write("c=1")
		assert.Equal(t, skipped, l.sift(l.options()).BytesRead < first.DataBytes)
	}
	require.Equal(t, first, l.stored.Objects[0])
	summary, err := bucket.OpenSummary(t.Context(), l.store, l.ID(), &first)
	require.NoError(t, err)
	for key, want := range map[string][]keysummary.Block{"b": {{From: 0, To: 2}}, "c": nil} {
		var got []keysummary.Block
		require.NoError(t, summary.Search(keysummary.NewQuery([]byte(key)), func(b keysummary.Block) bool { got = append(got, b); return true }))
		assert.Equal(t, want, got, key)
	}
}

func TestTheManifestKnowsTheLastRecordBeforeAnAbortedTail(t *testing.T) {
	l := newLab(t)
	l.write("a"+ballast, "b", "c", "d")
	l.sift(l.options())
	l.put(1, "e=aborted")
	l.endTransaction(1, false)
	l.upload(math.MaxInt)
	assert.Less(t, l.sift(l.options()).BytesRead, int64(len(ballast)))
	stored, err := bucket.Load(t.Context(), l.store, l.ID(), nil)
	require.NoError(t, err)
	c := stored.Compaction
	assert.EqualValues(t, 4, c.DataEnd)
	require.Len(t, c.Tombstones, 2, "the last tombstone does not hold the others back")
	assert.Equal(t, []int64{2, 3}, []int64{c.Tombstones[0].Last, c.Tombstones[1].First})
}
