package permit

import (
	"sync"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// minRetry and maxRetry bound the pause after a coordinator or the controller could not be asked. The topic's interval bounds it too,
	// because a hold that has ended meanwhile needs no answer.
	minRetry = time.Second
	maxRetry = time.Minute
)

// Replica is the replica that a Leader acts for.
type Replica interface {
	Name() model.TopicPartition
	ID() model.PartitionID
	// Facts calls Gather.
	Facts(img *metadata.Image, now time.Time) *Facts
	// Has is false once the replica has left the leader epoch of that Leader, or the broker.
	Has(*Leader) bool
	// CheckAt asks for another Leader.Offer at that time, or earlier.
	CheckAt(time.Time)
}

// Leader issues the permits of one partition in one leader epoch. It is safe for concurrent use, and its methods do no I/O.
type Leader struct {
	issuer  *Issuer
	replica Replica
	epoch   int32

	mu sync.Mutex
	// tombstones are those of the last Offer.
	tombstones Tombstones
	// belowLimit and belowGroup divide the runs in which the replicas' limit and the slowest group stand.
	belowLimit, belowGroup search

	// hold knows whether another question would get the same answer as the last.
	hold coord.Hold
	// held is set if a group was in the way of the last question. The next one then waits for askAt, because a group that commits
	// every second would otherwise cause a permit every second, and each permit costs a pass on every replica.
	held  bool
	askAt time.Time
	// onlyNamed is set if that question was not about all groups.
	onlyNamed bool

	// queued is set while the Issuer has the partition.
	queued bool
	// replaced is the record that the controller has just replaced. This broker's metadata show it a little longer, and the leader
	// would write its permit again. So it waits for the new one, but no longer than awaitUntil.
	replaced   *metadata.Removal
	awaitUntil time.Time
	// failures counts consecutive failures since failingSince, and obstacle describes the last one.
	failures     int
	failingSince time.Time
	obstacle     string
	retryAt      time.Time
}

// Offer tells the leader which tombstones its log has now. It has a permit issued if one is due, and arranges the next check.
func (l *Leader) Offer(t Tombstones, f *Facts) {
	l.mu.Lock()
	l.tombstones = t
	work, next := l.planLocked(f)
	enqueue := work && !l.queued
	l.queued = l.queued || work
	l.mu.Unlock()
	if enqueue {
		l.issuer.add(l)
	}
	if !next.IsZero() {
		l.replica.CheckAt(next)
	}
}

// planLocked reports whether there is something to ask or to write now. next is when time alone may change that, or zero.
func (l *Leader) planLocked(f *Facts) (work bool, next time.Time) {
	if f.recorded == l.replaced && f.now.Before(l.awaitUntil) {
		return false, l.awaitUntil
	}
	d := l.dueLocked(f)
	_, worthWriting := recordFor(&l.tombstones, f, l.epoch, d.free)
	l.forgetEndedWaitsLocked(d, worthWriting)

	next = f.sooner(nextDue(&l.tombstones, f), l.retryAt)
	if d.needsQuestion() && !l.hold.Blocked() {
		next = f.sooner(next, l.askAt)
	}
	work = worthWriting || l.shouldAskLocked(f, d)
	return work && !f.now.Before(l.retryAt), next
}

func (l *Leader) dueLocked(f *Facts) (d due) {
	d, l.belowLimit = dueNow(&l.tombstones, f, l.belowLimit)
	return d
}

// shouldAskLocked reports whether a question to the coordinators is needed, and could bring anything new.
func (l *Leader) shouldAskLocked(f *Facts, d due) bool {
	return d.needsQuestion() && !l.hold.Blocked() && !f.now.Before(l.askAt)
}

// forgetEndedWaitsLocked covers the waits that end without a word from a coordinator or the controller.
func (l *Leader) forgetEndedWaitsLocked(d due, worthWriting bool) {
	// The end of a hold, retention or a newer value of the key may have ended the wait, or have made it one for other groups.
	if l.held && (!d.needsQuestion() || d.onlyNamed != l.onlyNamed) {
		l.held = false
		l.hold.Outdate()
	}
	if !d.needsQuestion() && !worthWriting {
		l.failures, l.obstacle = 0, ""
	}
}

// begin decides anew, because the partition has waited in the queue. It returns the offset that needs no question, and the inquiry
// that may raise it, or nil, with the patterns of its groups. isNewest reports whether the facts are still those of the newest image.
func (l *Leader) begin(f *Facts, coordinators int, isNewest func() bool) (free int64, q *coord.Inquiry, groups []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := l.dueLocked(f)
	if !l.shouldAskLocked(f, d) {
		return d.free, nil, nil
	}
	q = l.hold.Ask(d.ifGroupsAgree, l.tombstones.CompactedBelow, coordinators)
	if !isNewest() { // The config may have changed before the inquiry began, which would then miss that event.
		l.hold.Outdate()
	}
	l.onlyNamed = d.onlyNamed
	if d.onlyNamed {
		return d.free, q, f.config.HeldGroups
	}
	return d.free, q, allGroups
}

// conclude returns the offset below which the groups let tombstones go. A coordinator that has not answered may have the slowest
// group, so nothing goes without it (G2).
func (l *Leader) conclude(f *Facts, q *coord.Inquiry) (below int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slowest, allAnswered := l.hold.Conclude(q)
	if !allAnswered {
		return f.floor()
	}
	l.held = slowest < q.Question()
	if !l.held {
		return slowest
	}
	l.askAt = f.now.Add(f.interval)
	below, l.belowGroup = dueEnd(&l.tombstones, f.floor(), slowest, f.now.UnixMilli(), l.belowGroup)
	return below
}

