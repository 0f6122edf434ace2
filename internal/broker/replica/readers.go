package replica

import (
	"github.com/kbroker/kbroker/internal/broker/waitlist"
	"github.com/kbroker/kbroker/partition"
)

// Reader is one partition of a fetch session, or of a fetch that waits. Its methods run under a lock of the replica, on the goroutine of a
// writer, so they must not read. Each returns the request to wake, or nil.
type Reader interface {
	// Notify records a change. mustRead is set if the partition has to be read again, which ends its subscription.
	Notify(end LogEnd, held *Wakeups) (_ Waker, mustRead bool)
	// NotifyHighWatermark records a change that brings a follower no records.
	NotifyHighWatermark(highWatermark int64, held *Wakeups) Waker
}

// Waker is a fetch that waits. Wake runs without locks, and must not block.
type Waker interface{ Wake() }

// Subscription is a Reader's place in the lists of a replica.
type Subscription = waitlist.Entry[Reader]

// LogEnd is the end of a log after a change.
type LogEnd struct {
	// Known is set if the change has only added records or raised the bounds of reads, so that a Reader can count it in bytes.
	Known    bool
	Offsets  partition.Offsets
	Position partition.Position
}

// Subscribe lists a reader that may read up to a bound. It must precede the read, so that no later change is missed.
func (r *Replica) Subscribe(s *Subscription, bound partition.Isolation) { r.waits.subscribe(s, bound) }

// Unsubscribe ends a subscription, if it is still listed.
func (r *Replica) Unsubscribe(s *Subscription, bound partition.Isolation) {
	r.waits.unsubscribe(s, bound)
}

// HasWaitingConsumer reports whether a consumer is subscribed.
func (r *Replica) HasWaitingConsumer() bool { return r.waits.hasConsumer() }

// Observe calls changed whenever a consumer would be woken, until stop is called. changed runs like the methods of a Reader.
func (r *Replica) Observe(changed func()) (stop func()) { return r.waits.observe(changed) }

// news is the kind of change that wakes readers.
type news int

const (
	appended   news = iota // The leader has appended records.
	committed              // The leader's high watermark has moved.
	replicated             // A follower has appended records or moved its high watermark.
	outOfSync              // A follower may have left the ISR, and its session must read the partition again for it to rejoin.
	anything               // The role or the log start has changed, or the log has failed.
)

// WakeReaders makes all readers read again. Call it without locks.
func (r *Replica) WakeReaders() { r.notifyReaders(anything, nil) }

func (r *Replica) notifyReaders(n news, held *Wakeups) { r.waits.notify(r.Stored, n, held) }

// Wakeups holds back the wake-ups that one request causes, until it has changed all its partitions. A follower that is woken at the
// first of 30 partitions would answer with that one, and need a second round trip for the others.
//
// The changes themselves are recorded at once, and the fetches go on waiting. So if the request hangs on a disk, any other write or the
// deadline still wakes them. One goroutine uses a Wakeups at a time. Where a *Wakeups is nil, fetches are woken at once.
type Wakeups struct {
	sessions []Session
	few      [4]Session // It backs sessions, which saves an allocation.
	// Reading is the partition that the request is about to read. It need not be told what the request itself has changed.
	Reading *Subscription
}

// Session is a fetch session whose wake-up can be held back.
type Session interface {
	// WakeIfDue wakes the session's request, unless somebody else has done so meanwhile.
	WakeIfDue(heldBy *Wakeups)
}

// Hold adds a session.
func (h *Wakeups) Hold(s Session) {
	if h.sessions == nil {
		h.sessions = h.few[:0]
	}
	h.sessions = append(h.sessions, s)
}

// Release wakes the sessions. Call it without locks.
func (h *Wakeups) Release() {
	for _, s := range h.sessions {
		s.WakeIfDue(h)
	}
	*h = Wakeups{}
}
