package compaction

import (
	"cmp"
	"context"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
)

// takeoverRate bounds, in bytes per second for the whole broker, the passes that a takeover causes. All logs are due at once then, on all
// brokers. log.cleaner.io.max.bytes.per.second replaces it if that is set.
const takeoverRate = 64 << 20

func (c *Compactor) takeoverRate() float64 {
	if cleaner.IsLimit(c.throttle.Rate()) {
		return 0
	}
	return takeoverRate
}

// throttleFor returns the throttle of a pass that starts from the given progress.
func (r *Replica) throttleFor(p coord.Progress) throttleFunc {
	wait := r.c.pace()
	if !r.c.o.Image().Policy().VerifyLogs || p.CleanUpTo >= r.inherited && !r.hasKeptBits(p) {
		return wait
	}
	return func(ctx context.Context, n int) error { return cmp.Or(r.c.takeoverThrottle.Wait(ctx, n), wait(ctx, n)) }
}

// hasKeptBits reports whether passes under KRaft have left transactional bits that may be cleared now. They block the removal of markers.
func (r *Replica) hasKeptBits(p coord.Progress) bool {
	return p.TxnFreeUpTo < p.CleanUpTo && r.c.o.Image().Policy().ClearTransactional
}

func (r *Replica) unverified() bool {
	_, ok := r.log.UnverifiedFrom()
	return ok
}
