package throttle

import (
	"math"
	"time"
)

// Bucket is a token bucket that may go into debt: bytes are counted once they were transferred, and paid for afterwards.
// The zero value is empty. It is not safe for concurrent use.
type Bucket struct {
	// Credit is the number of bytes that may be transferred now. It is negative while the transfer is ahead of its rate.
	Credit float64
	at     time.Time
}

// Refill credits the time since its last call, at a rate in bytes per second, up to a credit of limit.
func (b *Bucket) Refill(rate, limit float64, now time.Time) {
	if now.After(b.at) {
		b.Credit = max(b.Credit, min(b.Credit+rate*now.Sub(b.at).Seconds(), limit))
		b.at = now
	}
}

// Delay returns how long it takes to pay the debt.
func (b *Bucket) Delay(rate float64) time.Duration {
	return time.Duration(math.Ceil(max(0, -b.Credit) / rate * float64(time.Second)))
}
