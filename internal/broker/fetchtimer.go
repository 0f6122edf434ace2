package broker

import (
	"sync"
	"time"
)

// maxSharedWait is the longest wait for which a request uses its session's timer. That timer is never stopped, so it keeps
// a closed session in memory for as long.
const maxSharedWait = 5 * time.Second

// sessionTimer ends the waits of the requests of one fetch session. Nearly all are answered long before their deadline.
// A timer for each would be set and stopped again, and setting the earliest timer of the process wakes another thread.
// This one keeps running across requests, and looks for the current deadline when it fires. The zero value is ready.
type sessionTimer struct {
	mu       sync.Mutex
	timer    *time.Timer
	due      time.Time // when the timer fires; zero if it does not run
	op       waiter    // nil unless a request waits
	deadline time.Time // of op
}

// start makes op expire after maxWait. It reports false if op needs a timer of its own.
func (t *sessionTimer) start(op waiter, maxWait time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.op != nil || maxWait > maxSharedWait { // a superseded request may still wait
		return false
	}
	t.op, t.deadline = op, time.Now().Add(maxWait)
	switch {
	case t.timer == nil:
		t.timer, t.due = time.AfterFunc(maxWait, t.fire), t.deadline
	case t.due.IsZero() || t.due.After(t.deadline):
		t.timer.Reset(maxWait)
		t.due = t.deadline
	}
	return true
}

// stop forgets a request that was answered.
func (t *sessionTimer) stop(op waiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.op == op {
		t.op = nil
	}
}

func (t *sessionTimer) fire() {
	if op := t.takeExpired(); op != nil {
		op.expire()
	}
}

// takeExpired returns the request if its time is over. Otherwise it sets the timer for the rest of that time.
func (t *sessionTimer) takeExpired() waiter {
	t.mu.Lock()
	defer t.mu.Unlock()
	op, left := t.op, time.Until(t.deadline)
	if op != nil && left > 0 {
		t.timer.Reset(left)
		t.due = t.deadline
		return nil
	}
	t.op, t.due = nil, time.Time{}
	return op
}
