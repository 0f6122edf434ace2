package coord

import (
	"math/rand/v2"
	"slices"
)

// groupWorld is one partition on two brokers, its controller, and two groups with a coordinator each. Every tombstone is
// overdue. The replicas share one list of records, because world_test.go covers their agreement. Brokers and coordinators
// learn of metadata late, and messages arrive in any order.
type groupWorld struct {
	rules GroupRules
	// without names the rule that is switched off. The model breaks G4 and G5 itself, because the coordinators keep those.
	without  string
	rng      *rand.Rand
	now      int64
	log      []groupRecord
	images   []groupImage
	brokers  [2]groupBroker
	groups   [2]modelGroup
	messages []func()
	// lossy is set while questions may get lost.
	lossy bool
}

// groupRecord is a tombstone if its value is 0.
type groupRecord struct {
	key   int
	value int64
	epoch int32
	gone  [2]bool
}

type groupImage struct {
	leader               int
	epoch, releaseEpoch  int32
	held                 [2]bool
	basis                uint64
	coordinatorElections int
	Removed
}

type groupBroker struct {
	image     int
	cleanUpTo int64
	hold      *Hold
	inquiry   *Inquiry
	askedAt   int64
	askedWith groupImage
}

// groupCopy is a group's copy of the topic with its offset. They are committed or undone together.
type groupCopy struct {
	values  [2]int64
	offset  int64
	reading Reading
	began   int64
}

type modelGroup struct {
	committed groupCopy
	// next is a commit that is pending in a transaction, or is not replicated yet.
	next          *groupCopy
	inTransaction bool
	// unprotected is set if tombstones were released while the topic did not name the group.
	unprotected bool
	// image and watched belong to the coordinator.
	image   int
	watched bool
}

func newGroupWorld(seed uint64, without string) *groupWorld {
	w := &groupWorld{without: without, rng: rand.New(rand.NewPCG(seed, 0)), lossy: true,
		images: []groupImage{{held: [2]bool{true}}}}
	for i := range 2 {
		w.brokers[i].hold, w.groups[i].committed.offset = &Hold{}, -1
	}
	return w
}

func (w *groupWorld) newest() groupImage { return w.images[len(w.images)-1] }

func (w *groupWorld) change(edit func(*groupImage)) {
	img := w.newest()
	edit(&img)
	w.images = append(w.images, img)
}

func (w *groupWorld) send(deliver func()) { w.messages = append(w.messages, deliver) }

func (w *groupWorld) deliver() {
	if len(w.messages) > 0 {
		i := w.rng.IntN(len(w.messages))
		message := w.messages[i]
		w.messages = slices.Delete(w.messages, i, i+1)
		message()
	}
}

func (w *groupWorld) released(img groupImage) int64 {
	later := slices.IndexFunc(w.log, func(r groupRecord) bool { return r.epoch > img.releaseEpoch })
	if later < 0 {
		later = len(w.log)
	}
	return w.rules.Released(img.Below, int64(later))
}

func (w *groupWorld) compacted() int64 { return min(w.brokers[0].cleanUpTo, w.brokers[1].cleanUpTo) }

func (w *groupWorld) clean(i int) {
	d := Decide(Facts{End: NoHold, DataEnd: NoHold, Replicas: Limits{TombstonesBelow: w.compacted()}, Released: w.released(w.images[w.brokers[i].image]), ClockTrusted: true})
	var seen [2]bool
	for at := len(w.log) - 1; at >= 0; at-- {
		r := &w.log[at]
		r.gone[i] = r.gone[i] || seen[r.key] || r.value == 0 && d.WaitsFor(Candidate{Offset: int64(at)}) == Nothing
		seen[r.key] = true
	}
	w.brokers[i].cleanUpTo = int64(len(w.log))
}

func (w *groupWorld) learn(i int) {
	b := &w.brokers[i]
	switch old, img := w.images[b.image], w.newest(); {
	case old.epoch != img.epoch:
		b.hold, b.inquiry = &Hold{}, nil
	case old.basis != img.basis || old.coordinatorElections != img.coordinatorElections:
		b.hold.Outdate()
	}
	b.image = len(w.images) - 1
}

func (w *groupWorld) ask(i int) {
	b := &w.brokers[i]
	img := w.images[b.image]
	if img.leader != i || b.inquiry != nil || b.hold.Blocked() {
		return
	}
	q := b.hold.Ask(int64(len(w.log)), w.compacted(), len(w.groups))
	b.inquiry, b.askedAt, b.askedWith = q, w.now, img
	for j := range w.groups {
		w.send(func() { w.answer(j, q, img) })
	}
}

func (w *groupWorld) answer(j int, q *Inquiry, asker groupImage) {
	g := &w.groups[j]
	if w.images[g.image].epoch < asker.epoch || w.lossy && w.rng.IntN(10) == 0 {
		return
	}
	at := w.rules.HoldsFrom(g.committed.offset)
	switch {
	case !asker.held[j]:
		at = NoHold
	case g.next == nil:
	case g.inTransaction:
		if w.without != "G5" {
			at = min(at, w.rules.HoldsFrom(g.next.offset))
		}
	default:
		at = w.rules.HoldsFrom(g.next.offset)
		if w.without != "G4" {
			w.finish(j, true)
		}
	}
	g.watched = g.watched || at < q.Question()
	w.send(func() { q.Answer(at) })
}

