package inflight

import (
	"math"
	"time"

	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// maxOvershoot is how far one batch may take a window beyond MaxLocks. A larger batch is delivered in parts (inflight.H8).
const maxOvershoot = 10_000

// Demand is what a fetch asks of a partition.
type Demand struct {
	Owner Owner
	// MaxRecords may be exceeded up to the end of a log batch, unless Strict is set.
	MaxRecords int64
	Strict     bool
	// BatchSize is the length after which an acquired range ends with the current log batch.
	BatchSize int64
}

// Acquisition hands out the records of one read of the log. The caller passes the batches from Window.Next on to Offer or
// Skip, for as long as WantsMore. Then it calls Finish. It must not use the window in between.
type Acquisition struct {
	w        *Window
	rules    Rules
	demand   Demand // MaxRecords counts down.
	deadline time.Time
	// cursor is the first offset that was not offered yet.
	cursor int64
	ranges []sharestate.Batch
}

// Acquire begins an acquisition.
func (w *Window) Acquire(now time.Time, rules Rules, demand Demand) *Acquisition {
	return &Acquisition{w: w, rules: rules, demand: demand, deadline: now.Add(rules.LockDuration), cursor: w.next}
}

// WantsMore reports whether a further batch could be acquired.
func (a *Acquisition) WantsMore() bool {
	return a.demand.MaxRecords > 0 && (a.cursor < a.w.end || a.w.weight < a.rules.MaxLocks)
}

// Skip archives the available offsets from the last offer up to an exclusive end. The log has nothing to deliver there: the
// records were deleted, compacted or aborted, or are transaction markers.
func (a *Acquisition) Skip(end int64) {
	if end <= a.cursor {
		return
	}
	a.w.extend(end)
	for s := range a.w.within(a.cursor, end-1, sharestate.Available) {
		s.finish(sharestate.Archived)
	}
	a.cursor = end
}

// SkipDeleted archives the available offsets below the start of the log, so that they do not count as lag until the next fetch.
func (w *Window) SkipDeleted(logStart int64) {
	if w.next < logStart {
		a := Acquisition{w: w, cursor: w.next}
		a.Skip(logStart)
		a.Finish()
	}
}

// Offer acquires what it may of a log batch, and reports whether that was anything.
func (a *Acquisition) Offer(first, last int64) (acquired bool) {
	a.Skip(first)
	w, batchLen := a.w, last-first+1
	if grow := last + 1 - w.end; grow > 0 && w.weight < a.rules.MaxLocks {
		grow = min(grow, a.rules.MaxLocks+maxOvershoot-w.weight)
		w.weight += grow
		w.extend(w.end + grow)
	}
	for i := w.find(a.cursor); i < len(w.spans) && w.spans[i].FirstOffset <= last; i++ {
		if w.spans[i].DeliveryState != sharestate.Available {
			continue
		}
		a.isolateFailures(w.spans[i].Batch, batchLen)
		end := min(w.spans[i].LastOffset, last) + 1
		if a.demand.Strict {
			if a.demand.MaxRecords <= 0 {
				break
			}
			end = min(end, w.spans[i].FirstOffset+a.demand.MaxRecords)
		}
		w.split(end)
		a.lock(&w.spans[i])
		acquired = true
	}
	a.cursor = last + 1
	return acquired
}

// isolateFailures delivers records that have failed often apart from others, in ever smaller portions, and alone at their last
// attempt. One record that crashes its consumer must not use up the attempts of its neighbors.
func (a *Acquisition) isolateFailures(b sharestate.Batch, batchLen int64) {
	threshold := max(2, (a.rules.DeliveryLimit+1)/2)
	if len(a.ranges) > 0 {
		if previous := a.ranges[0].DeliveryCount - 1; previous != b.DeliveryCount && max(previous, b.DeliveryCount) >= threshold {
			a.demand.MaxRecords, a.demand.Strict = 0, true
		}
	} else if b.DeliveryCount >= threshold {
		portion := max(b.Len(), batchLen) >> (b.DeliveryCount - threshold + 1)
		if portion == 0 || b.DeliveryCount >= a.rules.DeliveryLimit-1 {
			portion = 1
		}
		a.demand.MaxRecords, a.demand.Strict = min(a.demand.MaxRecords, portion), true
	}
}

func (a *Acquisition) lock(s *span) {
	s.DeliveryState, s.DeliveryCount, s.owner, s.deadline = sharestate.Acquired, min(s.DeliveryCount, math.MaxInt16-1)+1, a.demand.Owner, a.deadline
	a.demand.MaxRecords -= s.Len()
	if n := len(a.ranges); n > 0 && a.ranges[n-1].Len() >= a.demand.BatchSize {
		a.ranges = append(a.ranges, s.Batch)
	} else {
		a.ranges = sharestate.Append(a.ranges, s.Batch)
	}
}

// Finish returns the acquired ranges in order.
func (a *Acquisition) Finish() []sharestate.Batch {
	a.w.normalize()
	for _, r := range a.ranges {
		if a.w.counters[Delivered].Add(r.Len()); r.DeliveryCount > 1 {
			a.w.counters[Redelivered].Add(r.Len())
		}
	}
	return a.ranges
}
