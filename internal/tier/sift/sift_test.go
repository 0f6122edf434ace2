package sift

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/rules"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

func TestTombstonesAndMarkersGoOnlyBelowTheLimits(t *testing.T) {
	l := newLab(t)
	l.write("a=1", "b=1", "c=1")
	l.put(1, "a", "d=1")
	l.put(2, "c=aborted")
	l.endTransaction(1, true)
	l.endTransaction(2, false)
	l.write("b") // offset 8
	l.afterSwap = l.check
	l.sift(l.options())
	assert.Equal(t, "c=1 a d=1 b", l.show())
	c := l.stored.Compaction
	assert.EqualValues(t, 9, c.CleanUpTo)
	assert.Equal(t, rules.Spans{{First: 3, Last: 3, Count: 1, Bytes: 8}, {First: 8, Last: 8, Count: 1, Bytes: 8}}, c.Tombstones)
	assert.Equal(t, rules.Spans{{First: 6, Last: 7, Count: 2, Bytes: 156}}, c.Markers)
	require.Len(t, l.stored.Objects, 2, "the first has no tombstone, so the removal will not rewrite it")
	assert.Equal(t, manifest.HasMarkers, l.stored.Objects[1].Flags, "no transactional bit is left")

	l.remove(8, 7)
	assert.Equal(t, "c=1 d=1 b", l.show())
	assert.Equal(t, rules.Spans{{First: 7, Last: 7, Count: 1, Bytes: 78}}, l.stored.Compaction.Markers)
	l.remove(9, 9)
	assert.Equal(t, "c=1 d=1", l.show())
	assert.Equal(t, rules.Compaction{CleanUpTo: 9, DataEnd: 9, Sifts: c.Sifts}, l.stored.Compaction)
}

func TestARemovalReadsOnlyTheObjectsThatItChanges(t *testing.T) {
	l := newLab(t)
	for i := range 20 {
		l.write(fmt.Sprintf("k%d=1", i), []string{"x=1", "gone", "later"}[max(0, i-17)]+fmt.Sprint(i))
	}
	o := l.options()
	o.ObjectBytes = 100
	l.sift(o)
	before := l.stored.Objects[18]
	result := l.remove(38, 0)
	assert.Equal(t, 2*before.DataBytes+result.BytesWritten, result.BytesRead, "to measure, to rewrite and to verify")
	assert.True(t, strings.HasSuffix(l.show(), "k18=1 k19=1 later19"), l.show())
	assert.Len(t, l.stored.Compaction.Tombstones, 1)
}

func TestALargeObjectWithoutDeadRecordsStays(t *testing.T) {
	l := newLab(t)
	l.write("a=" + strings.Repeat("x", 10_000))
	large := l.stored.Objects[0]
	l.write("b=1")
	l.write("c=1")
	l.sift(l.options())
	require.Len(t, l.stored.Objects, 2, "the small ones are merged")
	assert.Equal(t, large, l.stored.Objects[0])
}

func TestTheDeadestObjectsAreRewrittenFirst(t *testing.T) {
	l := newLab(t)
	l.write("a=1", "b=1", "c=1", "d=1")
	l.write("e=1", "f=1", "g=1", "h=1")
	l.write("a=2", "e=2", "f=2", "g=2")
	o := l.options()
	o.ObjectBytes = 250
	l.sift(o)
	require.Len(t, l.stored.Doomed, 2)
	assert.Equal(t, []int64{4, 0}, []int64{l.stored.Doomed[0].Base, l.stored.Doomed[1].Base})
}

// An object that is uploaded again from the disk may have values that the sift has just removed.
func TestCleanUpToStaysIfASiftedObjectWasReplaced(t *testing.T) {
	l := newLab(t)
	l.write("a=1", "b=1")
	l.write("a")
	o := l.options()
	o.ObjectBytes = 1
	l.afterSwap = func() {
		l.afterSwap = nil
		require.NoError(t, l.Swap(t.Context(), func(m *manifest.Manifest) error {
			again := m.Objects[0]
			again.Sequence += 100
			return m.Replace([]manifest.ID{m.Objects[0].ID}, []manifest.Object{again}, 0)
		}))
	}
	_, err := Run(t.Context(), l, l.Current(), o)
	require.ErrorIs(t, err, manifest.ErrStale)
	assert.Zero(t, l.stored.Compaction.CleanUpTo)
}

