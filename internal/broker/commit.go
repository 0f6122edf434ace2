package broker

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition"
)

// offsetWait is a request that waits for one of the log's offsets to reach upTo.
type offsetWait struct {
	upTo int64 // exclusive end of the waiter's records
	// done runs once: with nil when upTo is reached, or with the reason why the wait has failed. It runs without locks and must not block.
	done func(error)
}

// expirer takes a wait off its replica's list and completes it with REQUEST_TIMED_OUT; a no-op when it has been
// completed already.
type expirer func()

// onCommitted calls done once: with nil when the high watermark reaches upTo, or with an error if the replica stops leading first. The
// result cancels the wait. It is nil if done has already run.
func (r *replica) onCommitted(epoch int32, upTo int64, done func(error)) expirer {
	return r.await(epoch, &r.waits.commits, offsetWait{upTo, done}, (*partition.Partition).HighWatermark)
}

// onFlushed is like onCommitted, but waits until this copy is durable.
func (r *replica) onFlushed(epoch int32, upTo int64, done func(error)) expirer {
	return r.await(epoch, &r.waits.flushes, offsetWait{upTo, done}, func(p *partition.Partition) int64 { return p.Durability().End() })
}

func (r *replica) await(epoch int32, list *waitList[offsetWait], c offsetWait, reached func(*partition.Partition) int64) expirer {
	w := &wait[offsetWait]{v: c}
	parked, err := r.park(epoch, list, w, reached)
	if !parked {
		c.done(err)
		return nil
	}
	return func() {
		r.waits.Lock()
		parked := w.parked
		list.remove(w)
		r.waits.Unlock()
		if parked {
			c.done(fmt.Errorf("%s: offset %d was not acknowledged in time: %w", r.tp, c.upTo-1, kerr.RequestTimedOut))
		}
	}
}

// park adds w to the list unless its outcome is already known. A concurrent change is either seen here or finds w (broker.B4).
func (r *replica) park(epoch int32, list *waitList[offsetWait], w *wait[offsetWait], reached func(*partition.Partition) int64) (parked bool, err error) {
	r.role.RLock()
	defer r.role.RUnlock()
	if !r.role.leads() || r.role.epoch != epoch {
		return false, r.notLeaderLocked()
	}
	r.waits.Lock()
	defer r.waits.Unlock()
	if reached(r.log()) >= w.v.upTo {
		return false, nil
	}
	list.push(w)
	return true, nil
}

// advanceHighWatermark moves the high watermark as far as the ISR allows and completes the waits that it passes. Call it without locks
// after every append, flush, follower fetch and ISR change.
func (r *replica) advanceHighWatermark() {
	r.role.RLock()
	if !r.role.leads() {
		r.role.RUnlock()
		return
	}
	moved, tooFew := r.moveHighWatermarkLocked()
	r.role.RUnlock()
	if moved {
		r.highWatermarkAdvanced(tooFew)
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
	o := r.log().Offsets()
	to := min(l.Advance(o.LogEnd, o.HighWatermark, time.Now()), max(end, o.HighWatermark))
	return r.log().SetHighWatermark(to), tooFew
}

// highWatermarkAdvanced answers the writers that the high watermark has passed, with tooFew, and wakes the consumers.
func (r *replica) highWatermarkAdvanced(tooFew error) {
	r.stored.HighWatermarkChanged()
	r.compaction.Committed()
	r.complete(&r.waits.commits, r.log().HighWatermark(), tooFew)
	r.wakeReaders(committed)
}

// Flushed implements logstore.Owner.
func (r *replica) Flushed(err error) {
	if err != nil {
		r.failWaiters(err)
		return
	}
	r.complete(&r.waits.flushes, r.log().Durability().End(), nil)
	r.advanceHighWatermark()
	if t := r.tier.Load(); t != nil {
		t.Flushed()
	}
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
	r.waits.Lock()
	due := list.removeIf(func(w offsetWait) bool { return w.upTo <= reached })
	r.waits.Unlock()
	for _, w := range due {
		w.done(err)
	}
}
