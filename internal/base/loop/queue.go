package loop

import (
	"context"
	"errors"
	"sync"
)

var (
	// ErrClosed means that a Queue takes no more items, because its loop has ended.
	ErrClosed = errors.New("loop: the queue is closed")
	// ErrFull means that a Queue has no room at the moment.
	ErrFull = errors.New("loop: the queue is full")
)

// Queue is the bounded FIFO in front of a loop. Every item that it accepts is handed out exactly once, by Drain or by Close.
// Several queues may share one Hint, so a loop needs no select. Only the loop calls Drain and Close; the other methods are safe
// for concurrent use.
type Queue[T any] struct {
	group *Group
	items chan T
	wake  Hint // for the loop
	room  Hint // for callers that wait in Put

	mu     sync.Mutex // keeps items from arriving after Close
	closed bool
}

// NewQueue returns a queue for at most limit items. It wakes the hint whenever it holds any.
func NewQueue[T any](g *Group, limit int, wake Hint) *Queue[T] {
	return &Queue[T]{group: g, items: make(chan T, limit), wake: wake, room: NewHint()}
}

// TryPut adds an item without waiting. The error is ErrFull or ErrClosed.
func (q *Queue[T]) TryPut(item T) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return ErrClosed
	}
	select {
	case q.items <- item:
		q.wake.Wake()
		return nil
	default:
		return ErrFull
	}
}

// Put adds an item and waits for room if necessary. The error is ErrClosed or that of ctx.
func (q *Queue[T]) Put(ctx context.Context, item T) error {
	if err := q.TryPut(item); !errors.Is(err, ErrFull) {
		return err
	}
	defer q.room.Wake() // a hint wakes one waiter, so each passes it on
	for q.group.Sleep(ctx, Forever, q.room) {
		if err := q.TryPut(item); !errors.Is(err, ErrFull) {
			return err
		}
	}
	return ctx.Err()
}

// Drain calls fn for at most limit items, oldest first. It does not wait for items.
func (q *Queue[T]) Drain(limit int, fn func(T)) {
	for ; limit > 0 && len(q.items) > 0; limit-- {
		item := <-q.items
		q.room.Wake()
		fn(item)
	}
	if len(q.items) > 0 {
		q.wake.Wake()
	}
}

// Close refuses further items and calls fn for those that are left.
func (q *Queue[T]) Close(fn func(T)) {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.Drain(cap(q.items), fn)
}

// Len returns how many items wait.
func (q *Queue[T]) Len() int { return len(q.items) }
