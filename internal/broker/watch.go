package broker

import (
	"slices"
	"sync"
	"time"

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
// A request without a session has a Watch of its own, for as long as it waits.
//
// Invariants:
//
//	W1  A partition is on its replica's list before the read that finds it quiet, so no later change is missed.
//	W2  A waiting request is woken once, and then reads every partition that has changed.
//	W3  Only the newest request of a session receives changes. The client never reads the answer to an older one.
//
// The zero value is ready and safe for concurrent use. Its lock is a leaf: take it last and call nothing under it.
type Watch struct {
	mu struct {
		sync.Mutex
		op     *fetchOp  // the newest request
		number uint64    // of that request, from 1
		begun  time.Time // when that came
		parked bool      // it waits to be woken
		missed bool      // something moved while it was not waiting
		moved  waitList[*Watched]
	}
}

// Watched is a partition of a Watch. It must not be copied.
type Watched struct {
	watch *Watch
	entry wait[*Watched] // in a list of the replica, guarded by replica.waits

	// Guarded by the Watch.
	movedEntry wait[*Watched] // in the list of those that have moved
	last       FetchPartition // what was last asked
	request    uint64         // the number of the last request that it was part of; a pointer would keep that request in memory
	lastFetch  time.Time      // see LastFetch
	replica    *replica
	tail       bool // waits for the log end
	removed    bool
}

// Add makes p a partition of the Watch.
func (w *Watch) Add(p *Watched) { p.watch, p.entry.v, p.movedEntry.v = w, p, p }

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
	w.mu.moved.remove(&p.movedEntry)
	r, tail := p.replica, p.tail
	w.mu.Unlock()
	if r != nil {
		r.unsubscribe(p, tail)
	}
}

// Moved returns the partitions, as they were last asked for, that have moved since the last call.
func (w *Watch) Moved() []FetchPartition {
	w.mu.Lock()
	defer w.mu.Unlock()
	moved := w.mu.moved.removeIf(func(*Watched) bool { return true })
	out := slices.Grow([]FetchPartition(nil), len(moved))
	for _, p := range moved {
		out = append(out, p.last)
	}
	return out
}

// begin makes op the newest request.
func (w *Watch) begin(op *fetchOp) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.op, w.mu.begun, w.mu.parked, w.mu.missed = op, time.Now(), false, false
	w.mu.number++
	for i := range op.req.Partitions {
		if p := &op.req.Partitions[i]; p.Watched != nil {
			p.Watched.request, p.Watched.last = w.mu.number, *p
		}
	}
}

// drainMoved appends to parts the changed partitions that are not in the request yet. A later change wakes the request or makes park fail.
func (w *Watch) drainMoved(op *fetchOp, parts []FetchPartition) []FetchPartition {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.op != op {
		return parts
	}
	w.mu.missed = false
	moved := w.mu.moved.removeIf(func(*Watched) bool { return true })
	for i, p := range moved {
		if p.request != w.mu.number {
			p.request = w.mu.number
			parts = append(slices.Grow(parts, len(moved)-i), p.last)
		}
	}
	return parts
}

// park lets a request wait, unless a partition has changed since drainMoved.
func (w *Watch) park(op *fetchOp) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.op != op {
		return true // a superseded request ends by its timeout (W3)
	}
	w.mu.parked = !w.mu.missed
	return w.mu.parked
}

// markMoved records a change. If wake is set, it returns the parked request, which the caller must retry.
func (p *Watched) markMoved(wake bool) *fetchOp {
	w := p.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if !p.movedEntry.parked && !p.removed {
		p.lastFetch = p.lastFetchLocked()
		w.mu.moved.push(&p.movedEntry)
	}
	switch {
	case !wake:
		return nil
	case w.mu.parked:
		w.mu.parked = false
		return w.mu.op
	}
	w.mu.missed = true
	return nil
}

// LastFetch implements isr.Session.
func (p *Watched) LastFetch() time.Time {
	p.watch.mu.Lock()
	defer p.watch.mu.Unlock()
	return p.lastFetchLocked()
}

func (p *Watched) lastFetchLocked() time.Time {
	if p.movedEntry.parked || p.removed || p.request == p.watch.mu.number {
		return p.lastFetch
	}
	return p.watch.mu.begun
}

// subscribe adds the partition to its replica's list. It must precede the read (W1).
func (p *Watched) subscribe(r *replica, b partition.Bound) {
	tail := b == partition.LogEnd
	p.watch.mu.Lock()
	p.watch.mu.moved.remove(&p.movedEntry)
	old, wasTail := p.replica, p.tail
	p.replica, p.tail = r, tail
	p.watch.mu.Unlock()
	if old != nil && (old != r || wasTail != tail) {
		old.unsubscribe(p, wasTail)
	}
	r.waits.Lock()
	if !p.entry.parked {
		r.readers(tail).push(&p.entry)
	}
	r.waits.Unlock()
	p.watch.mu.Lock()
	removed := p.removed
	p.watch.mu.Unlock()
	if removed { // removed meanwhile
		r.unsubscribe(p, tail)
	}
}

// readers returns the list of fetches that wait for the log end (tail) or for the high watermark.
func (r *replica) readers(tail bool) *waitList[*Watched] {
	if tail {
		return &r.waits.tails
	}
	return &r.waits.reads
}

func (r *replica) unsubscribe(p *Watched, tail bool) {
	r.waits.Lock()
	r.readers(tail).remove(&p.entry)
	r.waits.Unlock()
}

// movement is the kind of change that wakes readers.
type movement int

const (
	logEnd    movement = iota // records were appended
	committed                 // the high watermark moved
	outOfSync                 // a follower may have left the ISR, and its session must read the partition again for it to rejoin
	anything                  // the role or the log start changed, or the log failed
)

// wakeReaders retries the fetches that wait for such a change. Call it without locks.
func (r *replica) wakeReaders(m movement) {
	var few [4]*fetchOp
	ops := few[:0]
	r.waits.Lock()
	if m == committed || m == anything {
		ops = wakeList(&r.waits.reads, ops)
		for e := r.waits.observers.head; e != nil; e = e.next {
			e.v.Wake()
		}
	}
	if m == logEnd || m == anything {
		ops = wakeList(&r.waits.tails, ops)
	} else {
		for e := r.waits.tails.head; e != nil; e = e.next {
			e.v.markMoved(false) // followers hear of it with the next answer
		}
	}
	r.waits.Unlock()
	for _, op := range ops {
		op.tryComplete(false)
	}
}

// wakeList empties a list and appends the requests to retry. They subscribe again before they read.
func wakeList(l *waitList[*Watched], ops []*fetchOp) []*fetchOp {
	for e := l.head; e != nil; e = l.head {
		l.remove(e)
		if op := e.v.markMoved(true); op != nil {
			ops = append(ops, op)
		}
	}
	return ops
}
