package broker

import (
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/broker/waitlist"
	"github.com/kbroker/kbroker/partition"
)

// A Watch tells a fetch session which of its partitions have changed. The cost of a request then depends on the changes and not on the size
// of the session: a follower of thousands of idle partitions is one waiting request.
//
//	                 answered, and nothing is left to tell (FetchedPartition.Quiet)
//	named in each request ----------------------------------------------------------> left out, waited for
//	                      <----------------------------------------------------------
//	                        it moved: the request that waits takes it up, or the next one
//
// A client that names all its partitions in every request may have an implicit session, whose quiet partitions stay in the request
// without being read. A request without any session has a Watch of its own, for as long as it waits.
//
// Invariants:
//
//	broker.W1  A partition is on its replica's list before the read that finds it quiet, so no later change is missed.
//	broker.W2  A write costs a waiting request constant time and no read. It adds the bytes that it may have made readable to a
//	    count, and wakes the request once that is enough. The count may be too high but never too low.
//	broker.W3  Only the newest request of a session receives changes. The client never reads the answer to an older one.
//	broker.W4  A request that holds back a wake-up delays only its own changes. Whoever wakes a fetch neither reads nor sends for it.
//
// The zero value is ready and safe for concurrent use. Its lock is a leaf: take it last and call nothing under it that locks.
type Watch struct {
	timer sessionTimer

	mu struct {
		sync.Mutex
		op     waiter           // the newest request
		number uint64           // of that request, from 1
		begun  time.Time        // when that came
		parked bool             // it waits to be woken
		missed bool             // it is due, but it was not waiting or its wake-up is held back
		heldBy *replica.Wakeups // the last request that has held back a wake-up, until it releases that
		moved  waitlist.List[*Watched]
		// gained is the sum of Watched.gained. The request is woken when that reaches missing, which is positive.
		gained, missing int64
	}
}

// waiter is a *fetchOp and publisher a *hosted. If a Watch named those types, each package that handles a FetchRequest would compile
// the generic types of the whole broker again.
type (
	waiter interface {
		replica.Waker
		expire()
	}
	publisher interface {
		Unsubscribe(*replica.Subscription, partition.Isolation)
	}
)

// Watched is a partition of a Watch. It must not be copied.
type Watched struct {
	watch *Watch
	// subscription is in a list of the replica, and is guarded by that.
	subscription replica.Subscription

	// Guarded by the Watch.
	movedEntry waitlist.Entry[*Watched] // in the list of those that have moved
	last       FetchPartition           // what was last asked
	request    uint64                   // the number of the last request that it was part of; a pointer would keep that request in memory
	lastFetch  time.Time                // see LastFetch
	replica    publisher
	seen       seen
	gained     int64 // at most so many bytes have become readable since the last read; 0 unless it has moved
	index      int32 // in the partitions of that request
	bound      partition.Isolation
	removed    bool
	full       bool // the last read has reached the partition's limit, so more records add nothing
}

// seen is where the last read of a partition has ended.
type seen struct {
	// log is the one that was read. The way to it through the replica would cost a wide request more cache misses.
	log *partition.Partition
	// offset is the bound of that read. A change that does not raise it brings no records.
	offset int64
	// next is the position of the first byte that was not read.
	next partition.Position
}

// unseen makes any change wake the request.
var unseen = seen{offset: model.NoOffset, next: partition.Position{Byte: -1}}

// Add makes p a partition of the Watch.
func (w *Watch) Add(p *Watched) { p.watch, p.subscription.Value, p.movedEntry.Value = w, p, p }

// SetRequest stores what the session asks of the partition.
func (p *Watched) SetRequest(asked *FetchPartition) {
	p.watch.mu.Lock()
	defer p.watch.mu.Unlock()
	p.last = *asked
	p.last.Watched = p
}

// Request returns what was last asked of the partition. It leaves out the error, which applies to one request only.
func (p *Watched) Request() FetchPartition {
	p.watch.mu.Lock()
	defer p.watch.mu.Unlock()
	asked := p.last
	asked.Err = nil
	return asked
}

