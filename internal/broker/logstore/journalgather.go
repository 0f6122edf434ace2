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
//
// That saves one sync, so it is worth somewhat less than the file's shortest sync took. A longer one has spent its time on bytes, which are written
// either way. Producers that send at their own pace do not come back for an answer, so a wait in vain is followed by groups without one.

const (
	// minGatherWait is the shortest wait that is worth a timer. maxGatherWait keeps a stall of the disk from being prolonged.
	minGatherWait, maxGatherWait = time.Millisecond, 10 * time.Millisecond
	// maxGatherPause is the most groups that go without a wait.
	maxGatherPause = 31
)

// gathering counts the writes of the next group. Only the journal's loop uses the fields that are not atomic.
type gathering struct {
	arrived, expected atomic.Int64
	// taken is the number of writes in the group that is being synced.
	taken int64
	// shortest is the time of the file's shortest sync, or 0. The wait ends at until.
	shortest time.Duration
	until    time.Time
	// skipping is the number of groups that still go without a wait, and nextPause that number after the next wait in vain.
	skipping, nextPause int
}

// arrive counts a write, and reports whether it is the last that the loop waits for.
func (g *gathering) arrive() bool { return g.arrived.Add(1) == g.expected.Load() }

// await returns when the expected writes have arrived or their time is up, and begins the next count.
func (g *gathering) await(ctx context.Context, loops *loop.Group, hint loop.Hint) {
	if time.Now().Before(g.until) {
		complete := func() bool { return g.arrived.Load() >= g.expected.Load() }
		for !complete() && time.Now().Before(g.until) && loops.Sleep(ctx, time.Until(g.until), hint) {
		}
		if complete() {
			g.nextPause /= 2
		} else {
			g.skipping, g.nextPause = g.nextPause, min(2*g.nextPause+1, maxGatherPause)
		}
	}
	g.taken, g.until = g.arrived.Swap(0), time.Time{}
}

// synced must follow a sync before its writers are answered.
func (g *gathering) synced(took time.Duration) {
	if g.shortest == 0 || took < g.shortest {
		g.shortest = took
	}
	g.expected.Store(g.taken + g.arrived.Load())
	if g.skipping > 0 {
		g.skipping--
	} else if g.shortest >= minGatherWait {
		g.until = time.Now().Add(min(g.shortest*3/4, maxGatherWait))
	}
}
