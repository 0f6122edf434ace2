package throttle

import (
	"math"
	"sync"
	"time"
)

// unlimited is the default of the rate settings.
const unlimited = math.MaxInt64

// burst is the amount that may be transferred at once, as a time at the rate. It exceeds the wait of a follower's fetch, which would
// otherwise lower the effective rate.
const burst = time.Second

// Pace tracks transfers against a rate in bytes per second. A rate of math.MaxInt64 means no limit. The zero value is ready, and it is safe
// for concurrent use.
type Pace struct {
	mu struct {
		sync.Mutex
		Bucket
	}
}

// Record counts n bytes after they were transferred.
func (p *Pace) Record(n int, rate int64, now time.Time) {
	if rate == unlimited || n == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.Refill(float64(max(1, rate)), 0, now)
	p.mu.Credit -= float64(n)
}

// Delay returns how long the next transfer must wait.
func (p *Pace) Delay(rate int64, now time.Time) time.Duration {
	if rate == unlimited {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.Refill(float64(max(1, rate)), 0, now)
	return max(0, p.mu.Delay(float64(max(1, rate)))-burst)
}
