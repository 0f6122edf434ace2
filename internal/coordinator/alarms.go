package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// alarms wakes each partition when its earliest timer is due. One loop serves all partitions (coordinator.C6). Safe for concurrent use.
type alarms struct {
	changed loop.Hint

	mu struct {
		sync.Mutex
		timers Timers
	}
}

func (a *alarms) set(t *Timer, at time.Time) {
	a.mu.Lock()
	a.mu.timers.Set(t, at)
	a.mu.Unlock()
	a.changed.Wake()
}

// run fires alarms until ctx ends.
func (a *alarms) run(ctx context.Context, loops *loop.Group) {
	for ctx.Err() == nil {
		now := time.Now()
		a.mu.Lock()
		due := a.mu.timers.Pop(now)
		next, armed := a.mu.timers.Next()
		a.mu.Unlock()
		switch {
		case due != nil:
			due.Fire(now)
		case armed:
			loops.Sleep(ctx, next.Sub(now), a.changed)
		default:
			loops.Sleep(ctx, loop.Forever, a.changed)
		}
	}
}
