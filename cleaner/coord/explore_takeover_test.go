package coord

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var takeovers = flag.Uint64("explore.takeovers", 1500, "takeovers to play with all rules on")

// takeoverEvents are coarser than events, because the faults of a takeover need long histories. The first one plays those.
var takeoverEvents = []event{
	{"any events", true, [3]int{0, 2, 10}, func(w *world, _ *node) {
		for range 5 {
			w.step()
		}
	}},
	{"commit", true, [3]int{1, 4, 10}, func(w *world, _ *node) { w.commitSome() }},
	{"fetch", true, [3]int{4, 10, 24}, func(w *world, _ *node) { w.eachReplica(w.fetch) }},
	{"clean", false, [3]int{4, 8, 16}, (*world).clean},
	{"exchange", true, [3]int{0, 2, 6}, (*world).exchange},
	{"fall behind", false, [3]int{2, 4, 8}, func(w *world, n *node) { w.isr = without(w.isr, n.id, w.leader) }},
	{"reconfigure", true, [3]int{0, 3, 16}, func(w *world, _ *node) { w.reconfigure(); w.eachReplica(w.learn) }},
	{"replace", true, [3]int{0, 1, 2}, (*world).replace},
	{"hand over", true, [3]int{0, 0, 1}, (*world).handOver},
}

// openings start a takeover in a state that chance reaches rarely. Broker 0 leads brokers 1 and 2.
var openings = []func(w *world){
	func(*world) {},
	func(w *world) { // a replica has been away
		w.cleanWith(0, 1)
	},
	func(w *world) { // and the leader has copied a gap, but has not cleaned what lies before it
		w.commitSome()
		w.endTransactions()
		w.catchUp(w.isr)
		if !w.nodes[1].kafka {
			w.replace(w.nodes[1])
		}
		w.isr = []int32{0}
		w.appendAtLeader(entry{kind: put})
		w.appendAtLeader(entry{kind: put})
		w.commitUp(w.nodes[0])
		w.clean(w.nodes[0])
		w.catchUp([]int32{1})
		w.elect(1, true)
	},
	func(w *world) { // the limits have passed a replica that was removed, and it is added again
		w.replicas = w.replicas[:2]
		w.cleanWith(0, 1)
		w.clean(w.nodes[1])
		w.exchange(nil)
		w.replicas = append(w.replicas, Replica{2, w.life()})
	},
}

// cleanWith commits with a smaller ISR, and lets the leader clean.
func (w *world) cleanWith(isr ...int32) {
	w.isr = isr
	w.commitSome()
	w.clean(w.nodes[w.leader])
}

func (w *world) commitSome() {
	l := w.nodes[w.leader]
	if !l.up || len(w.truth) >= longest {
		return
	}
	for range 1 + w.r.IntN(6) {
		if w.write(l); w.r.IntN(2) == 0 {
			w.endTransactions()
		}
	}
	w.catchUp(slices.Clone(w.isr))
}

func (w *world) endTransactions() {
	for pid := uint8(1); pid <= 2; pid++ {
		if w.open[pid] {
			w.appendAtLeader(entry{kind: commit + kind(w.r.IntN(2)), pid: pid})
		}
	}
}

func (w *world) appendAtLeader(e entry) {
	l := w.nodes[w.leader]
	w.next++
	e.off, e.id = l.end(), w.next
	l.log, l.hist, w.truth, w.open[e.pid] = append(l.log, e), append(l.hist, e.id), append(w.truth, e), false
	l.save()
}

func (w *world) exchange(*node) {
	w.eachReplica(w.ask)
	for range 2 * inFlight {
		w.deliver()
	}
}

func (w *world) eachReplica(do func(*node)) {
	for _, r := range w.replicas {
		if n := w.nodes[r.ID]; n.up {
			do(n)
		}
	}
}

// catchUp lets replicas fetch until they are in sync.
func (w *world) catchUp(ids []int32) {
	l := w.nodes[w.leader]
	if !l.up {
		return
	}
	w.learn(l)
	for _, id := range ids {
		if n := w.nodes[id]; n.up && n != l {
			w.learn(n)
			for w.fetch(n); w.fault == nil && (n.unverified || !n.m.synced || n.end() < l.end()); {
				w.fetch(n)
			}
		}
	}
}

