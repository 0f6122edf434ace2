package rules

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

var (
	steps = flag.Int("explore.steps", 1_000_000, "steps of the exploration")
	seed  = flag.Uint64("explore.seed", 1, "seed of the exploration")
)

// event is something that can happen to a broker. It reports whether it has changed anything.
type event struct {
	name string
	// weights are how often it may happen, beside the others. Each world picks one.
	weights [3]int
	do      func(*world, *node) bool
}

var events = []event{
	{"write", [3]int{10, 20, 30}, (*world).write},
	{"fetch", [3]int{10, 30, 60}, (*world).fetch},
	{"learn", [3]int{1, 4, 10}, (*world).learn},
	{"load", [3]int{4, 15, 30}, (*world).load},
	{"upload", [3]int{10, 20, 30}, (*world).upload},
	{"sift", [3]int{15, 30, 60}, (*world).sift},
	{"clean", [3]int{2, 10, 20}, (*world).clean},
	{"release", [3]int{5, 10, 20}, (*world).release},
	{"tick", [3]int{4, 8, 16}, (*world).tick},
	{"drop", [3]int{0, 1, 6}, (*world).drop},
	{"sweep", [3]int{0, 2, 8}, (*world).sweep},
	{"deliver", [3]int{1, 4, 10}, (*world).deliver},
	{"read", [3]int{0, 10, 40}, (*world).readSlowly},
	{"group", [3]int{1, 4, 15}, (*world).readHeld},
	{"crash", [3]int{0, 1, 4}, (*world).crash},
	{"lag", [3]int{0, 2, 8}, (*world).lag},
	{"elect", [3]int{0, 1, 3}, (*world).electCleanly},
	{"unclean", [3]int{0, 0, 3}, (*world).electUncleanly},
	{"repair", [3]int{0, 0, 8}, (*world).repair},
	{"replace", [3]int{0, 0, 8}, (*world).replaceDamaged},
	{"delete", [3]int{0, 0, 1}, (*world).deleteRecords},
}

// habits are what worlds differ in, because most faults need a run of events that an even mix makes rare.
type habits struct {
	weights []int // of the events, added up
	// transactions is set if producers write them, and unreliable if the store delays requests and loses responses.
	transactions, unreliable bool
	// longest is the number of records after which nobody writes.
	longest int64
	// away is a broker that stops fetching at the offset leavesAt, until the time returnsAt. The group does the same.
	away      *node
	leavesAt  int64
	returnsAt time.Time
}

// mix picks the habits of a world. The weights that are given replace the random ones.
func (w *world) mix(given weights) {
	total := 0
	for _, e := range events {
		weight, ok := given[e.name]
		if !ok {
			weight = e.weights[w.r.IntN(3)]
		}
		total += weight
		w.weights = append(w.weights, total)
	}
	w.transactions, w.unreliable, w.longest = w.r.IntN(2) == 0, w.r.IntN(3) == 0, 4+w.r.Int64N(20)
	w.away, w.leavesAt = w.nodes[w.r.IntN(brokers)], w.r.Int64N(w.longest)
	w.returnsAt = w.now.Add(time.Duration(w.r.IntN(16)) * time.Second)
}

// step lets one thing happen.
func (w *world) step() (e *event, n *node, changed bool) {
	i, _ := slices.BinarySearch(w.weights, 1+w.r.IntN(w.weights[len(events)-1]))
	e, n = &events[i], w.nodes[w.r.IntN(brokers)]
	switch e.name {
	case "write", "upload", "sift", "release", "sweep", "replace":
		if !n.leading {
			n = w.leader
		}
		if e.name == "write" && n.end() >= w.longest {
			return e, n, false
		}
	case "fetch":
		if n == w.away && n.end() >= w.leavesAt && w.now.Before(w.returnsAt) {
			return e, n, w.inSync[n.id] && w.lag(n)
		}
	}
	return e, n, (n.up || e.name == "crash") && e.do(w, n)
}

// explore runs worlds until something is wrong. Only events that change something count as steps.
func explore(seed uint64, limit int, without rule, given weights) (at int, c counts, err error) {
	r := rand.New(rand.NewPCG(seed, 34))
	var trace []string
	for at < limit {
		w := newWorld(r, without, &c)
		w.mix(given)
		trace = trace[:0]
		for range 500 {
			e, n, changed := w.step()
			if !changed {
				continue
			}
			at++
			trace = append(trace, e.name, "012"[n.id:n.id+1])
			if err := w.check(); err != nil {
				return at, c, fmt.Errorf("%w\nafter: %s\n%s", err, strings.Join(trace, " "), w)
			}
		}
	}
	return at, c, nil
}

// String shows the logs and the objects, to explain a fault.
func (w *world) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "written: %v\ntier from %d: %+v\n", w.truth(), w.manifest.logStart, w.manifest.Compaction)
	for _, o := range w.manifest.objects {
		fmt.Fprintf(&b, "object %d to %d: %v, aborted %v\n", o.base, o.end, o.entries, o.markers)
	}
	for _, n := range w.nodes {
		fmt.Fprintf(&b, "broker %d from %d, on disk from %d, clean up to %d: %v\n", n.id, n.logStart, n.localStart, n.cleanUpTo, n.log)
	}
	return b.String()
}

func (e entry) String() string {
	what := []string{fmt.Sprintf("k%d=%d", e.key, e.id), fmt.Sprintf("k%d=null", e.key), "COMMIT", "ABORT"}[e.kind]
	if e.marked || e.isMarker() {
		return fmt.Sprintf("%d:%s/p%d", e.offset, what, e.producer)
	}
	return fmt.Sprintf("%d:%s", e.offset, what)
}