func TestASiftGoesOnWhenRetentionRemovesItsOldestObject(t *testing.T) {
	l := newLab(t)
	l.write("a=1", "b=1")
	l.write("c=1", "d=1")
	l.write("a=2", "c=2")
	l.beforeSwap = func() {
		require.NoError(t, l.Swap(t.Context(), func(m *manifest.Manifest) error {
			m.StartAt(2, 0)
			return nil
		}))
	}
	l.sift(l.options())
	assert.Equal(t, "d=1 a=2 c=2", l.show())
	assert.EqualValues(t, 6, l.stored.Compaction.CleanUpTo)
	assert.Empty(t, l.pending)
}

func TestDamageStopsASiftAndIsReported(t *testing.T) {
	l := newLab(t)
	l.write("a=1", "b=1")
	l.write("a")
	before := l.Current()
	require.True(t, l.store.Damage(before.Objects[0].Key(l.ID()), 70))
	_, err := Run(t.Context(), l, before, l.options())
	require.ErrorIs(t, err, object.ErrDamaged)
	assert.Equal(t, []manifest.ID{before.Objects[0].ID}, l.damaged)
	assert.Same(t, before, l.Current())
}

// writeRandomly uploads a few objects. Transactions cross their borders.
func (l *lab) writeRandomly(r *rand.Rand) {
	for range 5 + r.IntN(20) {
		l.codec = []record.Codec{record.None, record.None, record.Snappy}[r.IntN(3)]
		producer := r.Int64N(3)
		if _, open := l.open[producer]; open && r.IntN(2) == 0 {
			l.endTransaction(producer, r.IntN(2) == 0)
			continue
		}
		records := make([]string, 1+r.IntN(4))
		for i := range records {
			records[i] = fmt.Sprintf("k%d", r.IntN(30))
			if r.IntN(4) > 0 {
				records[i] += fmt.Sprint("=", l.end, i)
			}
		}
		l.put(producer, records...)
	}
	for producer := range int64(3) {
		if _, open := l.open[producer]; open {
			l.endTransaction(producer, r.IntN(2) == 0)
		}
	}
	for keep := r.IntN(4); len(l.log) > keep; {
		l.upload(1 + r.IntN(8))
	}
}

// checkClean verifies what Compaction says about the tier.
func (l *lab) checkClean(limits coord.Limits) {
	c := l.stored.Compaction
	seen, tombstones, markers := map[string]bool{}, int64(0), int64(0)
	for _, w := range l.committed() {
		if w.offset >= c.CleanUpTo || w.offset < l.stored.LogStart {
			continue
		}
		require.False(l, seen[w.key], "%s is there twice", w.key)
		if seen[w.key] = true; w.value == nil {
			require.GreaterOrEqual(l, w.offset, limits.TombstonesBelow)
			tombstones++
		}
	}
	l.each(func(b record.Batch, _ *object.Footer) {
		if b.BaseOffset() >= c.CleanUpTo || b.BaseOffset() < l.stored.LogStart || b.Count() == 0 {
			return
		}
		require.Equal(l, b.IsControl(), b.IsTransactional())
		if b.IsControl() {
			require.GreaterOrEqual(l, b.BaseOffset(), limits.MarkersBelow)
			markers++
		}
	})
	if l.stored.LogStart == 0 {
		counted, _ := c.Tombstones.Total()
		require.Equal(l, tombstones, counted)
		counted, _ = c.Markers.Total()
		require.GreaterOrEqual(l, counted, markers)
	}
}

