package coord

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

var groupSeeds = flag.Uint64("group-seeds", 20_000, "how many histories of groups are explored")

const (
	staleCopy      = "a held group ends with another state than the topic's"
	silentMiss     = "a group ends with another state than the topic's, and no miss is recorded"
	falseAlarm     = "a group that began after the last release is reported"
	unreleased     = "a tombstone is gone that the metadata do not show as released"
	removalIsStuck = "a tombstone stays although all groups have read it"
)

// lastRecords returns the newest record of each key, by offset.
func (w *groupWorld) lastRecords() map[int64]groupRecord {
	last, seen := map[int64]groupRecord{}, [2]bool{}
	for at := len(w.log) - 1; at >= 0; at-- {
		if r := w.log[at]; !seen[r.key] {
			last[int64(at)], seen[r.key] = r, true
		}
	}
	return last
}

// play runs one history, lets the groups read to the end, and returns the faults.
func (w *groupWorld) play() map[string]bool {
	w.run(w.rng.IntN(200))
	faults := map[string]bool{}
	note := func(fault string, found bool) {
		if found {
			faults[fault] = true
		}
	}
	var values [2]int64
	for at, r := range w.lastRecords() {
		values[r.key] = r.value
		note(unreleased, r.gone != [2]bool{} && at >= w.released(w.newest()))
	}
	if w.rng.IntN(2) == 0 {
		w.settle()
	}
	for j := range w.groups {
		w.now++
		w.finish(j, true)
		w.move(j, int64(len(w.log)))
		w.finish(j, true)
		c, img := w.groups[j].committed, w.newest()
		missed := w.rules.Judge(c.reading, c.offset, img.Removed).MissedMs != 0
		note(staleCopy, c.values != values && !w.groups[j].unprotected)
		note(silentMiss, c.values != values && !missed)
		note(falseAlarm, missed && c.began > img.ReleasedMs)
	}
	w.settle()
	for _, r := range w.lastRecords() {
		note(removalIsStuck, r.value == 0 && r.gone != [2]bool{true, true})
	}
	return faults
}

func TestGroupsEndWithTheTopicsStateOrAreReported(t *testing.T) {
	for seed := range *groupSeeds {
		require.Empty(t, newGroupWorld(seed, "").play(), "seed %d", seed)
	}
}

func TestEveryRuleForGroupsIsNeeded(t *testing.T) {
	long.Search(t)
	const searched = 1000
	mutants := buildMutants(t)
	for _, c := range []struct {
		name  string
		fault string
		// from is where the search begins, to save time on the faults that are rare.
		from uint64
	}{
		{"G1", staleCopy, 0}, {"G2", staleCopy, 0}, {"G3", staleCopy, 36_400},
		{"G4", staleCopy, 141_100}, {"G5", staleCopy, 0}, {"G6", staleCopy, 7900},
		{"G7", unreleased, 35_600}, {"G8", staleCopy, 2800}, {"G9", removalIsStuck, 0},
		{"G10", silentMiss, 0}, {"G11", falseAlarm, 0}, {"G12", silentMiss, 43_600},
	} {
		mutants.run(t, c.name, func(t *testing.T) {
			for seed := c.from; seed < c.from+searched; seed++ {
				require.Empty(t, newGroupWorld(seed, "").play(), "seed %d", seed)
			}
		}, func(t *testing.T) {
			seed := c.from
			for ; !newGroupWorld(seed, c.name).play()[c.fault]; seed++ {
				require.Less(t, seed, uint64(1_000_000), "no fault without %s", c.name)
			}
			require.Less(t, seed, c.from+searched, "let the search begin at this seed")
			t.Logf("without %s, seed %d: %s", c.name, seed, c.fault)
		})
	}
}

func TestPatternsOfGroups(t *testing.T) {
	patterns := []string{"cache", "search-*"}
	for group, want := range map[string]bool{"cache": true, "cache2": false, "search-": true, "search-eu": true, "Search-eu": false, "": false} {
		require.Equal(t, want, Matches(patterns, group), group)
		require.True(t, Matches([]string{"*"}, group))
		require.False(t, Matches(nil, group))
	}
}

// A pass every minute for a month must not make the oldest tombstones look young, or leave the newest out.
func TestThinnedRunsAreNeverEarlyAndHardlyLate(t *testing.T) {
	const passes, minuteMs, maxRuns = 43_200, 60_000, 256
	var runs []Run
	for i := range int64(passes) {
		if runs = append(runs, Run{End: i + 1, DueMs: i * minuteMs}); len(runs) > maxRuns {
			runs = Thin(runs, maxRuns/2)
		}
	}
	for i := range int64(passes) {
		late := Above(runs, i)[0].DueMs - i*minuteMs
		require.True(t, late >= 0 && late <= 4*passes*minuteMs/maxRuns, "the tombstone at %d is %d ms late", i, late)
	}
}

// G12
func TestLateCommitIsNotHiddenByALaterRelease(t *testing.T) {
	var rules GroupRules
	r := rules.Committed(Reading{}, Commit{From: 5, To: 30, NowMs: 200, Late: true}, Removed{Below: 2, ReleasedMs: 50})
	require.Zero(t, rules.Judge(r, 30, Removed{Below: 20, ReleasedMs: 300, ExposedMs: 90, PreviousMs: 50}).MissedMs)
	r = rules.Judge(r, 30, Removed{Below: 20, ReleasedMs: 300, ExposedMs: 90, PreviousMs: 100})
	require.Equal(t, []any{int64(5), true}, []any{r.MissedFrom, r.Doubtful})
}
