package quorum

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// loopCall is a function that needs the loop's state. It either runs in the loop or is canceled, whichever comes first.
type loopCall struct {
	fn      func()
	claimed atomic.Bool
	done    chan struct{}
	err     error // why fn did not run; valid once done is closed
}

func newLoopCall(fn func()) *loopCall { return &loopCall{fn: fn, done: make(chan struct{})} }

func (c *loopCall) run() {
	if !c.claimed.Swap(true) {
		defer close(c.done)
		c.fn()
	}
}

func (c *loopCall) cancel(why error) {
	if !c.claimed.Swap(true) {
		c.err = why
		close(c.done)
	}
}

// post queues fn for the loop and does not wait for it. After Run has ended, fn is dropped.
func (q *Quorum) post(fn func()) { _ = q.calls.Put(context.Background(), newLoopCall(fn)) }

// call runs fn in the loop and waits for it. An error means that fn has not run and never will.
func (q *Quorum) call(ctx context.Context, fn func()) error {
	c := newLoopCall(fn)
	if err := enqueue(ctx, q.calls, c); err != nil {
		return err
	}
	if err := q.group.Await(ctx, c.done); err != nil {
		c.cancel(err)
		<-c.done // fn may be running, and it writes to the caller's variables
	}
	return c.err
}

// enqueue waits for room in one of the loop's queues. The error is ErrClosed or that of ctx.
func enqueue[T any](ctx context.Context, queue *loop.Queue[T], item T) error {
	err := queue.Put(ctx, item)
	if errors.Is(err, loop.ErrClosed) {
		return ErrClosed
	}
	return err
}
