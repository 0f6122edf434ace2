package rules

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The world is a minimal model of one tiered partition: three brokers, a store, two transactional producers, a slow
// reader and a held consumer group. It shares only this package's functions with the brokers.
//
// world_test.go has the state and the replicas, store_test.go the leader's work on the tier, readers_test.go the
// consumers and the checks, and explore_test.go the search.

const (
	brokers   = 3
	keys      = 3
	producers = 2
)

var delays = Delays{Grace: 2 * time.Second, Retention: 3 * time.Second}

// rule is the number of a rule in docs/internals/tier-compaction.md.
type rule int

const (
	limitFromManifest rule = iota + 1
	followerBeginsAnew
	conditionalSwap
	dropOnlyUploaded
	finishedSift
	tierIsNeverCut
	durableFloor
	timeFromSift
	cleanOnlyUploaded
	serveOnlyCleanDisk
	deleteByRecord
	cleanOnlySameLog
	outcomeIsFinal
	repairAboveFloors
	replaceFromCleanDisk
	holdForGroups
	siftedObjectsUnchanged
	freshManifest
	outcomeSurvivesSift
)

type kind uint8

const (
	put kind = iota
	tombstone
	commit
	abort
)

// entry is a record or a marker.
type entry struct {
	offset int64
	// first is the first offset of its transaction.
	first int64
	// id is unique, and is the value of a put. txn is the id of the first record of its transaction.
	id, txn int32
	epoch   int32
	kind
	key, producer uint8 // producer 0 has no transactions
	// marked is the transactional bit of a record.
	marked bool
}

func (e entry) isMarker() bool { return e.kind >= commit }

// node is a broker with its replica.
type node struct {
	id int
	up bool
	// log is what the disk holds. history has what was once written at each offset, and stands for the leader epochs.
	log, history             []entry
	logStart, localStart, hw int64
	cleanUpTo, floor         int64
	// matched is the last leader epoch in which it has led, or in which its log was a prefix of the leader's.
	matched int32
	// epoch, leading and released are what the broker last learned from the metadata.
	epoch    int32
	leading  bool
	released int64
	// manifest is the loaded one, or nil. confirmed is when it was last known to be the newest.
	manifest  *manifest
	confirmed time.Time
	sift      *siftJob
}

func (n *node) end() int64 { return int64(len(n.history)) }

// world is the cluster, the store and the consumers.
type world struct {
	r       *rand.Rand
	without rule
	habits
	now time.Time

	nodes  [brokers]*node
	epoch  int32
	leader *node
	inSync [brokers]bool
	hw     int64
	// released is the offset below which no consumer group needs a tombstone. It is in the metadata.
	released int64

	store
	// aborted has the outcome of every transaction that has reached the tier.
	aborted map[int32]bool

	reader, group reader
	lastID        int32
	counts        *counts
}

// counts shows that a search has met the situations that it is meant for.
type counts struct {
	removedUnseen, uncleanElections, beganAnew, readers, groups, lateSwaps, deletedObjects, repairsBelowFloors int
}

func newWorld(r *rand.Rand, without rule, c *counts) *world {
	w := &world{r: r, without: without, now: time.UnixMilli(0), aborted: map[int32]bool{}, counts: c}
	w.store = store{manifest: &manifest{epoch: -1}, objects: map[*object]bool{}}
	for i := range w.nodes {
		w.nodes[i], w.inSync[i] = &node{id: i, up: true}, true
	}
	w.leader = w.nodes[0]
	w.leader.leading = true
	w.group.active = r.IntN(2) == 0
	return w
}

func (w *world) keeps(r rule) bool { return w.without != r }

// truth is everything that was written and has survived the elections.
func (w *world) truth() []entry { return w.leader.history }

// between returns a random offset from low to high, which is the likeliest.
func (w *world) between(low, high int64) int64 {
	if w.r.IntN(2) == 0 {
		return high
	}
	return low + w.r.Int64N(high-low+1)
}

func (w *world) append(n *node, e entry) {
	w.lastID++
	e.offset, e.id, e.epoch = n.end(), w.lastID, n.epoch
	if e.producer > 0 && e.txn == 0 {
		e.txn, e.first = e.id, e.offset
	}
	n.log, n.history = append(n.log, e), append(n.history, e)
	w.advance()
}