func TestNoFaultIsFound(t *testing.T) {
	long.Search(t)
	at, c, err := explore(*seed, *steps, 0, nil)
	require.NoError(t, err, "step %d", at)
	t.Logf("%d steps: %+v", at, c)
	assert.Positive(t, min(c.removedUnseen, c.uncleanElections, c.beganAnew, c.readers, c.groups, c.lateSwaps, c.deletedObjects, c.repairsBelowFloors))
}

// weights replace the random weights of some events.
type weights map[string]int

// calm has no faults, so that most worlds get as far as the removal of tombstones.
func calm(more weights) weights {
	w := weights{"unclean": 0, "delete": 0, "drop": 0, "crash": 0, "repair": 0, "replace": 0, "read": 0, "tick": 16, "load": 30}
	maps.Copy(w, more)
	return w
}

// everyRule has the weights that make each rule matter soon.
var everyRule = []struct {
	rule
	name string
	weights
}{
	{limitFromManifest, "tombstones and markers go only below the tier's CleanUpTo", nil},
	{followerBeginsAnew, "a follower below the leader's floor begins anew", calm(nil)},
	{conditionalSwap, "the manifest is swapped by condition", nil},
	{dropOnlyUploaded, "local data goes only below the end of the tier", nil},
	{finishedSift, "CleanUpTo moves only behind a finished sift", nil},
	{tierIsNeverCut, "the tier is never cut", nil},
	{durableFloor, "the floor is durable before a removal rests on it", calm(weights{"crash": 6, "clean": 20})},
	{timeFromSift, "the time for slow readers counts from the sift", calm(weights{"read": 20, "tick": 4})},
	{cleanOnlyUploaded, "no replica cleans beyond the end of the tier", nil},
	{serveOnlyCleanDisk, "a disk that is behind the tier is not served", calm(weights{"read": 80, "clean": 1, "tick": 8})},
	{deleteByRecord, "only doomed objects and those of earlier claims are deleted", nil},
	{cleanOnlySameLog, "a replica cleans only the log that was uploaded", calm(weights{"unclean": 4, "lag": 8, "clean": 30})},
	{outcomeIsFinal, "a new leader ends transactions as the tier says", calm(weights{"unclean": 4, "lag": 8})},
	{repairAboveFloors, "a repair below a floor needs two compacted disks", calm(weights{"repair": 10, "clean": 5})},
	{replaceFromCleanDisk, "an object is replaced only from a disk that is as clean", calm(weights{"replace": 10})},
	{holdForGroups, "tombstones wait for held groups", calm(weights{"group": 40})},
	{siftedObjectsUnchanged, "CleanUpTo moves only if the sifted objects are still live", calm(weights{"replace": 10})},
	{freshManifest, "a manifest is served for at most the grace", calm(weights{"read": 80, "load": 3, "clean": 1})},
	{outcomeSurvivesSift, "a footer keeps aborted transactions that are open at its end", calm(weights{"unclean": 2, "lag": 8})},
}

// The search must find a fault without each rule. With -v it prints them.
func TestEveryRuleMatters(t *testing.T) {
	long.Search(t)
	for _, c := range everyRule {
		at, _, err := explore(*seed, 8**steps, c.rule, c.weights)
		if !assert.Error(t, err, "nothing goes wrong without T%d: %s", c.rule, c.name) {
			continue
		}
		fault, _, _ := strings.Cut(err.Error(), "\n")
		t.Logf("T%-2d %-62s %8d steps: %s", c.rule, c.name, at, fault)
		if c.weights != nil { // the fault must not come from the weights
			_, _, err = explore(*seed, *steps/50, 0, c.weights)
			assert.NoError(t, err, "with the weights of T%d", c.rule)
		}
	}
}

// Once the faults end, every tombstone and marker leaves the tier and the disks, although one broker stays away and
// nobody writes. The store then holds exactly the objects of the manifest.
func TestEverythingIsRemovedWhileABrokerIsAway(t *testing.T) {
	r := rand.New(rand.NewPCG(*seed, 35))
	for i := range 100 {
		w := newWorld(r, 0, &counts{})
		w.mix(nil)
		for range 400 {
			w.step()
		}
		w.heal()
		require.NoError(t, w.check(), "world %d", i)
		require.Equal(t, w.leader.end(), w.manifest.end(), "world %d", i)
		require.Len(t, w.objects, len(w.manifest.objects), "world %d has orphans", i)
		left := w.leader.log
		for _, o := range w.manifest.objects {
			left = slices.Concat(left, o.entries)
		}
		for _, e := range left {
			require.True(t, e.kind == put && !e.marked || e.offset < w.manifest.logStart, "world %d still has %+v", i, e)
		}
	}
}

// heal leaves the leader alone in the ISR, ends its transactions and lets it work until it is done.
func (w *world) heal() {
	l := w.leader
	l.up, w.unreliable, w.group.active, w.inSync = true, false, false, [brokers]bool{}
	w.inSync[l.id] = true
	w.electCleanly(l)
	for producer := uint8(1); producer <= producers; producer++ {
		if last, open := openTransaction(l.history, producer); open {
			w.append(l, entry{kind: abort, producer: producer, txn: last.txn, first: last.first})
		}
	}
	for range 200 {
		for _, do := range []func(*node) bool{w.load, w.upload, w.sift, w.release, w.clean, w.tick} {
			do(l)
		}
	}
	w.electCleanly(l) // a new claim turns the objects of abandoned writes into garbage
	w.now = w.now.Add(delays.Grace)
	w.sweep(l)
	w.sweep(l)
}