// Remove takes a partition out.
func (w *Watch) Remove(p *Watched) {
	w.mu.Lock()
	p.lastFetch = p.lastFetchLocked()
	p.removed = true
	p.clearMovedLocked()
	r, bound := p.replica, p.bound
	w.mu.Unlock()
	if r != nil {
		r.Unsubscribe(&p.subscription, bound)
	}
}

// clearMovedLocked takes a partition off the list of those that have moved.
func (p *Watched) clearMovedLocked() {
	p.watch.mu.moved.Remove(&p.movedEntry)
	p.watch.mu.gained -= p.gained
	p.gained = 0
}

// AppendMoved appends the partitions, as they were last asked for, that have moved since the last call.
func (w *Watch) AppendMoved(out []FetchPartition) []FetchPartition {
	w.mu.Lock()
	defer w.mu.Unlock()
	out = slices.Grow(out, w.mu.moved.Len())
	for e := w.mu.moved.First(); e != nil; e = w.mu.moved.First() {
		e.Value.clearMovedLocked()
		out = append(out, e.Value.last)
	}
	return out
}

// begin makes op the newest request.
func (w *Watch) begin(op waiter, req *FetchRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.op, w.mu.begun, w.mu.parked, w.mu.missed = op, time.Now(), false, false
	w.mu.missing = max(1, int64(req.MinBytes))
	w.mu.number++
	for i := range req.Partitions {
		p := &req.Partitions[i]
		watched := p.Watched
		if watched == nil {
			continue
		}
		watched.request, watched.index = w.mu.number, int32(i)
		namedQuiet := i < len(req.Results) && req.Results[i].Quiet
		switch {
		case namedQuiet && watched.last == *p:
			watched.reportQuietLocked(&req.Results[i])
		case namedQuiet:
			watched.last, req.Results[i].Quiet = *p, false
		default:
			watched.last = *p
		}
	}
}

// reportQuietLocked fills in the result of a partition that was quiet, and tells whether it still is. It looks at the log's
// offsets, because a producer can get its answer just before the Watch hears of the records.
func (p *Watched) reportQuietLocked(res *FetchedPartition) {
	o := p.seen.log.Offsets()
	res.reset()
	res.Read.HighWatermark, res.Read.LastStableOffset, res.Read.LogStartOffset = o.HighWatermark, o.LastStable, o.LogStart
	res.Read.LogEndOffset = o.LogEnd
	res.Quiet = p.last.Offset >= res.Read.End(p.bound)
}

// drainMoved adds to a request the changed partitions that it lacks, and marks the results of the others as not quiet. Unless indexes
// is nil, it appends the index of every changed partition to it. A later change wakes the request or makes park fail.
func (w *Watch) drainMoved(op waiter, req *FetchRequest, results []FetchedPartition, indexes *[]int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.op != op {
		return
	}
	w.mu.missed = false
	for left := w.mu.moved.Len(); left > 0; left-- {
		p := w.mu.moved.First().Value
		p.clearMovedLocked()
		if p.request != w.mu.number {
			p.request, p.index = w.mu.number, int32(len(req.Partitions))
			req.Partitions = append(slices.Grow(req.Partitions, left), p.last)
		}
		if int(p.index) < len(results) {
			results[p.index].Quiet = false
		}
		if indexes != nil {
			*indexes = append(*indexes, p.index)
		}
	}
}

// park lets a request wait for the missing bytes, unless the changes since drainMoved may be enough for it.
func (w *Watch) park(op waiter, missing int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.op != op {
		return true // a superseded request ends by its timeout (broker.W3)
	}
	w.mu.missing = int64(missing)
	w.mu.parked = !w.mu.missed && w.mu.gained < w.mu.missing
	return w.mu.parked
}

// NotifyHighWatermark records a change that a follower learns with its next answer. That is due now only if the follower waits for
// this high watermark. The caller must wake the result, unless it is nil.
func (p *Watched) NotifyHighWatermark(highWatermark int64, held *replica.Wakeups) replica.Waker {
	p.watch.mu.Lock()
	defer p.watch.mu.Unlock()
	p.markMovedLocked()
	if p.removed || !p.last.awaits(highWatermark) {
		return nil
	}
	return p.watch.dueLocked(held)
}

