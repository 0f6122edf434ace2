package cleaner

import (
	"context"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/throttle"
)

// Throttle spreads the bytes of all passes over time. Safe for concurrent use.
type Throttle struct {
	// Rate returns the bytes per second that are allowed now.
	Rate func() float64
	// Sleep waits and reports whether ctx is still alive.
	Sleep func(ctx context.Context, d time.Duration) bool

	mu     sync.Mutex
	bucket throttle.Bucket
	rate   float64 // at which the debt in bucket was made
}

// burst is how far passes may run ahead: many short sleeps cost more than they even out.
const burst = 300 * time.Millisecond

// rateCheckInterval bounds one sleep. Otherwise a pass that owes hours at a tiny rate would not notice that the rate was raised.
const rateCheckInterval = time.Second

// IsLimit reports whether a rate in bytes per second limits anything. Kafka's default is a rate that no disk reaches.
func IsLimit(rate float64) bool { return rate > 0 && rate <= 1e12 }

// Wait blocks until n more bytes fit the rate, the rate changes or ctx ends.
func (t *Throttle) Wait(ctx context.Context, n int) error {
	rate := t.Rate()
	if !IsLimit(rate) {
		return ctx.Err()
	}
	t.mu.Lock()
	if rate != t.rate {
		t.bucket, t.rate = throttle.Bucket{}, rate
	}
	t.bucket.Refill(rate, 0, time.Now())
	t.bucket.Credit -= float64(n)
	ahead := t.bucket.Delay(rate)
	t.mu.Unlock()
	for ahead > burst && t.Sleep(ctx, min(ahead, rateCheckInterval)) && t.Rate() == rate {
		ahead -= rateCheckInterval
	}
	return ctx.Err()
}
