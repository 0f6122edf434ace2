package coord

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
)

const (
	soonerThanKafka = "a tombstone is gone that Kafka would still have, and nobody has asked for that"
	goneWhileCheap  = "a young tombstone is gone although there was room"
	goneUnread      = "a young tombstone is gone that a group has not read"
	keptTooLong     = "a tombstone that is too old has outlasted a pass"
	unboundedGrowth = "the tombstones that no group may hold exceed their room after a pass"
	deadlineMissed  = "a tombstone stays beyond its horizon in spite of max.compaction.lag.ms"
	erasedKeyStays  = "the tombstone of an erased key stays beyond its time"
	requestIgnored  = "a tombstone stays that kbroker compaction run has asked for, and that no group holds"
)

const (
	modelRetentionMs = 10
	modelRoomBytes   = 6
)

// modelTombstone takes one byte, and its index in the log is its offset.
type modelTombstone struct {
	horizonMs int64
	// inKafka is set while Apache Kafka would have it after the same passes.
	inKafka bool
}

// keepWorld is a partition in which every key is deleted, with one group that the topic does not name. The leader acts only at events and
// at the times that KeepFacts.NextChange or a horizon gives, so a missing timer shows as a tombstone that stays.
type keepWorld struct {
	rng   *rand.Rand
	nowMs int64
	// compacted has the tombstones that a pass has met, and dirty counts the others. Those below facts.From are gone.
	compacted []modelTombstone
	dirty     int
	facts     KeepFacts
	group     int64
	wakeMs    int64
	faults    map[string]bool
}

func (w *keepWorld) note(fault string, found bool) {
	if found {
		w.faults[fault] = true
	}
}

func (w *keepWorld) end() int64 { return int64(len(w.compacted)) }

func (w *keepWorld) pass() {
	if w.dirty == 0 {
		return
	}
	for i := range w.compacted {
		t := &w.compacted[i]
		t.inKafka = t.inKafka && t.horizonMs > w.nowMs
	}
	first := w.end()
	for ; w.dirty > 0; w.dirty-- {
		w.compacted = append(w.compacted, modelTombstone{horizonMs: w.nowMs + modelRetentionMs, inKafka: true})
	}
	f := &w.facts
	f.Runs = append(f.Runs, Run{End: w.end(), DueMs: w.nowMs + modelRetentionMs})
	f.Spans = append(f.Spans, Span{First: first, End: w.end(), Bytes: w.end() - first})
	f.LastPassMs = w.nowMs
	w.decide()

	var unheld int
	for _, t := range w.compacted[f.From:] {
		w.note(keptTooLong, t.horizonMs+30*modelRetentionMs <= w.nowMs)
		if t.horizonMs+7*modelRetentionMs <= w.nowMs {
			unheld++
		}
	}
	w.note(unboundedGrowth, unheld > modelRoomBytes)
}

// decide removes what Keep, the group and the horizons allow.
func (w *keepWorld) decide() {
	f := &w.facts
	k, fits := Keep(f, w.nowMs), w.end()-f.From <= modelRoomBytes
	for ; f.From < min(w.end(), k.Below, max(k.AllGroupsFrom, w.group)); f.From++ {
		t := w.compacted[f.From]
		if t.horizonMs > w.nowMs {
			break
		}
		if f.HasMaxLag {
			continue
		}
		ageMs, requested := w.nowMs-t.horizonMs, f.From < f.Requests.RemoveBelow
		isOld := ageMs >= 30*modelRetentionMs
		w.note(soonerThanKafka, t.inKafka && !requested && (!isOld || f.From >= f.Requests.ErasedBelow))
		w.note(goneWhileCheap, fits && !requested && !isOld)
		w.note(goneUnread, f.From >= w.group && ageMs < 7*modelRetentionMs)
	}
	w.wakeMs = NoHorizon
	if ms, ok := f.NextChange(w.nowMs); ok {
		w.wakeMs = ms
	}
	if ms, ok := NextDue(Between(f.Runs, f.From, k.Below), w.nowMs); ok {
		w.wakeMs = min(w.wakeMs, ms)
	}
}

func (w *keepWorld) wait(ms int64) {
	untilMs := w.nowMs + ms
	for w.wakeMs <= untilMs {
		w.nowMs = w.wakeMs
		w.decide()
	}
	w.nowMs = untilMs
	if f := &w.facts; f.From < w.end() {
		ageMs := w.nowMs - w.compacted[f.From].horizonMs
		w.note(deadlineMissed, f.HasMaxLag && ageMs >= 0)
		w.note(erasedKeyStays, f.From < f.Requests.ErasedBelow && ageMs >= 30*modelRetentionMs)
		w.note(requestIgnored, f.From < f.Requests.RemoveBelow && (ageMs >= 7*modelRetentionMs || (ageMs >= 0 && f.From < w.group)))
	}
}

