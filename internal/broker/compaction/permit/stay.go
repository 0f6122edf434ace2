package permit

import (
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/protocol/private"
)

// noEnd stands for the end of a wait that only an event ends.
const noEnd = -1

// Stay says why the tombstones of a leader's log are still there, or returns nil if it has none. l may be nil.
func (l *Leader) Stay(t *Tombstones, f *Facts) *private.TombstoneStay {
	from := max(t.First, f.floor())
	if len(coord.Above(t.Runs, from)) == 0 {
		return nil
	}
	keep := t.KeepFacts(f.config, f.floor())
	keeping := coord.Keep(keep, f.now.UnixMilli())
	stay := &private.TombstoneStay{KeptFrom: keeping.Below, KeepMs: keep.KeepMs()}
	switch {
	case from >= t.CompactedBelow:
		stay.Why, stay.UntilMs = private.StaysForReplica, noEnd
	case from >= t.LastData:
		stay.Why, stay.UntilMs = private.StaysAsLastRecord, noEnd
	case from >= keeping.Below:
		stay.Why, stay.UntilMs = whyKept(t, keep, from, f.now.UnixMilli())
	default:
		stay.Why, stay.UntilMs = l.whyNotRemoved(t, keep, from, f.now.UnixMilli())
	}
	return stay
}

// whyKept is for a tombstone that coord.Keep keeps, whatever the groups have read.
func whyKept(t *Tombstones, keep *coord.KeepFacts, offset, nowMs int64) (why private.StayReason, untilMs int64) {
	untilMs = coord.Above(t.Runs, offset)[0].DueMs
	if !keep.Overflows() {
		untilMs = max(untilMs, coord.Above(t.Horizons, offset)[0].DueMs+keep.KeepMs())
	}
	if untilMs <= nowMs {
		return private.StaysUntilNextPass, noEnd
	}
	return private.StaysForReaders, untilMs
}

// whyNotRemoved is for a tombstone that is up for a permit.
func (l *Leader) whyNotRemoved(t *Tombstones, keep *coord.KeepFacts, offset, nowMs int64) (why private.StayReason, untilMs int64) {
	if dueMs := coord.Above(t.Runs, offset)[0].DueMs; dueMs > nowMs {
		return private.StaysForReaders, dueMs
	}
	if l == nil {
		return private.StaysUntilNextPass, noEnd
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	horizonMs := coord.Above(t.Horizons, offset)[0].DueMs
	switch {
	case l.failures > 0:
		return private.StaysForAnswer, noEnd
	case !l.held:
		return private.StaysUntilNextPass, noEnd
	case !l.onlyNamed:
		return private.StaysForGroup, horizonMs + keep.HoldMs()
	case keep.TimeoutMs >= 0:
		return private.StaysForGroup, horizonMs + keep.TimeoutMs
	}
	return private.StaysForGroup, noEnd
}
