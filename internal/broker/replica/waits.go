package replica

import (
	"sync"

	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/waitlist"
	"github.com/kbroker/kbroker/partition"
)

// waits owns the lists of the requests that wait on a replica. Each method takes the lock, and completes or wakes the requests after
// it has released that, because they may come back at once.
type waits struct {
	mu sync.Mutex
	// These writers wait for the high watermark, for the sync of this replica, and for the low watermark.
	commits, flushes, deletes waitlist.List[*Wait]
	// Consumers wait in reads for the high watermark or the last stable offset, and followers in tails for the log end.
	reads, tails waitlist.List[Reader]
	// observers are share sessions and reads of the tier. Unlike the others, they stay listed when they are woken.
	observers waitlist.List[func()]
}

func (s *waits) writers(goal Goal) *waitlist.List[*Wait] {
	switch goal {
	case UntilFlushed:
		return &s.flushes
	case untilDeleted:
		return &s.deletes
	default:
		return &s.commits
	}
}

// addUnlessReached reads the log's offset under the lock. Whoever moves that takes the lock afterwards, and finds the wait (replica.R2).
func (s *waits) addUnlessReached(w *Wait, log *partition.Partition) (added bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var reached int64
	if w.goal == UntilFlushed {
		reached = log.Durability().End()
	} else {
		reached = log.HighWatermark()
	}
	if reached < w.upTo {
		s.addLocked(w)
	}
	return reached < w.upTo
}

func (s *waits) add(w *Wait) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addLocked(w)
}

func (s *waits) addLocked(w *Wait) {
	w.entry.Value = w
	s.writers(w.goal).Push(&w.entry)
}

// remove reports whether the wait was still listed. Only who takes it off the list may complete it.
func (s *waits) remove(w *Wait) (removed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	removed = w.entry.Listed()
	s.writers(w.goal).Remove(&w.entry)
	return removed
}

// complete ends the waits in the list of a goal that are for offsets up to reached.
func (s *waits) complete(goal Goal, reached int64, outcome error) {
	var few [16]*Wait
	s.mu.Lock()
	due := s.writers(goal).RemoveIf(few[:0], func(w *Wait) bool { return w.upTo <= reached })
	s.mu.Unlock()
	for _, w := range due {
		w.completer.Done(outcome)
	}
}

// releaseLeased ends the waits for the lease. A write that is still to be synced goes on waiting for that.
func (s *waits) releaseLeased(log *logstore.Log, isHeld func() bool) {
	var due []*Wait
	s.mu.Lock()
	for _, w := range s.commits.RemoveIf(nil, func(w *Wait) bool { return w.goal != UntilCommitted && isHeld() }) {
		if w.goal == UntilLeased || log.Partition().Durability().End() >= w.upTo {
			due = append(due, w)
			continue
		}
		w.goal = UntilFlushed
		s.addLocked(w)
	}
	s.mu.Unlock()
	for _, w := range due {
		w.completer.Done(nil)
	}
}

// hasWriter is false if all producers use acks=1 or acks=0, and the broker has its lease.
func (s *waits) hasWriter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.commits.Empty()
}

func (s *waits) hasConsumer() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.reads.Empty()
}

func (s *waits) readers(bound partition.Isolation) *waitlist.List[Reader] {
	if bound == partition.LogEnd {
		return &s.tails
	}
	return &s.reads
}

func (s *waits) subscribe(e *Subscription, bound partition.Isolation) {
	s.mu.Lock()
	if !e.Listed() {
		s.readers(bound).Push(e)
	}
	s.mu.Unlock()
}

func (s *waits) unsubscribe(e *Subscription, bound partition.Isolation) {
	s.mu.Lock()
	s.readers(bound).Remove(e)
	s.mu.Unlock()
}

func (s *waits) observe(changed func()) (stop func()) {
	e := &waitlist.Entry[func()]{Value: changed}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observers.Push(e)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.observers.Remove(e)
	}
}

// notify tells the readers that wait for such news. It takes constant time for each of them, and reads no records.
func (s *waits) notify(log *logstore.Log, n news, held *Wakeups) {
	var few [4]Waker
	due := few[:0]
	var end LogEnd
	s.mu.Lock()
	if n != anything && (!s.reads.Empty() || !s.tails.Empty()) {
		end.Known = true
		end.Offsets, end.Position = log.Partition().End()
	}
	if n != appended && n != outOfSync { // Those two bring consumers nothing.
		due = notifyAll(&s.reads, &end, held, due)
		for e := s.observers.First(); e != nil; e = e.Next() {
			e.Value()
		}
	}
	if n == committed || n == outOfSync { // Those two bring followers no records.
		due = notifyFollowers(&s.tails, end.Offsets.HighWatermark, held, due)
	} else {
		due = notifyAll(&s.tails, &end, held, due)
	}
	s.mu.Unlock()
	for _, w := range due {
		w.Wake()
	}
}

// notifyAll appends the requests to wake. A reader that must read again leaves the list until it does, so the session of a client that
// has gone costs later writes nothing.
func notifyAll(l *waitlist.List[Reader], end *LogEnd, held *Wakeups, due []Waker) []Waker {
	for next := l.First(); next != nil; {
		e := next
		next = e.Next()
		w, mustRead := e.Value.Notify(*end, held)
		if mustRead {
			l.Remove(e)
		}
		if w != nil {
			due = append(due, w)
		}
	}
	return due
}

func notifyFollowers(l *waitlist.List[Reader], highWatermark int64, held *Wakeups, due []Waker) []Waker {
	for e := l.First(); e != nil; e = e.Next() {
		if held != nil && held.Reading == e {
			continue
		}
		if w := e.Value.NotifyHighWatermark(highWatermark, held); w != nil {
			due = append(due, w)
		}
	}
	return due
}
