package sim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

// The environment selects the seeds:
//
//	SIM_SEED=7                          that seed, with its whole trace
//	SIM_SEEDS=10000 [SIM_FROM=500]      that many seeds
//	SIM_SCENARIO=groups                 only seeds of that scenario or drill; "drills" selects all drills, "tiers" all with a tier,
//	                                    "synced" all with synced topics, "points" all with frequent durable points, and
//	                                    "rebuilds" all with frequent new incarnations
//	SIM_KEEP_GOING=1                    list all seeds that fail
const (
	oneSeed     = "SIM_SEED"
	manySeeds   = "SIM_SEEDS"
	fromSeed    = "SIM_FROM"
	oneScenario = "SIM_SCENARIO"
	keepGoing   = "SIM_KEEP_GOING"

	defaultSeeds = 80
	allDrills    = "drills"
	allTiers     = "tiers"
	allSynced    = "synced"
	allPoints    = "points"
	allRebuilds  = "rebuilds"
)

func number(name string) (uint64, bool) {
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	return n, err == nil
}

// seeds yields count seeds of a scenario, or of all if it is "", beginning at from.
func seeds(t *testing.T, name string, from, count uint64) iter.Seq[uint64] {
	selected := func(s scenario) bool {
		return name == "" || name == allTiers || name == allSynced || name == allPoints || name == allRebuilds ||
			s.name == name || name == allDrills && s.share == 0
	}
	if name == allTiers || slices.ContainsFunc(tierScenarios(), func(s scenario) bool { return s.name == name }) {
		from = max(from, firstTierSeed)
	} else if name == allSynced || slices.ContainsFunc(syncedScenarios(), func(s scenario) bool { return s.name == name }) {
		from = max(from, firstSyncedSeed)
	} else if name == allPoints || slices.ContainsFunc(pointScenarios(), func(s scenario) bool { return s.name == name }) {
		from = max(from, firstPointSeed)
	} else if name == allRebuilds || slices.ContainsFunc(rebuildScenarios(), func(s scenario) bool { return s.name == name }) {
		from = max(from, firstRebuildSeed)
	} else if !slices.ContainsFunc(scenarios(), selected) {
		require.True(t, slices.ContainsFunc(drills(), selected), "there is no scenario %q", name)
		from = max(from, firstDrillSeed)
	} else if name != "" && from >= firstDrillSeed {
		from = 0
	}
	return func(yield func(uint64) bool) {
		for seed, left := from, count; left > 0; seed++ {
			if selected(scenarioOf(seed)) {
				if left--; !yield(seed) {
					return
				}
			}
		}
	}
}

// runSeed runs one seed in a bubble of its own.
func runSeed(t *testing.T, seed uint64, traced bool) (w *world) {
	cryptotest.SetGlobalRandom(t, seed)
	synctest.Test(t, func(*testing.T) {
		defer func() {
			if w == nil {
				fmt.Printf("panic in seed %d\n", seed)
			}
		}()
		w = simulate(seed, traced)
	})
	return w
}

func TestSeeds(t *testing.T) {
	long.Search(t)
	if seed, ok := number(oneSeed); ok {
		w := runSeed(t, seed, true)
		t.Log("\n" + strings.Join(w.trace.lines, "\n"))
		require.Empty(t, w.violation)
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // a run keeps little memory
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))    // and does one thing at a time
	from, _ := number(fromSeed)
	count, _ := number(manySeeds)
	count, begin := cmp.Or(count, defaultSeeds), time.Now()
	var faults faultCounts
	for seed := range seeds(t, os.Getenv(oneScenario), from, count) {
		w := runSeed(t, seed, false)
		faults.add(w.faultCounts)
		if w.violation != "" {
			t.Errorf("seed %d: %s", seed, w.violation)
			if os.Getenv(keepGoing) == "" {
				if w.trace == nil {
					w = runSeed(t, seed, true)
				}
				t.Fatalf("\n%s\nmake sim SEED=%d shows everything", w.trace.short(), seed)
			}
		}
	}
	t.Logf("%d seeds, %s each", count, time.Since(begin)/time.Duration(count))
	encoded, err := json.Marshal(faults)
	require.NoError(t, err)
	fmt.Printf("%s%s\n", faultCountsLabel, encoded)
}

// faultCountsLabel begins the line in which TestSeeds hands its counts to TestManySeeds.
const faultCountsLabel = "counts of faults: "

// TestDrills runs one seed of each drill, which must pass and be repeatable. The test of the deliberate faults runs more.
func TestDrills(t *testing.T) {
	for seed := range seeds(t, allDrills, 0, uint64(len(drills()))) {
		if scenarioOf(seed).wholeNodes != nil {
			continue
		}
		first, second := runSeed(t, seed, true), runSeed(t, seed, true)
		require.Empty(t, first.violation, "%s fails; make sim SEED=%d shows everything", first.scenario.name, seed)
		require.Equal(t, first.trace.lines, second.trace.lines, "seed %d runs in two ways", seed)
	}
}

// TestTiers runs one seed of each scenario and drill with a tier.
func TestTiers(t *testing.T) { runFirstSeeds(t, allTiers, len(tierScenarios())) }

// TestSyncedTopics does the same for those with synced topics.
func TestSyncedTopics(t *testing.T) { runFirstSeeds(t, allSynced, len(syncedScenarios())) }

// TestDurablePoints does the same for those with frequent durable points.
func TestDurablePoints(t *testing.T) {
	require.Positive(t, runFirstSeeds(t, allPoints, len(pointScenarios())), "no recovery has used a point")
}

