package compaction

import (
	"cmp"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/broker/compaction/schedule"
	"github.com/kbroker/kbroker/protocol/private"
)

// kbroker compaction run asks every replica to compact up to the high watermark, and repeats that until all have. So the offset is only
// a goal in memory, and each answer says what is still in the way. schedule/request.go has the rules for the work.
//
// The command also asks for the removal of the tombstones below that offset, which may come a day later. So the leader stores that part of
// the request in its permit, and so it does with the offset of an erased key's tombstone.

// Forced is the state of a replica that was asked to compact.
type Forced struct {
	// CleanUpTo is how far the replica is compacted. On the leader of a tiered topic it covers the tier.
	CleanUpTo int64
	// WaitsFor is empty once the offset is reached. NeedsOperator is set if waiting does not help.
	WaitsFor      string
	NeedsOperator bool
}

// Request handles a client's request. Once the replica is compacted that far, it waits for the removal of the tombstones that are due.
func (r *Replica) Request(target private.CompactTarget) private.CompactProgress {
	asked := coord.Requests{RemoveBelow: target.UpTo}
	if target.ForErasure {
		asked = coord.Requests{ErasedBelow: min(target.ErasedBelow, target.UpTo)}
	}
	if r.compacted() {
		logEnd := r.log.Partition().LogEndOffset()
		r.locked(func() { r.mu.requests = r.mu.requests.With(asked.Below(logEnd)) })
	}
	forced := r.Force(target.UpTo)
	progress := private.CompactProgress{CleanUpTo: forced.CleanUpTo, WaitsFor: forced.WaitsFor, NeedsOperator: forced.NeedsOperator}
	if forced.WaitsFor != "" || asked == (coord.Requests{}) {
		return progress
	}
	now := time.Now()
	stop := r.awaitRemoval(asked.RemoveBelow, now)
	progress.WaitsFor, progress.NeedsOperator = stop.What, stop.NeedsOperator
	if at, ok := r.permits().RemovedBy(r.permitFacts(now), asked.ErasedBelow); ok {
		progress.RemovedByMs = at.UnixMilli()
	}
	return progress
}

// awaitRemoval says what is in the way until the metadata have the requests, and the tombstones below an offset are gone that may go now.
func (r *Replica) awaitRemoval(below int64, now time.Time) schedule.Obstacle {
	decided := r.decide(now)
	if decided.removal.Paused {
		return schedule.Obstacle{}
	}
	notYet := r.offerTombstones(&decided, now)
	r.checkAt(now)
	limit := min(decided.removal.TombstonesBelow, below)
	var retained cleaner.Retained
	r.locked(func() { retained = r.disk().inventory.retained })
	dueAt, hasPermitted := retained.NextRemoval(coord.Limits{TombstonesBelow: limit})
	inTier := decided.premises.tier != nil && r.leads() && compactionOf(decided.manifest).Tombstones.AnyBelow(limit)
	if notYet || inTier || (hasPermitted && !dueAt.After(now)) || r.permits().Busy(r.permitFacts(now), below) {
		return cmp.Or(r.stoppedBy(), schedule.Obstacle{What: "the removal of the tombstones that are due"})
	}
	return schedule.Obstacle{}
}

// Force has the replica, and the tier if it leads one, compacted below an offset as soon as the rules allow. It does not wait for that.
func (r *Replica) Force(upTo int64) Forced {
	now, log := time.Now(), r.log.Partition()
	switch {
	case !r.compacted():
		return Forced{WaitsFor: "cleanup.policy to include compact on all brokers of the topic"}
	case log.Err() != nil:
		return Forced{WaitsFor: "its log to come online: " + log.Err().Error()}
	case !r.usable():
		return Forced{WaitsFor: "the comparison of its log with the leader's"}
	}
	decided := r.decide(now)
	req := request{upTo: upTo, cleanUpTo: max(decided.progress.CleanUpTo, log.FirstSegmentBase()), driver: &r.disk().driver}
	if t := decided.premises.tier; t != nil {
		req = t.redirect(req)
	}
	var obstacle schedule.Obstacle
	if req.cleanUpTo < req.upTo {
		obstacle = req.driver.requestCompaction(&decided, req.upTo, now)
	} else {
		obstacle = r.requestPurges(&decided, req.upTo)
	}
	return Forced{CleanUpTo: req.cleanUpTo, WaitsFor: obstacle.What, NeedsOperator: obstacle.NeedsOperator}
}

