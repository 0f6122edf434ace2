package logstore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// A Java producer has five requests in flight. Its first one starts a sync, and the other four wait for the next. The answer to the first
// brings a new request, which has just missed that one. So the five would take turns for ever, and each would wait for two syncs. The
// fetchers of two leaders do the same. The journal therefore gives the writers that it has just answered a moment to come back.
// A single writer never waits, because it is the only one that is expected.

// minGatherWait is the shortest wait that is worth a timer. A disk that is faster than that gains little.
const minGatherWait = 400 * time.Microsecond

// gathering counts the writes of the next group.
type gathering struct {
	arrived, expected atomic.Int64
	// taken is the number of writes in the group that is being synced, and until the end of the wait. Only the journal's loop uses them.
	taken int64
	until time.Time
}

// arrive counts a write, and reports whether it is the last that the loop waits for.
func (g *gathering) arrive() bool { return g.arrived.Add(1) == g.expected.Load() }

// await returns when the expected writes have arrived or their time is up, and begins the next count.
func (g *gathering) await(ctx context.Context, loops *loop.Group, hint loop.Hint) {
	for g.arrived.Load() < g.expected.Load() && time.Now().Before(g.until) && loops.Sleep(ctx, time.Until(g.until), hint) {
	}
	g.taken = g.arrived.Swap(0)
}

// synced must follow a sync before its writers are answered. The wait is at most half as long as the sync took.
func (g *gathering) synced(took time.Duration) {
	g.expected.Store(g.taken + g.arrived.Load())
	if g.until = (time.Time{}); took/2 >= minGatherWait {
		g.until = time.Now().Add(took / 2)
	}
}
