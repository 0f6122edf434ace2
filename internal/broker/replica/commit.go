package replica

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/broker/waitlist"
)

// Goal is what a writer waits for.
type Goal uint8

const (
	// UntilCommitted waits for the high watermark, as acks=all does.
	UntilCommitted Goal = iota
	// UntilFlushed waits for the sync of this replica alone.
	UntilFlushed
	// UntilLeased is for acks=1 on a leader that may have been replaced. The commit ends that wait too, because it shows that the
	// followers still copy from this leader.
	UntilLeased
	// UntilLeasedAndFlushed waits for both, or for the commit.
	UntilLeasedAndFlushed
	// untilDeleted waits until no live replica has records below the offset.
	untilDeleted
)

// Completer is a request that waits.
type Completer interface {
	// Done runs once: with nil when the goal is reached, or with the reason why the wait has failed. It runs without locks and must not block.
	Done(error)
}

// doneFunc makes a function a Completer.
type doneFunc func(error)

func (f doneFunc) Done(err error) { f(err) }

// Wait is the place of a request in a replica's lists. It must not be copied once it has begun.
type Wait struct {
	entry waitlist.Entry[*Wait]
	// upTo is the exclusive end of the request's records.
	upTo      int64
	goal      Goal
	completer Completer
}

// Await completes c when the records below upTo have reached a goal, or when the replica stops leading. epoch is that of the
// records. It reports false if c has been completed already.
func (r *Replica) Await(w *Wait, epoch int32, upTo int64, goal Goal, c Completer) (waiting bool) {
	w.upTo, w.goal, w.completer = upTo, goal, c
	var err error
	// A resignation or a commit is either seen here, or finds the wait in its list (replica.R2).
	r.role.RLock()
	if role := r.role.viewLocked(); role.Kind.Leads() && role.Epoch == epoch {
		waiting = r.waits.addUnlessReached(w, r.Log())
	} else { // Another leader may have replaced the records meanwhile, so the high watermark says nothing about them.
		err = r.notLeader(role)
	}
	r.role.RUnlock()
	if !waiting {
		c.Done(err)
	}
	return waiting
}

// Expire completes a wait with REQUEST_TIMED_OUT, unless it is over. The records stay in the log, and may still be committed.
func (r *Replica) Expire(w *Wait) {
	if r.waits.remove(w) {
		w.completer.Done(fmt.Errorf("%s: offset %d was not acknowledged in time: %w", r.Name, w.upTo-1, kerr.RequestTimedOut))
	}
}

// OnCommitted is Await for the commit, with a function. The result expires the wait. It is nil if done has already run.
func (r *Replica) OnCommitted(epoch int32, upTo int64, done func(error)) (expire func()) {
	return r.awaitFunc(epoch, upTo, UntilCommitted, done)
}

func (r *Replica) awaitFunc(epoch int32, upTo int64, goal Goal, done func(error)) (expire func()) {
	w := &Wait{}
	if !r.Await(w, epoch, upTo, goal, doneFunc(done)) {
		return nil
	}
	return func() { r.Expire(w) }
}

// advanceHighWatermark moves a leader's high watermark as far as the ISR allows, and completes the waits that it passes. Call it
// without locks after every append, sync, fetch of a follower and change of the ISR.
func (r *Replica) advanceHighWatermark(held *Wakeups) {
	r.role.RLock()
	if !r.Leads() {
		r.role.RUnlock()
		return
	}
	end, syncDue := r.countedEnd()
	if syncDue { // A new leader may have records for which nobody has requested a sync.
		r.Stored.RequestSync()
	}
	moved, tooFew := r.inSync.moveHighWatermark(r.Log(), r.State(), end)
	r.role.RUnlock()
	if moved {
		var err error
		if tooFew {
			err = fmt.Errorf("%s: the in-sync replicas fell below min.insync.replicas after the append: %w", r.Name, kerr.NotEnoughReplicasAfterAppend)
		}
		r.highWatermarkAdvanced(err, held)
	}
	if r.deleting.Load() > 0 {
		r.completeDeletes()
	}
}

// highWatermarkAdvanced answers the writers that the high watermark has passed, with outcome, and wakes the consumers.
func (r *Replica) highWatermarkAdvanced(outcome error, held *Wakeups) {
	r.host.Moved(Committed)
	r.waits.complete(UntilCommitted, r.Log().HighWatermark(), outcome)
	r.notifyReaders(committed, held)
}

// Flushed implements logstore.Owner.
func (r *Replica) Flushed(err error) {
	if err != nil {
		r.FailWaiters(err)
		return
	}
	synced := r.Log().Durability().End()
	r.advanceHighWatermark(nil) // This comes first, so that whoever is answered next finds the records committed.
	r.waits.complete(UntilFlushed, synced, nil)
	r.host.Moved(Synced)
}

// LeaseReturned answers the writes that have waited for the broker's lease, so that a follower which is down or behind does not delay
// them. It asks isHeld for each of them, because the broker may have paused since the caller has looked.
func (r *Replica) LeaseReturned(isHeld func() bool) { r.waits.releaseLeased(r.Stored, isHeld) }

// FailWaiters answers every waiting writer with err, and makes the readers check again.
func (r *Replica) FailWaiters(err error) {
	for _, goal := range [...]Goal{UntilCommitted, UntilFlushed, untilDeleted} {
		r.waits.complete(goal, math.MaxInt64, err)
	}
	r.WakeReaders()
}
