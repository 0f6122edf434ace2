package compaction

import (
	"time"

	"github.com/kbroker/kbroker/internal/broker/compaction/schedule"
)

// Nothing polls the logs, because a broker may have 100,000 that are at rest. Instead each check arranges the next one: for a time, for
// a last stable offset, or not at all if only another event can change its result (compaction.K1).

// checkAt schedules a check, unless an earlier one is scheduled.
func (r *Replica) checkAt(at time.Time) {
	if !r.removed.Load() {
		r.c.checks.AddAt(r, at)
	}
}

// check starts whatever a replica needs now: a permit, a word to the other replicas, and work on its disk or its tier. It reads at most
// some headers and markers, and leaves all that takes longer to the workers.
func (r *Replica) check(now time.Time) {
	if !r.usable() {
		return
	}
	if !r.compacted() {
		r.checkUncompactedTier(now)
		return
	}
	searchedTo := r.log.Partition().LastStableOffset()
	r.findNextRecord()
	decided := r.decide(now)
	if d := &decided.removal; d.LastData < d.Last && d.Last >= searchedTo { // The search may have missed the newest records.
		r.Grown()
	}

	if decided.removal.Paused {
		r.c.clockDistrusted.Wake()
	} else {
		r.offerTombstones(&decided, now)
		r.checkOverdue(&decided, now)
	}
	if at := decided.permitted.changesAt; !at.IsZero() {
		r.checkAt(at)
	}

	wakeAt := r.disk().driver.check(&decided, now)
	if t := decided.premises.tier; t != nil && !decided.removal.Paused {
		r.requestFloor()
		wakeAt = schedule.EarlierWake(wakeAt, t.driver.check(&decided, now))
	}
	r.wakeAt.Store(wakeAt)
	r.Committed() // The offset may have been reached meanwhile.
}