// Sifts with small maps and objects are broken off at random requests. The tier must be right after every swap.
func TestRandomSifts(t *testing.T) {
	for seed := range uint64(30) {
		l, r := newLab(t), rand.New(rand.NewPCG(seed, 1))
		var limits coord.Limits
		for range 8 {
			l.afterSwap = nil
			l.writeRandomly(r)
			if r.IntN(12) == 0 {
				require.NoError(t, l.Swap(t.Context(), func(m *manifest.Manifest) error {
					m.StartAt(r.Int64N(m.End), 0)
					return nil
				}))
			}
			l.afterSwap = l.check
			clean := l.stored.Compaction.CleanUpTo
			limits.MarkersBelow += r.Int64N(clean - limits.MarkersBelow + 1)
			limits.TombstonesBelow += r.Int64N(clean - limits.TombstonesBelow + 1)
			o := l.options()
			o.Limits, o.ObjectBytes, o.MapBytes = limits, 200+r.Int64N(1500), 300+r.Int64N(500)
			o.UpTo = []int64{0, r.Int64N(l.stored.End + 1), l.stored.End, l.stored.End}[r.IntN(4)]
			left := r.IntN(80)
			l.store.SetHook(func(memstore.Request) (f memstore.Fault) {
				if left--; left == -1 {
					f.Err = objectstore.ErrUnavailable
				}
				return f
			})
			_, err := Run(t.Context(), l, l.Current(), o)
			l.store.SetHook(nil)
			require.Empty(t, l.pending, "seed %d: every name is used or abandoned", seed)
			if err != nil {
				require.ErrorIs(t, err, objectstore.ErrUnavailable, "seed %d", seed)
				o.UpTo = l.stored.End
				l.sift(o)
			}
			l.checkClean(limits)
		}
	}
}

func TestAssess(t *testing.T) {
	l, now := newLab(t), time.UnixMilli(1e12)
	m := &manifest.Manifest{End: 40, Compaction: rules.Compaction{CleanUpTo: 10}}
	for i := range int64(4) { // one an hour, the last one now
		m.Objects = append(m.Objects, manifest.Object{
			ID: manifest.ID{Base: 10 * i}, End: 10*i + 10, DataBytes: 100, MaxTime: now.Add(time.Duration(i-3) * time.Hour).UnixMilli(),
		})
	}
	a := Assess(m, &l.config, now)
	assert.Equal(t, cleaner.Assessment{From: 10, End: cleaner.Uncleanable{Offset: 40, Why: cleaner.NotUploaded}, CleanBytes: 100, DirtyBytes: 300}, a)

	l.config.MinCompactionLag, l.config.MaxCompactionLag = 90*time.Minute, 3*time.Hour+time.Minute
	a = Assess(m, &l.config, now)
	assert.Equal(t, cleaner.Uncleanable{Offset: 20, Why: cleaner.TooYoung}, a.End)
	assert.False(t, a.Due(&l.config))
	assert.Equal(t, now.Add(time.Minute), a.RecheckAt)
	a = Assess(m, &l.config, a.RecheckAt)
	assert.True(t, a.Due(&l.config))
	assert.Zero(t, a.OverdueSince, "only the time of the clean object has passed")
	assert.Equal(t, now.Add(61*time.Minute), Assess(m, &l.config, now.Add(2*time.Hour)).OverdueSince)
}

// keyDistributions draw from n keys.
var keyDistributions = []struct {
	name string
	new  func(r *rand.Rand, n uint64) func() uint64
}{
	{"random", func(r *rand.Rand, n uint64) func() uint64 { return func() uint64 { return r.Uint64N(n) } }},
	{"zipf", func(r *rand.Rand, n uint64) func() uint64 { return rand.NewZipf(r, 1.01, 1, n).Uint64 }},
}

// amplification uploads objects, sifts at the default dirty ratio of 0.5, and removes the tombstones of each sift in a
// pass of their own. One record in twenty is a tombstone. It returns the bytes that the sifts have put for each byte
// uploaded, with footers and manifests.
func amplification(t testing.TB, key func() uint64, objects, batches int) (ratio float64, uploaded int64) {
	l, value := newLab(t), "="+strings.Repeat("v", 200)
	var put int64
	for range objects {
		records := make([]string, 20)
		for range batches {
			for i := range records {
				records[i] = fmt.Sprint(key(), value[:min(i, 1)*len(value)])
			}
			l.put(0, records...)
		}
		l.history = nil
		uploaded += l.upload(math.MaxInt)
		before := l.store.Counts().BytesPut
		if a := Assess(l.Current(), &l.config, time.Now()); a.Due(&l.config) {
			o := l.options()
			o.ObjectBytes = 4 * l.stored.Objects[len(l.stored.Objects)-1].DataBytes
			l.sift(o)
			l.remove(l.stored.End, 0)
		}
		put += l.store.Counts().BytesPut - before
	}
	return float64(put) / float64(uploaded), uploaded
}

