package broker

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// offsetWait is a request that waits for one of the log's offsets to reach upTo.
type offsetWait struct {
	upTo int64 // exclusive end of the waiter's records
	completer
}

type completer interface {
	// done runs once: with nil when the offset is reached, or with the reason why the wait has failed. It runs without locks and must not block.
	done(error)
}

// doneFunc makes a function a completer.
type doneFunc func(error)

func (f doneFunc) done(err error) { f(err) }

// writeWait is a writer that waits until its records are committed, or durable on this replica. It must not be copied once it has begun.
type writeWait struct {
	entry wait[offsetWait]
	r     *replica
	until writeGoal
}

// writeGoal is what a writer waits for.
type writeGoal uint8

const (
	untilCommitted writeGoal = iota
	untilFlushed
	// These are reached by the commit too, and wait in its list; see leaseWaits.
	untilLeased
	untilLeasedAndFlushed
)

// expirer takes a wait off its replica's list and completes it with REQUEST_TIMED_OUT; a no-op when it has been
// completed already.
type expirer func()

// onCommitted calls done once: with nil when the high watermark reaches upTo, or with an error if the replica stops leading first. The
// result cancels the wait. It is nil if done has already run.
func (r *replica) onCommitted(epoch int32, upTo int64, done func(error)) expirer {
	w := &writeWait{r: r, until: untilCommitted}
	if !w.begin(epoch, offsetWait{upTo, doneFunc(done)}) {
		return nil
	}
	return w.expire
}

// begin reports whether the writer has to wait. Otherwise it has been completed.
func (w *writeWait) begin(epoch int32, c offsetWait) bool {
	w.entry.v = c
	parked, err := w.park(epoch)
	if !parked {
		c.done(err)
	}
	return parked
}

// park lists the wait unless its outcome is already known. A concurrent change is either seen here or finds it (broker.B4).
func (w *writeWait) park(epoch int32) (parked bool, err error) {
	r := w.r
	r.role.RLock()
	defer r.role.RUnlock()
	if !r.role.leads() || r.role.epoch != epoch {
		return false, r.notLeaderLocked()
	}
	r.waits.Lock()
	defer r.waits.Unlock()
	if w.reached() >= w.entry.v.upTo {
		return false, nil
	}
	w.list().push(&w.entry)
	return true, nil
}

func (w *writeWait) reached() int64 {
	if w.until == untilFlushed {
		return w.r.log().Durability().End()
	}
	return w.r.log().HighWatermark()
}

func (w *writeWait) list() *waitList[offsetWait] {
	if w.until == untilFlushed {
		return &w.r.waits.flushes
	}
	return &w.r.waits.commits
}

// expire is the expirer of the wait.
func (w *writeWait) expire() {
	w.r.waits.Lock()
	parked := w.entry.parked
	w.list().remove(&w.entry)
	w.r.waits.Unlock()
	if c := w.entry.v; parked {
		c.done(fmt.Errorf("%s: offset %d was not acknowledged in time: %w", w.r.tp, c.upTo-1, kerr.RequestTimedOut))
	}
}

// advanceHighWatermark moves the high watermark as far as the ISR allows and completes the waits that it passes. Call it without locks
// after every append, flush, follower fetch and ISR change.
func (r *replica) advanceHighWatermark(held *wakeups) {
	r.role.RLock()
	if !r.role.leads() {
		r.role.RUnlock()
		return
	}
	moved, tooFew := r.moveHighWatermarkLocked()
	r.role.RUnlock()
	if moved {
		r.highWatermarkAdvanced(tooFew, held)
	}
	if r.deleting.Load() > 0 {
		r.completeDeletes()
	}
}

// moveHighWatermarkLocked moves a leader's high watermark. tooFew is the error for the writes that it passes if the ISR is below
// min.insync.replicas.
func (r *replica) moveHighWatermarkLocked() (moved bool, tooFew error) {
	end, flushDue := r.syncedEnd()
	if flushDue {
		r.stored.RequestSync()
	}
	if len(r.partitionState().Replicas) < 2 {
		return r.log().RaiseHighWatermark(end), nil // appends do not exclude each other here
	}
	r.insync.Lock()
	defer r.insync.Unlock()
	l := r.insync.leader
	if l == nil {
		return false, nil
	}
	if l.BelowMinAfter() {
		tooFew = fmt.Errorf("%s: the in-sync replicas fell below min.insync.replicas after the append: %w", r.tp, kerr.NotEnoughReplicasAfterAppend)
	}
	o, now := r.log().Offsets(), time.Now()
	r.insync.sample.Appended(o.LogEnd, r.b.o.NodeID, l.ISR(), now)
	to := min(l.Advance(o.LogEnd, o.HighWatermark, now), max(end, o.HighWatermark))
	return r.log().SetHighWatermark(to), tooFew
}

// highWatermarkAdvanced answers the writers that the high watermark has passed, with tooFew, and wakes the consumers.
func (r *replica) highWatermarkAdvanced(tooFew error, held *wakeups) {
	r.stored.HighWatermarkChanged()
	r.compaction.Committed()
	r.complete(&r.waits.commits, r.log().HighWatermark(), tooFew)
	r.notifyReaders(committed, held)
}

// Flushed implements logstore.Owner.
func (r *replica) Flushed(err error) {
	if err != nil {
		r.failWaiters(err)
		return
	}
	synced := r.log().Durability().End()
	r.advanceHighWatermark(nil) // This comes first, so that whoever is answered next finds the records committed.
	r.complete(&r.waits.flushes, synced, nil)
	if t := r.tier.Load(); t != nil {
		t.Flushed()
	}
}

// hasWaitingWriter is false if all producers use acks=1 or acks=0, and the broker has its lease.
func (r *replica) hasWaitingWriter() bool {
	r.waits.Lock()
	defer r.waits.Unlock()
	return r.waits.commits.head != nil
}

// failWaiters answers every parked writer with err, and makes the readers check again.
func (r *replica) failWaiters(err error) {
	r.complete(&r.waits.commits, math.MaxInt64, err)
	r.complete(&r.waits.flushes, math.MaxInt64, err)
	r.complete(&r.waits.deletes, math.MaxInt64, err)
	r.wakeReaders(anything)
}

// complete ends the waits in a list that are for offsets up to reached.
func (r *replica) complete(list *waitList[offsetWait], reached int64, err error) {
	var few [8]offsetWait
	r.waits.Lock()
	due := list.removeIf(few[:0], func(w offsetWait) bool { return w.upTo <= reached })
	r.waits.Unlock()
	for _, w := range due {
		w.done(err)
	}
}
