package cleaner_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// filler makes the segments before it closed ones.
func (l *lab) filler(n int) {
	for i := range n {
		l.put(0, fmt.Sprintf("filler%d=%060d", i, i))
	}
}

func TestOfEveryKeyTheNewestStays(t *testing.T) {
	for codec := record.None; codec <= record.Zstd; codec++ {
		t.Run(codec.String(), func(t *testing.T) {
			l := newLab(t)
			l.codec = codec
			for i := range 30 {
				l.put(0, fmt.Sprintf("a=%d", i), fmt.Sprintf("b=%d", i), fmt.Sprintf("only%d=x", i))
			}
			l.filler(8)
			before := l.read(partition.LastStable)
			r := l.mustPass(everybody)
			require.Positive(t, r.Freed)
			after := l.read(partition.LastStable)
			require.Equal(t, before.newest, after.newest)
			require.Less(t, len(after.lines), 55)
			require.Equal(t, r.CleanUpTo, r.TxnFreeUpTo)
			require.NoError(t, l.log.Close())
			require.NoError(t, l.open(true))
			require.Equal(t, after, l.read(partition.LastStable))
		})
	}
}

func TestTransactionsLeaveNothingButWhatWasCommitted(t *testing.T) {
	l := newLab(t)
	l.put(1, "a=committed", "b=old")
	l.put(2, "a=aborted", "x=aborted")
	l.put(1, "b=new")
	l.end(2, false)
	l.end(1, true)
	l.filler(9)
	l.put(3, "a=open")
	l.filler(9)
	l.mustPass(coord.Limits{})
	got := l.read(partition.LastStable)
	require.Equal(t, []string{
		"0 a=committed",
		"2..3 remnant of 2", // the sequence of the producer
		"4 b=new",
		"5 marker of 2 commit=false empty=false",
		"6 marker of 1 commit=true empty=false",
	}, got.lines[:5], "the data needs no marker any more")
	l.now = l.now.Add(25 * time.Hour)
	l.mustPass(coord.Limits{TombstonesBelow: 100, MarkersBelow: 6})
	require.Equal(t, "6 marker of 1 commit=true empty=false", l.read(partition.LastStable).lines[3], "only the first one may go")
	l.mustPass(everybody)
	require.NotContains(t, fmt.Sprint(l.read(partition.LastStable).lines), "marker")
	require.Contains(t, fmt.Sprint(l.read(partition.LogEnd).lines), "a=open txn")
	l.log.ExpireProducers(time.Now().Add(25*time.Hour), 24*time.Hour) // markers carry the real time
	l.mustPass(everybody)
	require.NotContains(t, fmt.Sprint(l.read(partition.LastStable).lines), "remnant of 2")
}

func TestProgressForMarkersEndsAtTheFirstTransactionalBitThatStays(t *testing.T) {
	l := newLab(t)
	l.put(0, "a=1")
	l.put(1, "b=1")
	l.end(1, true)
	l.roll()
	s := l.settings()
	s.KeepTransactional = true
	res, err := cleaner.Run(t.Context(), l.log, l.assess(l.log), coord.Limits{}, l.now, s)
	require.NoError(t, err)
	require.Equal(t, coord.Progress{CleanUpTo: 3, TxnFreeUpTo: 1}, res.Progress)
}

func TestSurveyCountsOnlyTheCleanPart(t *testing.T) {
	l := newLab(t)
	l.putSegment("a", "b=1")
	l.mustPass(coord.Limits{})
	l.putSegment("c", "d")
	require.EqualValues(t, 1, l.survey().Tombstones)
}

// cleaner.C4
func TestASmallMapCleansStepByStep(t *testing.T) {
	for name, segment := range map[string]int32{"small segments": 600, "one segment holds them all": 1 << 20} {
		t.Run(name, func(t *testing.T) { cleanStepByStep(newLab(t, func(c *config.Topic) { c.SegmentBytes = segment })) })
	}
}

func cleanStepByStep(l *lab) {
	for i := range 60 {
		l.put(0, fmt.Sprintf("k%d=1", i%40), fmt.Sprintf("k%d=2", (i+7)%40))
	}
	l.cfg.SegmentBytes = 600
	l.filler(8)
	want := l.read(partition.LastStable).newest
	l.keys = 24 * 20
	passes, segs := 0, l.log.Segments()
	for ; l.clean < segs[len(segs)-1].Base(); passes++ {
		before := l.clean
		l.mustPass(everybody)
		require.Greater(l, l.clean, before)
		require.Equal(l, want, l.read(partition.LastStable).newest)
	}
	require.Greater(l, passes, 3)
	require.Less(l, len(l.read(partition.LastStable).lines), 60)
}

func TestMinCompactionLagKeepsYoungRecords(t *testing.T) {
	l := newLab(t, func(c *config.Topic) { c.MinCompactionLag = time.Hour })
	l.put(0, "a=1")
	l.filler(8)
	l.now = l.now.Add(2 * time.Hour)
	l.put(0, "a=2")
	l.filler(8)
	a, err := cleaner.Assess(l.log, 0, l.now)
	require.NoError(t, err)
	require.Equal(t, cleaner.TooYoung, a.End.Why)
	l.mustPass(everybody)
	require.Equal(t, "0 a=1", l.read(partition.LastStable).lines[0])
	l.now = l.now.Add(2 * time.Hour)
	l.mustPass(everybody)
	require.NotEqual(t, "0 a=1", l.read(partition.LastStable).lines[0])
}

func TestAssessmentNamesItsBound(t *testing.T) {
	l := newLab(t)
	l.put(0, "a=1")
	l.put(1, "b=open")
	l.filler(20)
	look := func() cleaner.Assessment {
		a, err := cleaner.Assess(l.log, l.clean, l.now)
		require.NoError(t, err)
		return a
	}
	require.Equal(t, cleaner.Uncleanable{Offset: 1, Why: cleaner.OpenTransaction}, look().End)
	l.end(1, true)
	require.Equal(t, cleaner.ActiveSegment, look().End.Why)
	require.True(t, func() bool { a := look(); return a.Due(&l.cfg) }())
	l.mustPass(everybody)
	require.False(t, func() bool { a := look(); return a.Due(&l.cfg) }())
}
