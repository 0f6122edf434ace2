package sim

import (
	"context"
	"iter"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// coroutine is a loop or a request handler of the code under test, or a client. It runs until it has to wait. Only one
// coroutine, or the main loop, runs at any time.
type coroutine struct {
	life   *life
	name   string
	thread *thread
	ended  bool

	// The coroutine waits for the first of these three.
	ctx    context.Context
	hint   <-chan struct{}
	wakeAt time.Duration
	// alarm is the time of its newest timer event. Loops sleep towards the same time again and again, and one event is enough.
	alarm time.Duration
}

// never is the time of a timer that is not set.
const never time.Duration = -1

// thread runs coroutines one after another. Growing a new stack for every request would cost more than most requests do.
type thread struct {
	fn    func()
	yield func(ended bool) bool
	next  func() (ended, ok bool)
	stop  func()
}

func (w *world) newThread(fn func()) (t *thread) {
	if n := len(w.idleThreads); n > 0 {
		t, w.idleThreads = w.idleThreads[n-1], w.idleThreads[:n-1]
		t.fn = fn
		return t
	}
	t = &thread{fn: fn}
	t.next, t.stop = iter.Pull(func(yield func(bool) bool) {
		t.yield = yield
		for more := true; more; more = yield(true) {
			t.fn()
		}
	})
	return t
}

var _ loop.Scheduler = (*life)(nil)

// Go implements loop.Scheduler. The coroutine starts in the process's next turn.
func (l *life) Go(name string, fn func()) (wait func()) {
	start := loop.NewHint()
	start.Wake()
	c := &coroutine{life: l, name: name, thread: l.w.newThread(fn), ctx: l.ctx, hint: start, wakeAt: never, alarm: never}
	l.coroutines = append(l.coroutines, c)
	return c.join
}

// Parallelism implements loop.Scheduler. One task runs at a time, which makes a run repeatable.
func (l *life) Parallelism() int { return 1 }

// Sleep implements loop.Scheduler.
func (l *life) Sleep(ctx context.Context, d time.Duration, hint <-chan struct{}) bool {
	c := l.w.current
	if c == nil {
		panic("sim: something that waits was called outside of a loop")
	}
	if ctx.Err() != nil {
		return false
	}
	c.ctx, c.hint, c.wakeAt = ctx, hint, never
	if d < time.Hour { // no run lasts longer
		c.setTimer(max(d, 0))
	}
	c.thread.yield(false)
	return ctx.Err() == nil
}

func (c *coroutine) setTimer(d time.Duration) {
	w := c.life.w
	at := w.after(d)
	if c.wakeAt = at; c.alarm == at {
		return
	}
	c.alarm = at
	w.schedule(c.life, d, func() {
		if c.alarm == at {
			c.alarm = never
		}
		if c.wakeAt == at && !c.ended {
			c.resume()
		}
	})
}

// join waits for the end of a coroutine. While the process is being torn down, nothing else would run it, so join does.
func (c *coroutine) join() {
	l := c.life
	for !c.ended && l.w.current != nil && l.ctx.Err() == nil {
		l.Sleep(l.ctx, grain, nil)
	}
	for range 1000 {
		if c.ended {
			return
		}
		c.resume()
	}
	l.w.fail("loop %q of node %d does not end", c.name, l.node.id)
}

// maxSteps is how often coroutines may run within one instant before the run counts as spinning.
const maxSteps = 100_000

func (c *coroutine) resume() {
	w := c.life.w
	if w.steps++; w.steps == maxSteps {
		w.fail("loop %q of node %d spins", c.name, c.life.node.id)
	}
	outer := w.current
	w.current = c
	if c.ended, _ = c.thread.next(); c.ended {
		w.idleThreads = append(w.idleThreads, c.thread)
	}
	w.current = outer
}

// ready reports whether the coroutine has a hint, which it consumes, or its context has ended.
func (c *coroutine) ready() bool {
	select {
	case <-c.hint:
		return true
	default:
		return c.ctx.Err() != nil
	}
}