// conclude ends an inquiry, by a timeout if answers are missing.
func (w *groupWorld) conclude(i int) {
	b := &w.brokers[i]
	if b.inquiry == nil {
		return
	}
	below, ok := b.hold.Conclude(b.inquiry)
	if b.inquiry = nil; !ok || below <= w.released(b.askedWith) {
		return
	}
	proposed, gone, hold := Release{below, b.askedWith.epoch, b.askedWith.basis}, Removed{Below: below, ReleasedMs: w.now, ExposedMs: b.askedAt}, b.hold
	w.send(func() {
		img := w.newest()
		if w.rules.Admit(proposed, Release{img.Below, img.releaseEpoch, img.basis}, img.epoch) != nil {
			hold.Outdate()
		} else if below != img.Below || proposed.LeaderEpoch != img.releaseEpoch {
			w.change(func(img *groupImage) {
				gone.PreviousMs = img.ReleasedMs
				img.Removed, img.releaseEpoch = gone, proposed.LeaderEpoch
			})
			for j := range w.groups {
				w.groups[j].unprotected = w.groups[j].unprotected || !img.held[j]
			}
		}
	})
}

func (w *groupWorld) moved(j int) {
	if g := &w.groups[j]; g.watched {
		leader := w.images[g.image].leader
		g.watched = false
		w.send(func() { w.brokers[leader].hold.Outdate() })
	}
}

// move begins a commit. The group reads from any replica up to the offset, or rewinds to it with the values that it has.
func (w *groupWorld) move(j int, to int64) {
	g := &w.groups[j]
	if g.next != nil || to <= 0 {
		return
	}
	c, known, replica := g.committed, w.images[g.image], w.rng.IntN(2)
	for at := max(c.offset, 0); at < to; at++ {
		if r := w.log[at]; !r.gone[replica] {
			c.values[r.key] = r.value
		}
	}
	if c.offset < 0 {
		c.began = w.now
	}
	commit := Commit{From: c.offset, To: to, NowMs: w.now, Late: true, CompactedBelow: w.brokers[known.leader].cleanUpTo}
	c.reading = w.rules.Committed(c.reading, commit, known.Removed)
	c.offset = to
	g.next, g.inTransaction = &c, w.rng.IntN(2) == 0
}

func (w *groupWorld) finish(j int, commit bool) {
	if g := &w.groups[j]; g.next != nil {
		if commit {
			g.committed = *g.next
		}
		g.next = nil
		w.moved(j)
	}
}

func (w *groupWorld) vanish(j int) {
	g := &w.groups[j]
	g.committed, g.next, g.unprotected = groupCopy{offset: -1}, nil, false
	w.moved(j)
}

func (w *groupWorld) moveCoordinator(j int) {
	w.change(func(img *groupImage) { img.coordinatorElections++ })
	g := &w.groups[j]
	if g.image, g.watched = len(w.images)-1, false; !g.inTransaction {
		g.next = nil
	}
}

// elect may choose a replica that has lost everything. Offsets are then used again, and the groups start over.
func (w *groupWorld) elect(i int, unclean bool) {
	w.change(func(img *groupImage) { img.leader, img.epoch = i, img.epoch+1 })
	if unclean {
		w.log = nil
		for j := range 2 {
			w.brokers[j].cleanUpTo = 0
			w.vanish(j)
		}
	}
}

// inquire asks without an interruption. The release is left on its way.
func (w *groupWorld) inquire(i int) {
	w.ask(i)
	for len(w.messages) > 0 {
		w.deliver()
	}
	w.conclude(i)
}

// run takes random steps. Each history leaves out some kinds and favors others, which makes rare orders likely.
func (w *groupWorld) run(steps int) {
	write := func(key int) {
		w.log = append(w.log, groupRecord{key: key, value: w.now * w.rng.Int64N(2), epoch: w.newest().epoch})
	}
	read := func(j int) { w.move(j, int64(len(w.log))) }
	kinds := []func(int){write, read, w.clean, w.inquire}
	for _, kind := range []func(int){
		write, read, w.clean, w.inquire, w.learn, w.ask, w.conclude, w.vanish, w.moveCoordinator,
		func(int) { w.deliver() },
		func(j int) { w.groups[j].image = len(w.images) - 1 },
		func(j int) { w.move(j, w.rng.Int64N(int64(len(w.log)+1))) },
		func(j int) { w.finish(j, !w.groups[j].inTransaction || w.rng.IntN(3) > 0) },
		func(i int) { w.elect(i, w.rng.IntN(4) == 0) },
		func(j int) { w.change(func(img *groupImage) { img.held[j], img.basis = !img.held[j], img.basis+1 }) },
	} {
		kinds = append(kinds, slices.Repeat([]func(int){kind}, []int{0, 1, 4}[w.rng.IntN(3)])...)
	}
	for range steps {
		w.now++
		kinds[w.rng.IntN(len(kinds))](w.rng.IntN(2))
	}
}

// settle lets everything but the groups come to rest.
func (w *groupWorld) settle() {
	w.lossy = false
	for range 5 {
		for i := range 2 {
			w.now++
			w.groups[i].image = len(w.images) - 1
			w.learn(i)
			w.clean(i)
			w.inquire(i)
		}
	}
}