// dueLocked makes the newest request read again. The caller must wake the result, unless it is nil.
func (w *Watch) dueLocked(held *replica.Wakeups) replica.Waker {
	if w.mu.parked && held == nil {
		w.mu.parked = false
		return w.mu.op
	}
	w.mu.missed = true
	if w.mu.parked && w.mu.heldBy != held {
		w.mu.heldBy = held
		held.Hold(w)
	}
	return nil
}

// WakeIfDue implements replica.Session.
func (w *Watch) WakeIfDue(heldBy *replica.Wakeups) {
	w.mu.Lock()
	if w.mu.heldBy == heldBy {
		w.mu.heldBy = nil
	}
	op, due := w.mu.op, w.mu.parked && w.mu.missed
	if due {
		w.mu.parked = false
	}
	w.mu.Unlock()
	if due {
		op.Wake()
	}
}

func (p *Watched) markMovedLocked() {
	if !p.movedEntry.Listed() && !p.removed {
		p.lastFetch = p.lastFetchLocked()
		p.watch.mu.moved.Push(&p.movedEntry)
	}
}

// Notify implements replica.Reader.
func (p *Watched) Notify(end replica.LogEnd, held *replica.Wakeups) (_ replica.Waker, mustRead bool) {
	w := p.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	p.markMovedLocked()
	switch {
	case p.removed:
		return nil, true
	case end.Known && p.countLocked(&end) && w.mu.gained < w.mu.missing:
		return nil, false
	}
	return w.dueLocked(held), true
}

// countLocked updates the bytes that the partition has gained, or reports that only a read can tell. It counts up to the
// log end, because the positions of the other bounds are not known without a read.
func (p *Watched) countLocked(end *replica.LogEnd) bool {
	readable := end.Offsets.HighWatermark
	switch p.bound {
	case partition.LogEnd:
		readable = end.Offsets.LogEnd
	case partition.LastStable:
		readable = end.Offsets.LastStable
	case partition.HighWatermark:
	}
	if readable <= p.seen.offset {
		return true
	}
	next := p.seen.next
	if next.Byte < 0 || next.Segment != end.Position.Segment || next.Byte > end.Position.Byte {
		return false
	}
	if !p.full {
		gained := end.Position.Byte - next.Byte
		p.watch.mu.gained += gained - p.gained
		p.gained = gained
	}
	return true
}

// LastFetch implements isr.Session.
func (p *Watched) LastFetch() time.Time {
	p.watch.mu.Lock()
	defer p.watch.mu.Unlock()
	return p.lastFetchLocked()
}

func (p *Watched) lastFetchLocked() time.Time {
	if p.movedEntry.Listed() || p.removed || p.request == p.watch.mu.number {
		return p.lastFetch
	}
	return p.watch.mu.begun
}

// subscribe adds a partition to its replica's list. It must precede the read (broker.W1), and setSeen must follow that. It
// returns where the last read has ended.
func (op *fetchOp) subscribe(r *hosted, p *Watched) (next partition.Position) {
	b := op.bound()
	p.watch.mu.Lock()
	if p.watch.mu.op != op { // broker.W3
		p.watch.mu.Unlock()
		return unseen.next
	}
	p.clearMovedLocked()
	old, oldBound, next := p.replica, p.bound, p.seen.next
	p.replica, p.bound, p.seen = r, b, unseen
	p.watch.mu.Unlock()
	if old != nil && (old != r || oldBound != b) {
		old.Unsubscribe(&p.subscription, oldBound)
	}
	r.Subscribe(&p.subscription, b)
	return next
}

// setSeen stores where a read of the replica has ended.
func (op *fetchOp) setSeen(r *hosted, p *Watched, s seen, full bool) {
	p.watch.mu.Lock()
	if p.watch.mu.op == op {
		p.seen, p.full = s, full
	}
	removed, bound := p.removed, p.bound
	p.watch.mu.Unlock()
	if removed { // Remove may have come before subscribe
		r.Unsubscribe(&p.subscription, bound)
	}
}
