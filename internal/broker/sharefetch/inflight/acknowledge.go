package inflight

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

// The types of acknowledgements, with the numbers of the protocol.
const (
	// Gap means that the client found no record at the offset.
	Gap int8 = iota
	Accept
	Release
	Reject
	Renew
)

// Ack acknowledges a range of offsets, both ends included. Types has one element for all of them, or one for each.
type Ack struct {
	First, Last int64
	Types       []int8
}

// ValidateAcks checks the form of a partition's acknowledgements. The error wraps INVALID_REQUEST.
func ValidateAcks(acks []Ack, renewing bool) error {
	previous := int64(-1)
	for _, a := range acks {
		var problem string
		switch {
		case a.First <= previous || a.Last < a.First || a.Last > sharestate.MaxOffset:
			problem = "ranges must ascend and must not overlap"
		case len(a.Types) != 1 && int64(len(a.Types)) != a.Last-a.First+1:
			problem = "it needs one type, or one for each offset"
		case slices.Min(a.Types) < Gap || slices.Max(a.Types) > Renew:
			problem = "a type is unknown"
		case !renewing && a.Renews():
			problem = "a renewal needs IsRenewAck"
		default:
			previous = a.Last
			continue
		}
		return fmt.Errorf("the acknowledgement of offsets %d to %d is invalid: %s: %w", a.First, a.Last, problem, kerr.InvalidRequest)
	}
	return nil
}

// Renews reports whether any of the types is Renew.
func (a Ack) Renews() bool { return slices.Contains(a.Types, Renew) }

// runs yields ranges that have a single type.
func runs(acks []Ack) iter.Seq[Ack] {
	return func(yield func(Ack) bool) {
		for _, a := range acks {
			first := a.First
			for i := 1; i < len(a.Types); i++ {
				if next := a.First + int64(i); a.Types[i] != a.Types[i-1] {
					if !yield(Ack{first, next - 1, a.Types[i-1 : i]}) {
						return
					}
					first = next
				}
			}
			if !yield(Ack{first, a.Last, a.Types[len(a.Types)-1:]}) {
				return
			}
		}
	}
}

// Acknowledge applies valid acknowledgements (inflight.H7). It ignores offsets below the start offset. Errors wrap a *kerr.Error.
func (w *Window) Acknowledge(now time.Time, rules Rules, owner Owner, acks []Ack) error {
	for run := range runs(acks) {
		if err := w.checkOwner(owner, run); err != nil {
			return err
		}
	}
	for run := range runs(acks) {
		for s := range w.within(run.First, run.Last, sharestate.Acquired) {
			switch run.Types[0] {
			case Gap:
				s.finish(sharestate.Archived)
			case Accept:
				w.counters[Accepted].Add(s.Len())
				s.finish(sharestate.Acknowledged)
			case Release:
				w.fail(s, rules, Released)
			case Reject:
				w.fail(s, rules, Rejected)
			case Renew:
				w.counters[Renewed].Add(s.Len())
				s.deadline = now.Add(rules.LockDuration)
			}
		}
	}
	w.normalize()
	return nil
}

func (w *Window) checkOwner(owner Owner, run Ack) error {
	switch {
	case run.Last < w.end:
	case len(w.spans) == 0:
		return fmt.Errorf("offset %d is not acquired: %w", run.Last, kerr.InvalidRecordState)
	default:
		return fmt.Errorf("offset %d is past the acquired records: %w", run.Last, kerr.InvalidRequest)
	}
	for i := w.find(run.First); i < len(w.spans) && w.spans[i].FirstOffset <= run.Last; i++ {
		if s := &w.spans[i]; s.owner != owner && (run.Types[0] != Gap || s.DeliveryState != sharestate.Archived) {
			return fmt.Errorf("the member does not hold offset %d; its lock may have expired: %w", max(s.FirstOffset, run.First), kerr.InvalidRecordState)
		}
	}
	return nil
}

// fail ends an attempt that has not succeeded.
func (w *Window) fail(s *span, rules Rules, cause Event) {
	w.counters[cause].Add(s.Len())
	if s.rejected = cause == Rejected; !s.rejected {
		if s.DeliveryCount < rules.DeliveryLimit { // mutant: single-delivery
			s.finish(sharestate.Available)
			return
		}
		w.counters[Exhausted].Add(s.Len())
	}
	if s.finish(sharestate.Archived); rules.DeadLetters {
		s.DeliveryState = sharestate.Archiving
	}
}

// ReleaseAll ends the attempts of a session that is gone.
func (w *Window) ReleaseAll(rules Rules, owner Owner) {
	for s := range w.within(w.start, w.end-1, sharestate.Acquired) {
		if s.owner == owner {
			w.fail(s, rules, Released)
		}
	}
	w.normalize()
}

// Expire ends the attempts whose locks have expired.
func (w *Window) Expire(now time.Time, rules Rules) {
	if w.deadline.IsZero() || now.Before(w.deadline) {
		return
	}
	for s := range w.within(w.start, w.end-1, sharestate.Acquired) {
		if !now.Before(s.deadline) {
			w.fail(s, rules, Expired)
		}
	}
	w.normalize()
}
