package cleaner

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/partition/segment"
)

func TestBacklogLeavesOutWhatIsBelowTheOffsetOrHasNoHorizon(t *testing.T) {
	var h Retained
	for offset, horizon := range []int64{100, missingHorizon, 200, 200, 300} {
		h.marker(int64(offset), 10, horizon)
	}
	require.Equal(t, Backlog{Markers: 2, Bytes: 20, End: 4, SinceMs: 200, NextMs: 300}, h.Backlog(coord.Limits{MarkersBelow: 1}, 200))
}

func TestSpansAreJoinedIfTheirHorizonsAreEqualOrTheListIsFull(t *testing.T) {
	var list spans
	for _, horizons := range [][2]int64{{10, 10}, {10, 10}, {10, 20}, {20, 20}} {
		list.add(span{earliest: horizons[0], latest: horizons[1]})
	}
	require.Len(t, list, 3)

	list = nil
	for i := range int64(maxSpans) {
		list.add(span{count: 1, earliest: 10 * i, latest: 10 * i})
		if i == 5 {
			list.add(span{count: 1, earliest: 51, latest: 51})
		}
	}
	require.Len(t, list, maxSpans)
	require.Equal(t, span{count: 2, earliest: 50, latest: 51}, list[5])
}

func TestMissingHorizonIsFoundAlthoughOneListIsFull(t *testing.T) {
	var marker, falling, rising, alternating Retained
	marker.marker(0, 1, missingHorizon)
	for i := range int64(maxHorizons) {
		falling.tombstone(i, 1, 100-i)
	}
	falling.tombstone(maxHorizons, 1, missingHorizon)
	for i := range int64(maxRuns) {
		rising.tombstone(i, 1, 100+i)
	}
	require.Len(t, rising.Runs(), maxRuns, "a list is exact until it is full")
	rising.tombstone(maxRuns, 1, missingHorizon)
	require.Less(t, len(rising.Runs()), maxRuns, "the full list was thinned")
	for i := range int64(maxRuns + 1) { // Thinning merges all these runs, and keeps the later horizon.
		alternating.tombstone(i, 1, []int64{100, missingHorizon}[i%2])
	}
	for _, h := range []Retained{marker, falling, rising, alternating} {
		require.True(t, h.LacksHorizons())
	}
}

func TestRemovalIsBlockedFromTheDeleteHorizonOn(t *testing.T) {
	var h Retained
	_, ok := h.FirstTombstone()
	require.False(t, ok)
	h.tombstone(5, 1, 100)
	first, _ := h.FirstTombstone()
	require.EqualValues(t, 5, first)

	now := time.UnixMilli(200)
	since, ok := h.BlockedSince(coord.Limits{TombstonesBelow: 5}, now)
	require.True(t, ok)
	require.Equal(t, time.UnixMilli(100), since)
	_, ok = h.BlockedSince(coord.Limits{TombstonesBelow: 6}, now)
	require.False(t, ok)
	h.marker(6, 1, missingHorizon)
	_, ok = h.BlockedSince(coord.Limits{TombstonesBelow: 6}, now)
	require.False(t, ok, "the marker has no horizon yet")
}

// fixedLog is enough of a Log for what only reads its segments.
type fixedLog struct {
	Log
	segs []*segment.Segment
}

func (l fixedLog) Segments() []*segment.Segment { return l.segs }
func (l fixedLog) Generation() uint64           { return 0 }

func TestSearchesReadOnlyTheirRange(t *testing.T) {
	p := mappedPass(t,
		batchList{withHorizon(100, plainAt(0, "a", "b=1")), plainAt(2, "c=1"), withHorizon(100, markerAt(3))},
		batchList{plainAt(50, "d=1"), withHorizon(200, plainAt(51, "e", "f", "g")),
			plainAt(54, append([]string{"h"}, slices.Repeat([]string{"i=1"}, 5000)...)...)})
	l := fixedLog{segs: p.segs}
	read := 0
	throttle := func(ctx context.Context, _ int) error {
		read++
		return ctx.Err()
	}
	for _, c := range []struct {
		from, to int64
		runs     []coord.Run
		batches  int
	}{
		{-1, 3, []coord.Run{{End: 1, DueMs: 100}}, 2},
		{1, 53, []coord.Run{{End: 53, DueMs: 200}}, 5},
		{2, 3, nil, 1},
		{3, 4, nil, 1},
		{4, 51, nil, 1},
		{54, 55, nil, 1},
	} {
		read = 0
		require.Equal(t, c.runs, must(TombstoneRuns(t.Context(), l, c.from, c.to, throttle)), "from %d", c.from)
		require.Equal(t, c.batches, read, "from %d", c.from)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, errorOf(TombstoneRuns(ended, l, 0, 100, throttle)), context.Canceled)
}