// settle starts all brokers and ends all transactions, so that every replica can be checked.
func (w *world) settle() {
	for _, n := range w.nodes {
		if !n.up {
			w.crash(n)
		}
	}
	w.endTransactions()
	w.eachReplica(func(n *node) { w.catchUp([]int32{n.id}) })
}

func playTakeover(seed uint64, off takeoverRule) error {
	w := newWorld(rand.New(rand.NewPCG(seed, 7)))
	w.mix()
	w.plain, w.unclean = w.r.IntN(4) == 0, w.r.IntN(8) == 0
	w.beginTakeover(off)
	if seed < interruptedSeeds {
		w.commitSome()
		openings[w.r.IntN(len(openings))](w)
	} else {
		w.interrupt()
	}
	w.eachReplica(w.learn)
	var urn []*event
	for i := range takeoverEvents {
		urn = append(urn, slices.Repeat([]*event{&takeoverEvents[i]}, takeoverEvents[i].weights[w.r.IntN(3)])...)
	}
	for range 10 + w.r.IntN(60) {
		e, n := urn[w.r.IntN(len(urn))], w.nodes[w.r.IntN(brokers)]
		if _, mine := w.replica(n.id); e.always || n.up && mine {
			e.do(w, n)
			if err := w.check(); err != nil {
				return fmt.Errorf("after %s: %w", e.name, err)
			}
		}
	}
	w.settle()
	return w.check()
}

func TestNoFaultIsFoundInATakeover(t *testing.T) {
	for seed := range *takeovers {
		require.NoError(t, playTakeover(seed, allRules), "seed %d", seed)
		require.NoError(t, playTakeover(interruptedSeeds+seed, allRules), "seed interruptedSeeds + %d", seed)
	}
}

// Some faults show in few takeovers, so each search starts at the seed where it last ended. It goes on from there if the model has changed.
func TestEveryRuleOfATakeoverMatters(t *testing.T) {
	for _, c := range []struct {
		rule string
		off  takeoverRule
		seed uint64
	}{
		{"M1 a gap is verified", verifyGaps, 44},
		{"M1 also in a kbroker's log", verifyKbrokersGaps, 598},
		{"M1 also one met during a verification", verifyAgain, 352},
		{"M2 a verification keeps its source", keepSource, interruptedSeeds + 128},
		{"M2 a further gap is stored before it is skipped", storeBeforeGap, 940},
		{"M3 tombstones stay", keepTombstones, 1695},
		{"M3 undecided ones go", dropUndecided, 111},
		{"M3 but only in a second reading", dropUndecidedLater, interruptedSeeds + 52},
		{"M4 the handover alone makes no gap harmless", distrustUntilInSync, 6716},
		{"M5 limits count up to the own progress", distrustLimits, 12981},
		{"M6 transactional bits stay under KRaft", keepBits, 13095},
		{"M7 an unverified log is not served", holdHighWatermark, 168},
		{"M8 a source with another log is given up", noticeOtherLog, interruptedSeeds + 8},
		{"M8 also one that has diverged", checkLineage, interruptedSeeds + 16},
		{"M9 the copied part is read under KRaft", readAllUnderKRaft, 352},
		{"M9 and after an election", readAllAfterElection, interruptedSeeds + 11},
	} {
		err := playTakeover(c.seed, c.off)
		for last := c.seed + 100**takeovers; err == nil && c.seed < last; err = playTakeover(c.seed, c.off) {
			c.seed++
		}
		t.Logf("%-46s seed %6d: %v", c.rule, c.seed, err)
		assert.Error(t, err, "%s: nothing goes wrong without it", c.rule)
		assert.NoError(t, playTakeover(c.seed, allRules), c.rule)
	}
}

// A new replica that copies from one leader skips its gaps. So that leader must not remove, by inherited limits, a tombstone whose value
// it still has.
func TestNewLeaderGivesUpLimitsBeyondItsProgress(t *testing.T) {
	m := New(Progress{2, 2}, Limits{9, 9}, 10)
	m.DistrustLimits()
	m.BecomeLeader(1, KRaftIncarnation, 10, []Replica{{ID: 2, Incarnation: 2}})
	m.Compacted(Progress{10, 10})
	require.Equal(t, Limits{2, 2}, m.Limits())
}
