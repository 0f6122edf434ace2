package loop

import (
	"context"
	"math"
	"runtime/pprof"
	"sync"
	"time"
)

// Forever is a Sleep that only a hint, or the end of its context, ends.
const Forever time.Duration = math.MaxInt64

// Scheduler replaces goroutines and timers, for simulation.
type Scheduler interface {
	// Go starts a loop and returns a function that waits for its end.
	Go(name string, fn func()) (wait func())
	// Sleep is described at Group.
	Sleep(ctx context.Context, d time.Duration, hint <-chan struct{}) (alive bool)
	// Parallelism is the number of tasks that may run at the same time, at least 1.
	Parallelism() int
}

// Group is the loops of one component. The zero value runs them as goroutines. It must not be copied after first use; its
// methods are safe for concurrent use, but no Go may come after Wait.
type Group struct {
	// Scheduler is nil in production.
	Scheduler Scheduler

	goroutines sync.WaitGroup
	mu         struct {
		sync.Mutex
		waits []func()
	}
}

// Go starts a loop. Its name is the label "loop" of goroutine profiles.
func (g *Group) Go(name string, fn func()) {
	if g.Scheduler != nil {
		wait := g.Scheduler.Go(name, fn)
		g.mu.Lock()
		g.mu.waits = append(g.mu.waits, wait)
		g.mu.Unlock()
		return
	}
	g.goroutines.Go(func() {
		pprof.Do(context.Background(), pprof.Labels("loop", name), func(context.Context) { fn() })
	})
}

// Sleep returns after d, or earlier when hint yields an element or ctx ends; it reports whether ctx is still alive. The hint
// may be nil. Any goroutine may call Sleep, not only the loops of the group.
func (g *Group) Sleep(ctx context.Context, d time.Duration, hint <-chan struct{}) (alive bool) {
	if g.Scheduler != nil {
		return g.Scheduler.Sleep(ctx, d, hint)
	}
	return Sleep(ctx, d, hint)
}

// Sleep is Group.Sleep for code that the simulator does not run.
func Sleep(ctx context.Context, d time.Duration, hint <-chan struct{}) (alive bool) {
	if d <= 0 { // Timers that are due at once can crash the race detector under testing/synctest.
		select {
		case <-hint:
		default:
		}
		return ctx.Err() == nil
	}
	var after <-chan time.Time
	if d != Forever {
		t := time.NewTimer(d)
		defer t.Stop()
		after = t.C
	}
	select {
	case <-after:
	case <-hint:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Parallelism returns how many of the wanted workers may run at the same time: all of them, unless the scheduler allows fewer.
func (g *Group) Parallelism(wanted int) int {
	if g.Scheduler != nil {
		return min(wanted, g.Scheduler.Parallelism())
	}
	return wanted
}

// Await waits until done is closed. If ctx ends first, it returns the error of ctx.
func (g *Group) Await(ctx context.Context, done <-chan struct{}) error {
	for !Closed(done) {
		if err := ctx.Err(); err != nil {
			return err
		}
		g.Sleep(ctx, Forever, done)
	}
	return nil
}

// Wait returns when every loop has ended. They do not end by themselves: their owner ends their contexts first.
func (g *Group) Wait() {
	g.mu.Lock()
	waits := g.mu.waits
	g.mu.waits = nil
	g.mu.Unlock()
	for _, wait := range waits {
		wait()
	}
	g.goroutines.Wait()
}
