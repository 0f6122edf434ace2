package loop

import "sync"

// Broadcast wakes any number of waiters when a condition may have changed. The zero value is ready and safe for concurrent use.
type Broadcast struct {
	mu   sync.Mutex
	next chan struct{} // nil while there is no waiter
}

// Next returns a channel that the next Notify closes. Call it before checking the condition, or a change may be missed.
func (b *Broadcast) Next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = make(chan struct{})
	}
	return b.next
}

// Notify wakes all current waiters.
func (b *Broadcast) Notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next != nil {
		close(b.next)
		b.next = nil
	}
}

// Closed reports without waiting whether done is closed. Nothing may ever be sent on done.
func Closed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