func playKeeping(seed uint64) map[string]bool {
	w := &keepWorld{rng: rand.New(rand.NewPCG(seed, 0)), nowMs: 1000, wakeMs: NoHorizon, faults: map[string]bool{}}
	w.facts = KeepFacts{RoomBytes: modelRoomBytes, RetentionMs: modelRetentionMs, TimeoutMs: -1, HasMaxLag: seed%8 == 0, WholeSpans: seed%2 == 1}
	steps := []func(){
		func() { w.dirty += 1 + w.rng.IntN(4) },
		w.pass,
		func() { w.wait(w.rng.Int64N(3 * modelRetentionMs)) },
	}
	for _, step := range []func(){ // Each history leaves some of these out, so that some groups stay stuck and some topics get no request.
		func() { w.wait(w.rng.Int64N(40 * modelRetentionMs)) },
		func() { w.group = w.end(); w.decide() },
		func() { w.facts.Requests.RemoveBelow = w.end(); w.decide() },
		func() { w.facts.Requests.ErasedBelow = w.end(); w.decide() },
	} {
		if w.rng.IntN(2) == 0 {
			steps = append(steps, step)
		}
	}
	for range 150 {
		steps[w.rng.IntN(len(steps))]()
	}
	w.wait(40 * modelRetentionMs)
	w.note("an idle log has a timer", w.wakeMs != NoHorizon)
	return w.faults
}

func TestTombstonesStayWhileTheyAreCheapAndNoLonger(t *testing.T) {
	for seed := range uint64(2000) {
		require.Empty(t, playKeeping(seed), "seed %d", seed)
	}
}

func TestEveryRuleOfKeepingIsNeeded(t *testing.T) {
	long.Search(t)
	mutants := buildMutants(t)
	for _, c := range []struct{ rule, fault string }{
		{"S1", soonerThanKafka}, {"S2", goneWhileCheap}, {"S3", goneUnread}, {"S4", keptTooLong},
		{"S5", unboundedGrowth}, {"S6", deadlineMissed}, {"S7", erasedKeyStays},
	} {
		mutants.run(t, c.rule, func(*testing.T) {}, func(t *testing.T) {
			seed := uint64(0)
			for ; !playKeeping(seed)[c.fault]; seed++ {
				require.Less(t, seed, uint64(200), "no fault without %s", c.rule)
			}
			t.Logf("without %s, seed %d: %s", c.rule, seed, c.fault)
		})
	}
}

func TestNeitherMultipleExceedsThirtyDays(t *testing.T) {
	const dayMs = 24 * 60 * 60 * 1000
	for retentionMs, want := range map[int64][2]int64{
		0: {0, 0}, 1000: {30_000, 7000}, dayMs: {30 * dayMs, 7 * dayMs}, 2 * dayMs: {30 * dayMs, 14 * dayMs}, NoHorizon: {30 * dayMs, 30 * dayMs},
	} {
		f := KeepFacts{RetentionMs: retentionMs, TimeoutMs: -1}
		require.Equal(t, want, [2]int64{f.KeepMs(), f.HoldMs()}, retentionMs)
	}
}

func TestRoomAndWhatIsLeftOfIt(t *testing.T) {
	const mib = 1 << 20
	require.Equal(t, []int64{64 * mib, mib, 1000 * mib}, []int64{Room(1024*mib, 0), Room(mib, 0), Room(mib, 10_000*mib)})
	f := KeepFacts{RoomBytes: 100, Spans: []Span{{First: 0, End: 10, Bytes: 20}, {First: 100, End: 200, Bytes: 100}}}
	require.EqualValues(t, 150, f.overflow())
	f.WholeSpans = true
	require.EqualValues(t, 200, f.overflow())
	f.From = 10
	require.Zero(t, f.overflow())
}

// twoRuns has the tombstones below offset 10 with their horizon at 1,000 ms, and those below 20 at 1,050 ms. Every group holds them for 70 ms.
func twoRuns(timeoutMs int64, namesGroups bool) *KeepFacts {
	return &KeepFacts{Runs: []Run{{End: 10, DueMs: 1000}, {End: 20, DueMs: 1050}}, Requests: Requests{RemoveBelow: 20},
		RetentionMs: 10, TimeoutMs: timeoutMs, NamesGroups: namesGroups}
}

func TestHowLongGroupsHoldTombstones(t *testing.T) {
	withMaxLag := twoRuns(-1, false)
	withMaxLag.HasMaxLag = true
	for name, c := range map[string]struct {
		facts              *KeepFacts
		allFrom, namedFrom int64
		// changesMs are the times from 1,000 ms on at which the holds move.
		changesMs []int64
	}{
		"the defaults":                   {twoRuns(-1, false), 10, 10, []int64{1070, 1120}},
		"a short timeout":                {twoRuns(20, false), 20, 20, []int64{1020, 1070}},
		"a long timeout":                 {twoRuns(200, false), 10, 10, []int64{1070, 1120}},
		"a timeout of zero":              {twoRuns(0, false), NoHold, NoHold, nil},
		"max.compaction.lag.ms":          {withMaxLag, NoHold, NoHold, nil},
		"named groups without a timeout": {twoRuns(-1, true), 10, 0, []int64{1070, 1120}},
		"named groups with a timeout":    {twoRuns(80, true), 10, 10, []int64{1070, 1080, 1120, 1130}},
	} {
		k := Keep(c.facts, 1100)
		require.Equal(t, []int64{c.allFrom, c.namedFrom}, []int64{k.AllGroupsFrom, k.NamedGroupsFrom}, name)
		var changesMs []int64
		for ms, ok := c.facts.NextChange(1000); ok; ms, ok = c.facts.NextChange(ms) {
			changesMs = append(changesMs, ms)
		}
		require.Equal(t, c.changesMs, changesMs, name)
	}
}
