package inflight

import (
	"iter"
	"math"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// Owner identifies a share session. It is not 0.
type Owner uint64

// Rules are a group's settings. They may change from call to call.
type Rules struct {
	LockDuration  time.Duration
	MaxLocks      int64
	DeliveryLimit int16
	// DeadLetters sends undeliverable records through the state Archiving.
	DeadLetters bool
}

// Event is something that happens to a record.
type Event int

// The events that a Window counts.
const (
	Delivered Event = iota
	Redelivered
	Accepted
	Released
	Rejected
	Renewed
	Expired
	Exhausted
	events
)

// String returns the event's label in metrics.
func (e Event) String() string {
	return [events]string{"delivered", "redelivered", "accepted", "released", "rejected", "renewed", "expired", "exhausted"}[e]
}

// Counters counts offsets by Event. Windows may share it.
type Counters [events]atomic.Int64

// span is a range of offsets that are alike in every respect.
type span struct {
	sharestate.Batch
	// owner and deadline are zero unless the span is acquired.
	owner    Owner
	deadline time.Time
	// dirty means that the stored state may be behind.
	dirty bool
	// rejected tells why the span is archiving.
	rejected bool
}

// finish ends an acquisition, or the life of a record.
func (s *span) finish(state sharestate.DeliveryState) {
	s.DeliveryState, s.owner, s.deadline, s.dirty = state, 0, time.Time{}, true
}

// weight is what a span counts toward MaxLocks. A gap counts as one, or a compacted log would fill the window with nothing.
func (s *span) weight() int64 {
	if s.DeliveryState == sharestate.Archived && s.DeliveryCount == 0 {
		return 1
	}
	return s.Len()
}

// Window is the range from the first unfinished record to the last one that was read. It is not safe for concurrent use.
type Window struct {
	// spans cover [start, end) without holes.
	spans      []span
	start, end int64
	counters   *Counters
	// These fields are derived from spans by normalize.
	next, weight, locked, complete int64
	deadline                       time.Time
	dirty, archiving               bool
}

// Load returns the window of a merged state that has a start offset.
func Load(state sharestate.State, rules Rules, counters *Counters) *Window {
	w := &Window{start: state.StartOffset, end: state.StartOffset, counters: counters}
	for _, b := range state.StateBatches {
		if b.DeliveryState == sharestate.Acquired {
			b.DeliveryState = sharestate.Available
		}
		w.extend(b.FirstOffset)
		// The reason for archiving is not stored. A rejection at the last attempt looks like any other failure.
		w.spans, w.end = append(w.spans, span{Batch: b, rejected: b.DeliveryState == sharestate.Archiving && b.DeliveryCount < rules.DeliveryLimit}), b.LastOffset+1
	}
	w.normalize()
	return w
}

// extend adds available offsets up to an exclusive end.
func (w *Window) extend(end int64) {
	if end > w.end {
		w.spans, w.end = append(w.spans, span{Batch: sharestate.Batch{FirstOffset: w.end, LastOffset: end - 1}}), end
	}
}

// find returns the index of the first span that ends at or after an offset.
func (w *Window) find(offset int64) int {
	return sort.Search(len(w.spans), func(i int) bool { return w.spans[i].LastOffset >= offset })
}

// split makes a span begin at an offset, and returns its index.
func (w *Window) split(offset int64) int {
	i := w.find(offset)
	if i == len(w.spans) || w.spans[i].FirstOffset >= offset {
		return i
	}
	w.spans = slices.Insert(w.spans, i, w.spans[i])
	w.spans[i].LastOffset, w.spans[i+1].FirstOffset = offset-1, offset
	return i + 1
}

// within yields the spans in one state between two offsets, cut to that range.
func (w *Window) within(first, last int64, state sharestate.DeliveryState) iter.Seq[*span] {
	return func(yield func(*span) bool) {
		for i, end := w.split(first), w.split(last+1); i < end; i++ {
			if s := &w.spans[i]; s.DeliveryState == state && !yield(s) {
				return
			}
		}
	}
}

// normalize ends every change. It moves the start offset (inflight.H6), joins equal neighbors and recomputes the derived fields.
func (w *Window) normalize() {
	kept := w.spans[:0]
	for _, s := range w.spans {
		w.dirty = w.dirty || s.dirty
		switch last := len(kept) - 1; {
		case last < 0 && s.DeliveryState.IsFinal():
			w.start = s.LastOffset + 1
		case last >= 0 && kept[last].Precedes(s.Batch) && kept[last].owner == s.owner && kept[last].deadline.Equal(s.deadline) && kept[last].rejected == s.rejected:
			kept[last].LastOffset, kept[last].dirty = s.LastOffset, kept[last].dirty || s.dirty
		default:
			kept = append(kept, s)
		}
	}
	*w = Window{spans: kept, start: w.start, end: w.end, counters: w.counters, next: w.end, dirty: w.dirty}
	for i := range kept {
		s := &kept[i]
		switch w.weight += s.weight(); s.DeliveryState {
		case sharestate.Available:
			w.next = min(w.next, s.FirstOffset)
		case sharestate.Acquired:
			if w.locked += s.Len(); w.deadline.IsZero() || s.deadline.Before(w.deadline) {
				w.deadline = s.deadline
			}
		case sharestate.Archiving:
			w.archiving = true
		default:
			w.complete += s.Len()
		}
	}
}

// Next returns the offset at which an acquisition begins. ok is false while the window is full and has nothing available.
func (w *Window) Next(rules Rules) (offset int64, ok bool) {
	return w.next, w.next < w.end || w.weight < rules.MaxLocks
}

// Locked returns the number of acquired offsets.
func (w *Window) Locked() int64 { return w.locked }

// Lag returns the number of unfinished offsets below the end of the log.
func (w *Window) Lag(logEnd int64) int64 { return max(logEnd-w.start-w.complete, 0) }

// CompleteCount returns the number of finished offsets from the start offset on, as messages carry it.
func (w *Window) CompleteCount() int32 { return int32(min(w.complete, math.MaxInt32)) }

// Deadline returns when the next lock expires, or the zero time.
func (w *Window) Deadline() time.Time { return w.deadline }

// Holds reports whether an owner has any lock.
func (w *Window) Holds(owner Owner) bool {
	return slices.ContainsFunc(w.spans, func(s span) bool { return s.owner == owner })
}

// IsDirty reports whether Changes has news.
func (w *Window) IsDirty() bool { return w.dirty }

// Changes returns the update that brings the stored state up to date, without epochs. If it may not have been stored, the
// caller must call MarkDirty.
func (w *Window) Changes() sharestate.State {
	update := sharestate.State{StartOffset: w.start}
	for i := range w.spans {
		b := w.spans[i].Batch
		if b.DeliveryState == sharestate.Acquired {
			b.DeliveryState, b.DeliveryCount = sharestate.Available, b.DeliveryCount-1
		}
		if w.spans[i].dirty && (b.DeliveryState != sharestate.Available || b.DeliveryCount > 0) {
			update.StateBatches = sharestate.Append(update.StateBatches, b)
		}
		w.spans[i].dirty = false
	}
	w.dirty = false
	return update
}

// MarkDirty makes the next Changes return the whole state.
func (w *Window) MarkDirty() {
	for i := range w.spans {
		w.spans[i].dirty = true
	}
	w.dirty = true
}

// DeadLetter is a range of records for the dead letter topic.
type DeadLetter struct {
	sharestate.Batch
	// Rejected is false if the records have run out of attempts.
	Rejected bool
}

// DeadLetters returns what is archiving, in order.
func (w *Window) DeadLetters() (out []DeadLetter) {
	for i := 0; w.archiving && i < len(w.spans); i++ {
		if s := &w.spans[i]; s.DeliveryState == sharestate.Archiving {
			out = append(out, DeadLetter{s.Batch, s.rejected})
		}
	}
	return out
}

// Archive finishes records that DeadLetters has returned.
func (w *Window) Archive(letters []DeadLetter) {
	for _, l := range letters {
		for s := range w.within(l.FirstOffset, l.LastOffset, sharestate.Archiving) {
			s.finish(sharestate.Archived)
		}
	}
	w.normalize()
}
