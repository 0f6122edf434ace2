package cleaner_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// TestRandomLogs tries more seeds, but is no quick test.
func TestAFewRandomLogs(t *testing.T) {
	for seed := range uint64(3) {
		randomHistory(t, rand.New(rand.NewPCG(seed, 3)))
	}
}

// snapshotLog answers the first call of Segments with an earlier list, as if the log had changed right after that call.
type snapshotLog struct {
	cleaner.Log
	earlier []*segment.Segment
}

func (l *snapshotLog) Segments() []*segment.Segment {
	segs := l.earlier
	l.earlier = nil
	if segs == nil {
		return l.Log.Segments()
	}
	return segs
}

// threeSegments has one value of the same key in each segment. They are too large to be merged.
func threeSegments(t *testing.T) *lab {
	l := newLab(t)
	for range 3 {
		l.putSegment("a=" + strings.Repeat("v", 400))
	}
	return l
}

func (l *lab) dropBelow(start int64) {
	require.NoError(l, l.log.SetLogStartOffset(start))
	_, err := l.log.Retain(l.now)
	require.NoError(l, err)
}

// passAfter runs a pass whose first read or write calls disturb, and fails with its error.
func (l *lab) passAfter(disturb func() error) (cleaner.Result, error) {
	s := l.settings()
	disturbed := false
	s.Throttle = func(context.Context, int) error {
		if disturbed {
			return nil
		}
		disturbed = true
		return disturb()
	}
	return cleaner.Run(l.Context(), l.log, l.assess(l.log), everybody, l.now, s)
}

func TestFlippedBitInAKeySummarySparesNoDeletedValue(t *testing.T) {
	for at := 0; ; at += 3 {
		l := newLab(t)
		l.putSegment("a=" + strings.Repeat("v", 500))
		l.mustPass(everybody)
		_, path := l.log.Segments()[0].KeySummary()
		content := []byte(l.summaries()[path])
		require.NotEmpty(t, content)
		if at >= len(content) {
			return
		}
		content[at] ^= 1
		require.NoError(t, vfs.WriteFileAtomic(l.mem, path, content))
		l.putSegment("a")
		l.mustPass(everybody)
		require.Equal(t, []string{"1 a deleted"}, l.records(), "byte %d", at)
	}
}

func TestPassThatFailsWhileMappingChangesAndClaimsNothing(t *testing.T) {
	l := threeSegments(t)
	failure := errors.New("the read has failed")
	res, err := l.passAfter(func() error { return failure })
	require.Equal(t, failure, err)
	require.Zero(t, res.Progress)
	require.Len(t, l.records(), 3)
}

func TestRetentionDoesNotFailAPass(t *testing.T) { // cleaner.C10
	l := threeSegments(t)
	before := l.log.Segments()
	res, err := l.passAfter(func() error {
		l.dropBelow(2)
		return nil
	})
	require.NoError(t, err)
	require.EqualValues(t, 3, res.CleanUpTo)
	require.Equal(t, l.log.Size(), l.assess(&snapshotLog{l.log, before}).DirtyBytes)
}

func TestTruncationFailsAPassThatItConcerns(t *testing.T) {
	l := threeSegments(t)
	_, err := l.passAfter(func() error { return l.log.TruncateFullyAndStartAt(10) })
	require.ErrorIs(t, err, seglog.ErrChanged)

	l = newLab(t)
	l.putSegment("a=1")
	l.put(0, "b=1")
	l.put(0, "c=1")
	_, err = l.passAfter(func() error { return l.log.Truncate(2) })
	require.NoError(t, err)
}

func TestSearchFailsIfTheLogChangesUnderIt(t *testing.T) {
	for _, change := range []func(*lab){
		func(l *lab) { l.dropBelow(1) },
		func(l *lab) { require.NoError(t, l.log.Truncate(2)) },
	} {
		l := threeSegments(t)
		_, err := cleaner.TombstoneRuns(t.Context(), l.log, 0, 1, func(context.Context, int) error {
			change(l)
			return nil
		})
		require.ErrorIs(t, err, seglog.ErrChanged)
	}
}

func TestExpiredTombstoneOutlastsASurveyAndAWrongClock(t *testing.T) {
	for _, survey := range []bool{false, true} {
		l := newLab(t)
		l.putSegment("a", "b=1")
		l.mustPass(everybody)
		l.now = l.now.Add(48 * time.Hour)
		s := l.settings()
		s.ReadOnly = survey
		s.NoHorizons = !survey
		res, err := cleaner.Run(t.Context(), l.log, l.assess(l.log), everybody, l.now, s)
		require.NoError(t, err)
		require.EqualValues(t, 1, res.Tombstones)
		require.Equal(t, survey, res.CleanUpTo == 0, "only a survey has no progress")
	}
}

// A segment is retired before it leaves the list, and something else may take its place.
func TestPassClaimsNothingForARetiredSegmentWhoseOffsetsStay(t *testing.T) {
	for retired := range 2 {
		l := newLab(t)
		for _, offset := range []int64{1000, 2000} {
			l.copied(offset, "a", "1")
			l.roll()
		}
		a := l.assess(l.log)
		s := l.log.Segments()[retired]
		s.Retire()
		require.NoError(t, l.mem.Remove(s.LogPath()))
		res, err := cleaner.Run(t.Context(), l.log, a, everybody, l.now, l.settings())
		require.Error(t, err)
		require.Zero(t, res.CleanUpTo)
	}
}