func TestAtMostTwoBytesAreWrittenForEachByteUploaded(t *testing.T) {
	long.Test(t)
	for _, keys := range keyDistributions {
		ratio, _ := amplification(t, keys.new(rand.New(rand.NewPCG(1, 2)), 5000), 60, 40)
		t.Logf("figure rewritten-per-uploaded-%s = %g", keys.name, ratio)
		assert.LessOrEqual(t, ratio, 2.0, keys.name)
		assert.Positive(t, ratio)
	}
}

func BenchmarkSift(b *testing.B) {
	for _, keys := range keyDistributions {
		b.Run(keys.name, func(b *testing.B) {
			for b.Loop() {
				ratio, uploaded := amplification(b, keys.new(rand.New(rand.NewPCG(1, 2)), 50_000), 60, 400)
				b.SetBytes(uploaded)
				b.ReportMetric(ratio, "written/uploaded")
				require.LessOrEqual(b, ratio, 2.0)
			}
		})
	}
}

// aiokafka and kafka-python fail on a control batch without a record.
func TestALastMarkerLeavesAnOrdinaryEmptyBatch(t *testing.T) {
	for _, emptiedBefore := range []bool{false, true} {
		l := newLab(t)
		l.put(1, "a=1")
		if l.endTransaction(1, true); emptiedBefore {
			l.log[1] = record.AppendRemnant(nil, l.log[1], false)
		}
		l.upload(math.MaxInt)
		l.sift(l.options())
		l.remove(2, 2)
		l.check()
		var last record.Batch
		l.each(func(b record.Batch, _ *object.Footer) { last = append(last[:0], b...) })
		assert.Equal(t, []int64{1, 0, 0, -1}, []int64{last.BaseOffset(), int64(last.Count()), int64(last.Attributes()), last.ProducerID()})
	}
}

func TestFutureTimestampsPostponeNoSift(t *testing.T) {
	cfg, now := &newLab(t).config, time.Now()
	cfg.MinCompactionLag, cfg.MaxCompactionLag = time.Minute, time.Minute
	m := &manifest.Manifest{End: 2}
	m.Compaction.CleanUpTo = 1
	for i := range int64(2) {
		m.Objects = append(m.Objects, manifest.Object{ID: manifest.ID{Base: i}, End: i + 1, DataBytes: 1, MaxTime: now.Add(time.Hour).UnixMilli(), Written: now.UnixMilli()})
	}
	assert.Equal(t, cleaner.TooYoung, Assess(m, cfg, now).End.Why)
	assert.True(t, Assess(m, cfg, now.Add(time.Minute)).Overdue)
}

func TestSiftsDoNotPostponeRetention(t *testing.T) {
	cfg := &newLab(t).config
	cfg.Retention = 10 * time.Second
	for _, timed := range []bool{true, false} {
		var sources []source
		for i := range int64(6) {
			o := &manifest.Object{ID: manifest.ID{Base: i}, End: i + 1, MaxTime: -1, Written: 500 * i}
			if timed {
				o.MaxTime = o.Written
			}
			sources = append(sources, source{Object: o, remains: 1, changed: true})
		}
		for expires, want := range map[bool]int{true: 3, false: 1} {
			cfg.CleanupDelete = expires
			assert.Len(t, groups(sources, 100, cfg), want)
		}
	}
}

func TestASiftUploadsNothingThatWasDeletedSinceItRead(t *testing.T) {
	l := newLab(t)
	l.write("a=1", "b=1", "a=2")
	o, reads := l.options(), 0
	o.Throttle = func(ctx context.Context, _ int) error {
		if reads++; reads != 3 { // It maps, measures, and rewrites.
			return nil
		}
		return l.Swap(ctx, func(m *manifest.Manifest) error { m.StartAt(3, 0); return nil })
	}
	assert.Zero(t, l.sift(o).BytesWritten)
	assert.Empty(t, l.pending)
}