// request is the offset that a client waits for, how far the replica has got, and the copy that has to be compacted next.
type request struct {
	upTo, cleanUpTo int64
	driver          *driver
}

func (d *driver) requestCompaction(decided *decision, upTo int64, now time.Time) schedule.Obstacle {
	d.r.locked(func() {
		goals := &d.state.history.Goals
		// A goal beyond the log end would cover records that are written after the request.
		goals.RequestedTo = max(goals.RequestedTo, min(upTo, d.r.log.Partition().LogEndOffset()))
	})
	d.r.checkAt(now)
	j, err := d.plan(decided, now)
	if err != nil {
		return retryAfter(err.Error())
	}
	return d.obstacleBelow(j, upTo)
}

// requestPurges is for a replica that is compacted far enough, but may still have deleted values below its log start.
func (r *Replica) requestPurges(decided *decision, upTo int64) schedule.Obstacle {
	logStart, _ := r.log.ConfirmedLogStart()
	below := min(logStart, upTo)
	obstacle := r.disk().driver.requestPurge(below)
	if t := decided.premises.tier; t != nil && r.leads() {
		if inTier := t.driver.requestPurge(below); inTier.What != "" {
			return inTier
		}
	}
	return obstacle
}

func (d *driver) requestPurge(below int64) schedule.Obstacle {
	if d.target.purgedBelow() >= below {
		return schedule.Obstacle{}
	}
	d.r.locked(func() {
		goals := &d.state.history.Goals
		goals.PurgeTo = max(goals.PurgeTo, below)
	})
	d.r.checkAt(time.Now())
	if stop := d.stoppedBy(); stop.What != "" {
		return stop
	}
	return schedule.Obstacle{What: "the removal of the records below the log start"}
}

// obstacleBelow says why the copy is not compacted below an offset yet.
func (d *driver) obstacleBelow(j *job, upTo int64) schedule.Obstacle {
	if stop := d.stoppedBy(); stop.What != "" {
		return stop
	}
	return j.facts.ObstacleBelow(upTo, boundOf(d.r.log.Partition(), j.facts.Cleanable.End))
}

// stoppedBy says what all passes over the copy wait for, if anything.
func (d *driver) stoppedBy() (stop schedule.Obstacle) {
	r := d.r
	clockUser := d.clockNeededFor(r.premises())
	switch {
	case !r.c.o.Config().Cleaner.Enabled:
		return schedule.Obstacle{What: "a restart with log.cleaner.enable=true", NeedsOperator: true}
	case clockUser != "" && !r.c.o.ClockTrusted(time.Now()):
		return schedule.Obstacle{What: "a clock that it can trust, which " + clockUser + " needs; kbroker health says what is wrong and what to do"}
	case d.awaitsErasure():
		return schedule.Obstacle{What: "the removal of erased records; if that lasts, see kbroker health"}
	case d.target == r.disk() && r.log.Moving():
		return schedule.Obstacle{What: "its move to another log directory; let the move finish, or cancel it with a move to the present directory"}
	}
	r.locked(func() {
		if d.state.failures > 0 {
			stop = retryAfter(d.state.failure)
		}
	})
	return stop
}

// stoppedBy is driver.stoppedBy for the disk, and for the tier if the replica leads one.
func (r *Replica) stoppedBy() schedule.Obstacle {
	stop := r.disk().driver.stoppedBy()
	if t := r.tier.Load(); stop.What == "" && t != nil && r.leads() {
		return t.driver.stoppedBy()
	}
	return stop
}

func retryAfter(failure string) schedule.Obstacle {
	return schedule.Obstacle{What: "another attempt after this error: " + failure}
}

// WaitsFor says what even a request for compaction beyond an offset would wait for, as far as that is known without I/O.
func (r *Replica) WaitsFor() (what string, beyond int64) {
	what = r.stoppedBy().What
	if o := r.log.Partition().Offsets(); what == "" && o.LastStable < o.HighWatermark {
		return schedule.OpenTransaction(o.LastStable).What, o.LastStable
	}
	return what, 0
}
