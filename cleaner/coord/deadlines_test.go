package coord

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// orNone returns a time, or -1 if there is none.
func orNone(ms int64, ok bool) int {
	if !ok {
		return -1
	}
	return int(ms)
}

// Horizons need not ascend with the offsets, because delete.retention.ms can be lowered.
func TestSearchesInRunsWithUnorderedHorizons(t *testing.T) {
	runs := []Run{{End: 10, DueMs: 100}, {End: 20, DueMs: 300}, {End: 30, DueMs: 200}, {End: 40, DueMs: 400}}
	require.Equal(t, runs[1:], Above(runs, 10))
	require.Empty(t, Above(runs, 40))
	require.Equal(t, 200, orNone(FirstDue(runs, 10)))
	require.Equal(t, -1, orNone(FirstDue(runs, 40)))
	require.Equal(t, 200, orNone(NextDue(runs, 100)))
	require.Equal(t, -1, orNone(NextDue(runs, 400)))
	require.Equal(t, runs[1:3], Between(runs, 10, 21))
	require.Equal(t, runs[1:2], Between(runs, 10, 20))
	require.Empty(t, Between(runs, 15, 15))
	for _, c := range []struct {
		limit, end, cutFrom int64
		cut                 bool
	}{{15, 10, 10, false}, {20, 10, 20, false}, {25, 10, 20, true}, {40, 30, 40, false}} {
		end, cutFrom, cut := DueEnd(runs, 0, c.limit, 200)
		require.Equal(t, []any{c.end, c.cutFrom, c.cut}, []any{end, cutFrom, cut}, "limit %d", c.limit)
	}
}

func TestEarliestNoteOfARiseDecides(t *testing.T) {
	f := ReaderFacts{Seen: Rises{{20, 20, 500}}, Stored: Rises{{10, 10, 100}, {20, 20, 200}, {30, 30, 600}}, RetentionMs: 10}
	require.Equal(t, 220, orNone(f.NextExpiry(120)))
	require.Equal(t, 620, orNone(f.NextExpiry(220)))
	require.Equal(t, -1, orNone(f.NextExpiry(620)))
	require.Equal(t, -1, orNone(f.TombstoneExpiry(30)))

	runs := []Run{{End: 10, DueMs: 1}, {End: 20, DueMs: 1}}
	require.Equal(t, []Run{{End: 10, DueMs: 120}, {End: 20, DueMs: 1}}, f.Postpone(runs, 0, 10))
	require.Equal(t, []Run{{End: 10, DueMs: 120}, {End: 20, DueMs: 220}}, f.Postpone(runs, 0, 30))

	require.False(t, isDue(f.ToStore()))
	f.Stored = f.Stored[:1]
	list, due := f.ToStore()
	require.True(t, due)
	require.Equal(t, Rises{{10, 10, 100}, {20, 20, 500}}, list)
}

func TestFullListOfRisesDropsTheOneWithTheClosestNeighbors(t *testing.T) {
	list := Rises{{1, 1, 100}, {2, 2, 200}, {3, 3, 210}, {4, 4, 220}}
	require.Equal(t, Rises{{1, 1, 100}, {2, 2, 200}, {4, 4, 220}, {5, 5, 400}}, list.with(Rise{5, 5, 400}, dayMs, 4))
}

func TestCorrectedClockReplacesARiseInTheFuture(t *testing.T) {
	m := New(Progress{10, 10}, Limits{10, 10}, 10)
	m.NoteTime(900*dayMs, dayMs)
	m.NoteTime(100, dayMs)
	require.Equal(t, Rises{{10, 10, 100}}, m.Rises())
}

func TestWhichOfTwoWaitsIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		change            func(*Facts)
		tombstone, marker Wait
	}{
		"readers, and a replica for markers": {func(f *Facts) { f.Replicas.MarkersBelow = 10 }, ForReaders, ForReplicas},
		"a tier has its own delay":           {func(f *Facts) { f.Tier = &TierFacts{11, 11} }, Nothing, Nothing},
		"a group, after the readers": {func(f *Facts) {
			f.Readers.Seen = Rises{{11, 11, 1}}
			f.Released = 10
		}, ForRelease, Nothing},
		"the last record, and a replica": {func(f *Facts) {
			f.DataEnd = 11
			f.Replicas = Limits{}
		}, ForReplicas, ForReplicas},
		"the last record, and a replica for markers": {func(f *Facts) {
			f.Readers = nil
			f.DataEnd = 11
			f.Replicas.MarkersBelow = 10
		}, ForNextRecord, ForReplicas},
	} {
		f := Facts{Replicas: Limits{11, 11}, Readers: &ReaderFacts{}, Released: 11, End: 12, DataEnd: 12, NowMs: 500, ClockTrusted: true}
		c.change(&f)
		d := Decide(f)
		require.Equal(t, c.tombstone, d.WaitsFor(Candidate{Offset: 10}), name)
		require.Equal(t, c.marker, d.WaitsFor(Candidate{Offset: 10, Marker: true}), name)
	}
	literal := Decision{Copies: Limits{11, 11}, LastData: 11}
	require.Equal(t, ForRelease, literal.WaitsFor(Candidate{Offset: 10}), "only Decide knows of readers")
	require.Equal(t, ForNextRecord, literal.WaitsFor(Candidate{Offset: 10, Marker: true}), "a marker needs no permit")
}
