package coord

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestGroupIsComparedWithARelease(t *testing.T) {
	gone := Removed{Below: 50, ReleasedMs: 900, ExposedMs: 500}
	for name, c := range map[string]struct {
		offset       int64
		before, want Reading
	}{
		"it has read nothing":   {0, Reading{}, Reading{}},
		"it has kept up":        {50, Reading{}, Reading{}},
		"it is behind":          {10, Reading{}, Reading{CheckedMs: 900, MissedMs: 900, MissedFrom: 10}},
		"it was compared":       {10, Reading{CheckedMs: 900}, Reading{CheckedMs: 900}},
		"it never saw a value":  {10, Reading{BeganMs: 500}, Reading{BeganMs: 500, CheckedMs: 900}},
		"late, but still first": {60, Reading{CheckedMs: 1, LateMs: 899, LateFrom: 10}, Reading{CheckedMs: 1}},
		"perhaps too late": {60, Reading{LateMs: 900, LateFrom: 10},
			Reading{LateMs: 900, LateFrom: 10, CheckedMs: 900, MissedMs: 900, MissedFrom: 10, Doubtful: true}},
		"a second miss": {10, Reading{MissedMs: 1, MissedFrom: 5}, Reading{CheckedMs: 900, MissedMs: 900, MissedFrom: 5}},
		"a sure miss after a doubtful one": {10, Reading{MissedMs: 1, MissedFrom: 5, Doubtful: true},
			Reading{CheckedMs: 900, MissedMs: 900, MissedFrom: 10}},
		"a doubtful miss after a sure one": {10, Reading{Floor: 50, MissedMs: 1, MissedFrom: 5},
			Reading{Floor: 50, CheckedMs: 900, MissedMs: 1, MissedFrom: 5}},
		"two doubtful misses": {10, Reading{Floor: 50, MissedMs: 1, MissedFrom: 5, Doubtful: true},
			Reading{Floor: 50, CheckedMs: 900, MissedMs: 900, MissedFrom: 5, Doubtful: true}},
	} {
		require.Equal(t, c.want, GroupRules{}.Judge(c.before, c.offset, gone), name)
	}
	gone.PreviousMs = 800
	require.Zero(t, GroupRules{}.Judge(Reading{}, 50, gone), "an overlooked release matters only after a late commit")
}

func TestRewindIsHarmlessOnceTheTombstonesAreAppliedAndTheValuesGone(t *testing.T) {
	misses := func(r Reading) bool {
		return GroupRules{}.Judge(r, 10, Removed{Below: 50, ReleasedMs: 900, ExposedMs: 500}).MissedMs != 0
	}
	require.False(t, misses(Reading{RewoundMs: 500, RewoundFrom: 50}))
	require.True(t, misses(Reading{RewoundMs: 499, RewoundFrom: 50}))
	require.True(t, misses(Reading{RewoundMs: 500, RewoundFrom: 49}))
	require.True(t, misses(Reading{RewoundMs: 500, RewoundFrom: 50, LateMs: 900, LateFrom: 20}))
}

func TestWhatACommitStoresAboutAGroup(t *testing.T) {
	move := func(from, to int64) Commit {
		return Commit{From: from, To: to, NowMs: 700, CompactedBelow: 15}
	}
	late := Commit{From: 20, To: 40, NowMs: 700, Late: true}
	for name, c := range map[string]struct {
		commit       Commit
		before, want Reading
	}{
		"the first commit":      {move(-1, 10), Reading{}, Reading{BeganMs: 700, Floor: 15}},
		"back to the start":     {move(10, 0), Reading{MissedMs: 1}, Reading{}},
		"the same offset":       {move(10, 10), Reading{MissedMs: 1}, Reading{MissedMs: 1}},
		"on after a miss":       {move(10, 20), Reading{MissedMs: 1}, Reading{MissedMs: 1, Resumed: true}},
		"on after a doubt":      {move(10, 20), Reading{MissedMs: 1, Doubtful: true}, Reading{MissedMs: 1, Doubtful: true}},
		"a rewind":              {move(30, 10), Reading{}, Reading{Floor: 15, RewoundMs: 700, RewoundFrom: 30}},
		"a second rewind":       {move(30, 20), Reading{RewoundMs: 1, RewoundFrom: 40}, Reading{RewoundMs: 1, RewoundFrom: 40}},
		"back where it was":     {move(10, 30), Reading{Floor: 15, RewoundMs: 1, RewoundFrom: 30}, Reading{}},
		"a rewind after a miss": {move(30, 20), Reading{MissedMs: 1}, Reading{MissedMs: 1, Doubtful: true, RewoundMs: 700, RewoundFrom: 30}},
		"a rewind after resuming": {move(30, 20), Reading{MissedMs: 1, Resumed: true},
			Reading{MissedMs: 1, Resumed: true, RewoundMs: 700, RewoundFrom: 30}},
		"late again":             {late, Reading{LateMs: 1, LateFrom: 10}, Reading{LateMs: 700, LateFrom: 10}},
		"late at a lower offset": {late, Reading{LateMs: 1, LateFrom: 30}, Reading{LateMs: 700, LateFrom: 20}},
	} {
		require.Equal(t, c.want, GroupRules{}.Committed(c.before, c.commit, Removed{}), name)
	}
	gone := Removed{Below: 50, ReleasedMs: 600, ExposedMs: 500}
	require.Equal(t, Reading{BeganMs: 700, CheckedMs: 600}, GroupRules{}.Committed(Reading{}, move(-1, 20), gone))
	require.Zero(t, GroupRules{}.Committed(Reading{BeganMs: 499}, move(50, 60), gone), "it has long kept up")
}

func TestNegativeOffsetsStandForNone(t *testing.T) {
	require.Equal(t, NoHold, GroupRules{}.HoldsFrom(-1))
	require.Zero(t, GroupRules{}.HoldsFrom(0))
	require.EqualValues(t, 50, GroupRules{}.Released(50, -1))
	require.EqualValues(t, 20, GroupRules{}.Released(50, 20))
}

func TestControllerAdmitsOnlyACurrentRelease(t *testing.T) {
	var g GroupRules
	current := Release{Below: 50, LeaderEpoch: 5}
	require.NoError(t, g.Admit(Release{Below: 60, LeaderEpoch: 5}, current, 5))
	require.NoError(t, g.Admit(Release{Below: 40, LeaderEpoch: 6}, current, 6), "a new leader may have a shorter log")
	require.ErrorIs(t, g.Admit(Release{Below: 60, LeaderEpoch: 5}, current, 6), kerr.FencedLeaderEpoch)
	require.ErrorIs(t, g.Admit(Release{Below: 40, LeaderEpoch: 5}, current, 5), kerr.InvalidUpdateVersion)
	require.ErrorIs(t, g.Admit(Release{Below: 60, LeaderEpoch: 5, Basis: 1}, current, 5), kerr.InvalidUpdateVersion)
}

func TestHoldIsBlockedByACompleteAndCurrentAnswer(t *testing.T) {
	for _, c := range []struct {
		position          int64
		outdated, blocked bool
	}{{position: 50}, {position: 20, blocked: true}, {position: 20, outdated: true}} {
		var h Hold
		q := h.Ask(60, 50, 2)
		q.Answer(c.position)
		_, ok := h.Conclude(q)
		require.False(t, ok)
		if c.outdated {
			h.Outdate()
		}
		q.Answer(NoHold)
		below, ok := h.Conclude(q)
		require.True(t, ok)
		require.Equal(t, c.position, below)
		require.Equal(t, c.blocked, h.Blocked())
	}
}