// openTransaction returns a record of a producer's open transaction.
func openTransaction(history []entry, producer uint8) (entry, bool) {
	for i := len(history) - 1; i >= 0; i-- {
		if e := history[i]; e.producer == producer {
			return e, !e.isMarker()
		}
	}
	return entry{}, false
}

// write appends a record or a marker. A deposed leader does that too, until it learns of the election.
func (w *world) write(n *node) bool {
	if !n.leading {
		return false
	}
	e := entry{kind: kind(w.r.IntN(2)), key: uint8(w.r.IntN(keys))}
	if w.transactions {
		e.producer = uint8(w.r.IntN(producers + 1))
	}
	if e.marked = e.producer > 0; e.marked {
		if last, open := openTransaction(n.history, e.producer); open {
			e.txn, e.first = last.txn, last.first
			if w.r.IntN(3) > 0 {
				e.kind, e.marked = commit+kind(w.r.IntN(2)), false
			}
		}
	}
	w.append(n, e)
	return true
}

// common returns the length of the prefix that two histories share.
func common(a, b []entry) int64 {
	n := min(len(a), len(b))
	for n > 0 && a[n-1].epoch != b[n-1].epoch {
		n--
	}
	return int64(n)
}

// advance moves the high watermark.
func (w *world) advance() {
	hw := w.leader.end()
	for i, n := range w.nodes {
		if w.inSync[i] {
			hw = min(hw, common(n.history, w.truth()))
		}
	}
	w.hw = max(w.hw, hw)
	w.leader.hw = w.hw
}

// learn gives a broker the newest metadata.
func (w *world) learn(n *node) bool {
	changed := n.epoch != w.epoch || n.released != w.released
	if n.epoch != w.epoch {
		n.sift = nil
	}
	n.epoch, n.leading, n.released = w.epoch, n == w.leader, w.released
	if n.leading {
		n.matched = n.epoch
	}
	return changed
}

// within returns a copy of the entries with offsets in [from, to).
func within(log []entry, from, to int64) []entry {
	return slices.DeleteFunc(slices.Clone(log), func(e entry) bool { return e.offset < from || e.offset >= to })
}

// fetch lets a follower truncate, begin anew, or copy one entry.
func (w *world) fetch(n *node) bool {
	l := w.leader
	if n == l || !l.up {
		return false
	}
	w.learn(n)
	cut, floor := common(n.history, l.history), l.floor
	if cut == l.end() && cut == n.end() && n.hw == w.hw && n.logStart >= l.logStart && w.inSync[n.id] && n.matched == w.epoch {
		return false
	}
	if !w.keeps(followerBeginsAnew) {
		floor = 0
	}
	switch {
	case cut < max(n.localStart, n.logStart) || cut < l.logStart || !MayCopy(cut, l.localStart, floor):
		w.inSync[n.id] = false
		w.beginAnew(n)
		if n.end() < l.logStart { // DeleteRecords has passed the tier
			n.history, n.localStart, n.logStart = slices.Clone(l.history[:l.logStart]), l.logStart, l.logStart
		}
	case cut < n.end():
		n.log, n.history = within(n.log, 0, cut), slices.Clone(n.history[:cut])
		n.cleanUpTo = min(n.cleanUpTo, cut)
	case cut < l.end():
		to := l.end()
		if i := slices.IndexFunc(l.log, func(e entry) bool { return e.offset >= cut }); i >= 0 {
			n.log, to = append(n.log, l.log[i]), l.log[i].offset+1
		}
		n.history = append(n.history, l.history[cut:to]...)
	}
	n.logStart, n.matched = max(n.logStart, min(l.logStart, n.end())), w.epoch
	w.inSync[n.id] = w.inSync[n.id] || n.end() == l.end() && common(n.history, l.history) == l.end()
	w.advance()
	n.hw = min(w.hw, common(n.history, l.history))
	return true
}

// beginAnew drops a replica's log and continues at the end of the tier.
func (w *world) beginAnew(n *node) {
	w.load(n)
	m := n.manifest
	n.log, n.history = nil, slices.Clone(m.history)
	n.logStart, n.localStart, n.hw, n.cleanUpTo, n.floor = m.logStart, m.end(), m.end(), 0, 0
	w.counts.beganAnew++
}