func (l *Leader) record(f *Facts, below int64) (next metadata.Removal, worthWriting bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return recordFor(&l.tombstones, f, l.epoch, below)
}

// end notes the outcome of an attempt. It can both have written a record and have failed, as when a timeout permits some removals while
// a coordinator is down.
func (l *Leader) end(a *attempt, now time.Time) {
	l.mu.Lock()
	l.queued = false
	if a.written {
		l.replaced, l.awaitUntil = a.facts.recorded, now.Add(requestTimeout)
	}
	if a.err == nil {
		l.failures, l.obstacle = 0, ""
	} else {
		l.hold.Outdate() // What the groups have allowed is lost with the attempt.
		l.askAt = time.Time{}
		l.retryAt = now.Add(loop.NthBackoff(l.failures, minRetry, min(max(a.facts.interval, minRetry), maxRetry)))
		if l.failures == 0 {
			l.failingSince = now
		}
		l.failures++
		l.obstacle = a.err.Error()
	}
	l.mu.Unlock()
	l.replica.CheckAt(now)
}

// GroupMoved outdates what the coordinators have answered. Without it, a removal would never resume (G9). l may be nil.
func (l *Leader) GroupMoved() { l.outdate(false) }

// AskAgainNow is GroupMoved for a change of the configs or the coordinators, after which the next question does not wait. l may be nil.
func (l *Leader) AskAgainNow() { l.outdate(true) }

func (l *Leader) outdate(endPauses bool) {
	if l == nil {
		return
	}
	l.mu.Lock()
	waits := l.waitsLocked()
	l.hold.Outdate()
	if endPauses {
		l.askAt, l.retryAt = time.Time{}, time.Time{}
	}
	l.mu.Unlock()
	if waits {
		l.replica.CheckAt(time.Now())
	}
}

func (l *Leader) waitsLocked() bool { return l.held || l.failures > 0 }

// Waits reports whether a group or a failure delays a permit. l may be nil.
func (l *Leader) Waits() bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waitsLocked()
}

// NextPermit returns when the next tombstones become due. It returns false if time alone will not bring a permit. l may be nil.
func (l *Leader) NextPermit(f *Facts) (at time.Time, ok bool) {
	if l == nil {
		return at, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waitsLocked() || l.tombstones.First >= l.tombstones.limit() {
		return at, false
	}
	if ms, ok := nextUnwanted(&l.tombstones, f); ok {
		return time.UnixMilli(ms), true
	}
	at = nextDue(&l.tombstones, f) // The tombstone of an erased key may be left.
	return at, !at.IsZero()
}

// Busy reports whether the leader is about to store a request, or to permit the removal of a tombstone below an offset. It is false while
// a group or a failure is in the way. l may be nil.
func (l *Leader) Busy(f *Facts, below int64) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &l.tombstones
	if l.failures > 0 {
		return false
	}
	d := l.dueLocked(f)
	searches := !t.InTier && len(t.Runs) > 0 && (l.belowLimit.wanted || l.belowGroup.wanted)
	mayPermit := d.free > f.floor() || (d.needsQuestion() && !l.held) || searches
	return hasNewRequests(t, f) || (mayPermit && max(t.First, f.floor()) < below)
}

// RemovedBy returns a time by which the tombstones below an offset are removed, if no replica or named group is in the way. It returns
// false if some are left, and the metadata lack the erasure that asks for their removal. l may be nil.
func (l *Leader) RemovedBy(f *Facts, erasedBelow int64) (at time.Time, ok bool) {
	if l == nil || erasedBelow <= 0 {
		return at, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &l.tombstones
	isStored := f.recorded != nil && f.recorded.ErasedBelow >= erasedBelow
	stay := coord.Between(t.Horizons, max(t.First, f.floor()), erasedBelow)
	if t.CleanUpTo < erasedBelow || (len(stay) > 0 && !isStored) {
		return at, false
	}
	keep := t.KeepFacts(f.config, f.floor())
	ms := f.now.UnixMilli() + keep.RetentionMs // The readers' time may only just have begun.
	for _, run := range stay {
		ms = max(ms, run.DueMs+keep.KeepMs())
	}
	// Old times are kept coarsely, above all in a tier, and the last pass takes a moment too.
	return time.UnixMilli(ms + (keep.RetentionMs+keep.KeepMs())/10).Add(time.Minute), true
}

// Describe says from where a reader can safely resume, and since when a permit is late. The hold of a group that the topic does not name
// ends by itself, and so makes no permit late. l may be nil.
func (l *Leader) Describe(f *Facts, activeSegmentBase int64) *private.ReleaseState {
	state := &private.ReleaseState{SafeFrom: f.floor(), HeldSince: -1}
	if f.untracked { // Only the active segment is sure to have all its tombstones.
		state.SafeFrom = max(state.SafeFrom, activeSegmentBase)
	}
	if l == nil {
		return state
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	horizonMs, _ := coord.FirstDue(l.tombstones.Horizons, f.floor())
	switch {
	case l.dueLocked(f).ifGroupsAgree <= f.floor():
	case l.failures > 0:
		// Without a deadline the horizon may be a month old, and the restart of a coordinator must not look like a wait of that length.
		state.HeldSince, state.Obstacle = l.failingSince.UnixMilli(), l.obstacle
		if l.tombstones.KeepFacts(f.config, f.floor()).HasMaxLag {
			state.HeldSince = horizonMs
		}
	case l.held && l.onlyNamed:
		state.HeldSince = horizonMs
	}
	return state
}