// TestRebuilds does the same for those with frequent new incarnations.
func TestRebuilds(t *testing.T) { runFirstSeeds(t, allRebuilds, len(rebuildScenarios())) }

func runFirstSeeds(t *testing.T, name string, count int) (pointsUsed int) {
	for seed := range seeds(t, name, 0, uint64(count)) {
		w := runSeed(t, seed, false)
		require.Empty(t, w.violation, "%s fails; make sim SEED=%d shows everything", w.scenario.name, seed)
		pointsUsed += w.pointsUsed
	}
	return pointsUsed
}

// TestWholeNodeDrills runs one seed of each. The order of their goroutines is the runtime's, so two runs need not be alike.
func TestWholeNodeDrills(t *testing.T) {
	long.Test(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // timers of several threads can crash the race detector under synctest
	for seed := range seeds(t, allDrills, 0, uint64(len(drills()))) {
		if s := scenarioOf(seed); s.wholeNodes != nil {
			w := runSeed(t, seed, true)
			require.Empty(t, w.violation, "%s fails with seed %d:\n%s", s.name, seed, strings.Join(w.trace.lines, "\n"))
		}
	}
}

// TestManySeeds shares SIM_SEEDS among one process per processor. A process can run only one seed at a time, because the code
// under test draws from the global crypto/rand.
func TestManySeeds(t *testing.T) {
	total, ok := number(manySeeds)
	if !ok {
		t.Skip(manySeeds + " is not set; TestSeeds runs some")
	}
	from, _ := number(fromSeed)
	all := slices.Collect(seeds(t, os.Getenv(oneScenario), from, total))
	shares := slices.Collect(slices.Chunk(all, 1+len(all)/runtime.NumCPU()))
	counts := make([]faultCounts, len(shares))
	var wg sync.WaitGroup
	for i, share := range shares {
		wg.Go(func() {
			out, err := simulator(os.Args[0], share[0], len(share))
			if err == nil {
				_, encoded, _ := strings.Cut(out, faultCountsLabel)
				err = json.NewDecoder(strings.NewReader(encoded)).Decode(&counts[i])
			}
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
	wg.Wait()
	var faults faultCounts
	for _, c := range counts {
		faults.add(c)
	}
	if !t.Failed() {
		t.Log(faults.String())
	}
}

// simulator runs seeds in a process of its own. It returns an error if one of them fails.
func simulator(binary string, from uint64, count int, env ...string) (out string, err error) {
	cmd := exec.Command(binary, "-test.run=^TestSeeds$", "-test.count=1", "-test.timeout=0")
	cmd.Env = append(append(os.Environ(), env...), oneSeed+"=", fmt.Sprint(fromSeed, "=", from), fmt.Sprint(manySeeds, "=", count))
	b, err := cmd.CombinedOutput()
	return string(b), err
}

func TestTheSameSeedIsTheSameRun(t *testing.T) {
	long.Search(t)
	count, _ := number(manySeeds)
	for _, s := range slices.Concat(scenarios(), tierScenarios(), syncedScenarios()) {
		for seed := range seeds(t, s.name, 0, cmp.Or(count, 2)) {
			first, second := runSeed(t, seed, true).trace.lines, runSeed(t, seed, true).trace.lines
			require.Greater(t, len(first), 100, "little happened in seed %d", seed)
			for i := range min(len(first), len(second)) {
				if first[i] != second[i] {
					t.Fatalf("seed %d runs in two ways:\n%s\nor instead of the last line:\n%s", seed, strings.Join(first[max(0, i-10):i+1], "\n"), second[i])
				}
			}
			require.Len(t, second, len(first), "seed %d", seed)
		}
	}
}

// A check proves nothing about a situation that no run reaches.
func TestSimulatorReachesRareSituations(t *testing.T) {
	long.Search(t)
	for _, tc := range []struct{ scenario, logged string }{
		{"replication", "gave partitions back to their preferred leaders"},
		{"replication", "a suspected broker is back without a restart"},
		{"replication", "electing early"},
		{"outages", "is lost on all replicas"},
		{"outages", "elected the most complete logs"},
		{"outages", "elect uncleanly"},
		{"compaction", "replicas are offline for too long"},
		{"transactions", "open for longer than its producer's transaction.timeout.ms"},
		{"damage", "damaged records were repaired"},
		{"tier-streams", "objects of interrupted uploads were deleted"},
		{"tier-streams", "late requests reach the store"},
		{"tier-unclean", "its log continues at the end of the tier"},
		{"topics", "installed a snapshot of the cluster metadata"},
	} {
		reached := false
		for seed := range seeds(t, tc.scenario, 0, 300) {
			if reached = strings.Contains(strings.Join(runSeed(t, seed, true).trace.lines, "\n"), tc.logged); reached {
				break
			}
		}
		require.True(t, reached, "no seed of %s logs %q", tc.scenario, tc.logged)
	}
}

func TestEventQueueAgreesWithASortedSlice(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, at := range []func(int) int{func(i int) int { return i }, func(i int) int { return -i }, func(int) int { return rng.IntN(50) }} {
		var w world
		var want []event
		for i := 0; i < 1000 || len(want) > 0; i++ {
			if i < 1000 && (len(want) == 0 || rng.IntN(3) > 0) {
				e := event{at: time.Duration(at(i)), seq: uint64(i)}
				w.push(e)
				want = append(want, e)
				slices.SortStableFunc(want, func(a, b event) int { return cmp.Compare(a.at, b.at) })
				continue
			}
			require.Equal(t, want[0].seq, w.pop().seq)
			want = want[1:]
		}
	}
}