// outcome returns the marker that a log has for a marked record, if it lies below hw.
func outcome(log []entry, e *entry, hw int64) (marker *entry) {
	for i := range log {
		if m := &log[i]; m.offset > e.offset && m.offset < hw && m.producer == e.producer && m.isMarker() {
			return m
		}
	}
	return nil
}

// lastStable returns the last stable offset of a log.
func lastStable(log []entry, hw int64) int64 {
	for i := range log {
		if e := &log[i]; e.marked && e.offset < hw && outcome(log, e, hw) == nil {
			return e.offset
		}
	}
	return hw
}

// pass is one compaction, of a disk or of objects.
type pass struct {
	newest                        [keys]int64
	end                           int64
	tombstonesBelow, markersBelow int64
}

func (p *pass) mapKeys(log []entry, from int64, aborted func(*entry) bool) {
	for i := range log {
		if e := &log[i]; e.offset >= from && e.offset < p.end && !e.isMarker() && !aborted(e) {
			p.newest[e.key] = e.offset
		}
	}
}

func (p *pass) filter(log []entry, aborted func(*entry) bool) (out []entry) {
	for _, e := range log {
		switch {
		case e.offset >= p.end:
		case e.isMarker():
			if e.offset < p.markersBelow {
				continue
			}
		case aborted(&e), p.newest[e.key] > e.offset, e.kind == tombstone && e.offset < p.tombstonesBelow:
			continue
		default:
			e.marked = false
		}
		out = append(out, e)
	}
	return out
}

// newPass returns a pass with the limits that a replica's manifest and metadata allow.
func (w *world) newPass(n *node, end int64) *pass {
	d := delays
	if !w.keeps(timeFromSift) {
		d = Delays{}
	}
	expired, _ := n.manifest.Expired(d, w.now)
	if !w.keeps(limitFromManifest) {
		expired = max(expired, n.cleanUpTo)
	}
	p := &pass{end: end, tombstonesBelow: expired, markersBelow: expired}
	if w.keeps(holdForGroups) {
		p.tombstonesBelow = min(expired, n.released)
	}
	return p
}

func (n *node) isAborted(e *entry) bool {
	if !e.marked {
		return false
	}
	marker := outcome(n.log, e, n.end())
	return marker != nil && marker.kind == abort
}

// clean compacts a replica's disk.
func (w *world) clean(n *node) bool {
	m := n.manifest
	if m == nil {
		return false
	}
	bound := CleanableBelow(m.end(), m.epoch, n.matched)
	if !w.keeps(cleanOnlySameLog) {
		bound = m.end()
	}
	if !w.keeps(cleanOnlyUploaded) {
		bound = n.end()
	}
	bound = min(bound, lastStable(n.log, n.hw))
	from := max(n.cleanUpTo, n.logStart)
	if bound < from {
		return false
	}
	p := w.newPass(n, w.between(from, bound))
	n.floor = max(n.floor, min(p.markersBelow, p.end))
	p.mapKeys(n.log, from, n.isAborted)
	n.log, n.cleanUpTo = p.filter(n.log, n.isAborted), p.end
	return true
}

// drop applies local retention.
func (w *world) drop(n *node) bool {
	if n.manifest == nil {
		return false
	}
	bound := min(n.manifest.end(), n.hw)
	if !w.keeps(dropOnlyUploaded) {
		bound = n.hw
	}
	if bound <= n.localStart {
		return false
	}
	n.localStart = w.between(n.localStart, bound)
	n.log = within(n.log, n.localStart, n.end())
	return true
}

// deleteRecords raises the log start on the leader. The followers and the tier learn of it later.
func (w *world) deleteRecords(*node) bool {
	l := w.leader
	stable := lastStable(l.log, w.hw)
	if !l.up || stable <= l.logStart {
		return false
	}
	l.logStart += 1 + w.r.Int64N(stable-l.logStart)
	return true
}

