package detached

import (
	"context"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

const (
	// Patience is longer than a working cluster takes, and shorter than any timeout of a client.
	Patience = 500 * time.Millisecond
	// MaxTasks bounds the goroutines of one Tasks.
	MaxTasks = 1024
)

// Tasks runs tasks that all depend on the same party, such as the controller. It is safe for concurrent use.
type Tasks struct {
	loops  loop.Group
	ctx    context.Context
	cancel context.CancelFunc

	mu struct {
		sync.Mutex
		running int
		// unansweredSince is the start of the first task since the last answer. It is zero if there was none.
		unansweredSince time.Time
	}
}

// New returns Tasks that run until Close. scheduler is nil outside the simulator.
func New(scheduler loop.Scheduler) *Tasks {
	t := &Tasks{loops: loop.Group{Scheduler: scheduler}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Task is one run of a function.
type Task struct {
	loops    *loop.Group
	deadline time.Time
	done     chan struct{}
}

// Go starts fn, which must limit its own duration and report whether it got an answer. Go returns nil and starts nothing if too many
// tasks are running, or after Close.
func (t *Tasks) Go(name string, fn func(context.Context) (answered bool)) *Task {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.running >= MaxTasks || t.ctx.Err() != nil {
		return nil
	}
	t.mu.running++
	if t.mu.unansweredSince.IsZero() {
		t.mu.unansweredSince = time.Now()
	}
	task := &Task{loops: &t.loops, deadline: t.mu.unansweredSince.Add(Patience), done: make(chan struct{})}
	t.loops.Go(name, func() {
		defer close(task.done)
		t.finish(fn(t.ctx))
	})
	return task
}

func (t *Tasks) finish(answered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.running--
	if answered {
		t.mu.unansweredSince = time.Time{}
	}
}

// Close cancels the tasks and waits for them.
func (t *Tasks) Close() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.loops.Wait()
}

// Wait returns when the task or ctx has ended, or when the patience is used up (detached.D1).
func (t *Task) Wait(ctx context.Context) {
	for !t.Done() && ctx.Err() == nil && time.Now().Before(t.deadline) {
		t.loops.Sleep(ctx, time.Until(t.deadline), t.done)
	}
}

// Done reports whether the task has ended. What it has written may then be read.
func (t *Task) Done() bool { return loop.Closed(t.done) }