// repair replaces a damaged range of a replica's log with that of another replica.
func (w *world) repair(n *node) bool {
	peer := w.nodes[w.r.IntN(brokers)]
	low, high := max(n.localStart, peer.localStart), min(n.hw, peer.hw, common(n.history, peer.history))
	if peer == n || !peer.up || !w.inSync[peer.id] || low >= high {
		return false
	}
	from := low + w.r.Int64N(high-low)
	if w.r.IntN(4) == 0 {
		n.floor = max(n.floor, min(peer.floor, n.cleanUpTo))
	}
	if w.keeps(repairAboveFloors) {
		high = min(high, Disk{n.cleanUpTo, n.floor}.RepairableUpTo(Disk{peer.cleanUpTo, peer.floor}, from))
	}
	if from >= high {
		return false
	}
	if from < max(n.floor, peer.floor) {
		w.counts.repairsBelowFloors++
	}
	to := from + 1 + w.r.Int64N(high-from)
	n.log = slices.Concat(within(n.log, 0, from), within(peer.log, from, to), within(n.log, to, n.end()))
	n.cleanUpTo = min(n.cleanUpTo, max(from, n.floor))
	return true
}

// crash stops a broker or starts it again. A follower may lose its disk.
func (w *world) crash(n *node) bool {
	if !n.up {
		n.up = true
		w.learn(n)
		return true
	}
	n.up, n.manifest, n.sift, n.matched = false, nil, nil, -1
	if !w.keeps(durableFloor) {
		n.floor = 0
	}
	if n == w.leader {
		n.up = w.r.IntN(4) > 0
		return true
	}
	w.inSync[n.id] = false
	if w.r.IntN(8) == 0 {
		*n = node{id: n.id, matched: -1}
	}
	w.advance()
	return true
}

// lag takes a follower out of the ISR.
func (w *world) lag(n *node) bool {
	w.inSync[n.id] = n == w.leader
	w.advance()
	return true
}

// electCleanly makes a replica of the ISR the leader. It claims the tier when it first writes there.
func (w *world) electCleanly(n *node) bool {
	if !w.inSync[n.id] {
		return false
	}
	w.inSync[w.leader.id] = w.leader.up
	w.epoch, w.leader = w.epoch+1, n
	w.learn(n)
	w.advance()
	return true
}

// electUncleanly makes any replica the leader. It claims the tier before it takes a write.
func (w *world) electUncleanly(n *node) bool {
	if w.inSync[n.id] {
		return false
	}
	w.counts.uncleanElections++
	before := w.truth()
	w.epoch, w.leader, w.inSync = w.epoch+1, n, [brokers]bool{}
	w.inSync[n.id] = true
	w.learn(n)
	w.load(n)
	m := n.manifest.clone()
	m.epoch, m.claim = n.epoch, m.claim+1
	if agreed := common(n.history, m.history); agreed < m.end() && w.keeps(tierIsNeverCut) {
		w.beginAnew(n)
	} else if agreed < m.end() {
		w.cut(m, agreed)
	} else if w.keeps(outcomeIsFinal) && contradicts(n.history, m) {
		w.beginAnew(n)
	}
	w.apply(swap{after: w.manifest, manifest: m})
	w.load(n)
	w.forgetLost(common(before, n.history))
	w.hw = 0
	if w.keeps(outcomeIsFinal) {
		w.settle(n)
	}
	w.advance()
	return true
}

// contradicts reports whether a log ends a transaction that is open at the end of the tier otherwise than the tier says.
func contradicts(history []entry, m *manifest) bool {
	return len(m.objects) > 0 && slices.ContainsFunc(history[m.end():], func(e entry) bool {
		aborted := m.objects[len(m.objects)-1].aborts(e.producer, m.end()-1)
		return e.isMarker() && e.first < m.end() && aborted != (e.kind == abort)
	})
}

// settle writes the markers that the new leader lacks for transactions that have reached the tier.
func (w *world) settle(n *node) {
	m := n.manifest
	for producer := uint8(1); producer <= producers; producer++ {
		last, open := openTransaction(n.history, producer)
		if !open || last.first >= m.end() || len(m.objects) == 0 {
			continue
		}
		marker := entry{kind: commit, producer: producer, txn: last.txn, first: last.first}
		if m.objects[len(m.objects)-1].aborts(producer, m.end()-1) {
			marker.kind = abort
		}
		w.append(n, marker)
	}
}
