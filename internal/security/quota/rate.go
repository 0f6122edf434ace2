package quota

import (
	"math"
	"slices"
	"time"
)

// maxThrottle is the largest throttle time that a response can carry.
const maxThrottle = math.MaxInt32 * time.Millisecond

// throttleOf rounds seconds to whole milliseconds between 0 and maxThrottle.
func throttleOf(seconds float64) time.Duration {
	return time.Duration(math.Round(min(max(seconds, 0), maxThrottle.Seconds())*1000)) * time.Millisecond
}

// window is the period over which usage is measured: count samples of size seconds. Floats keep extreme settings from overflowing.
type window struct{ count, size float64 }

// span is the length of all samples in seconds.
func (w window) span() float64 { return w.count * w.size }

// sample is the usage during one part of the window.
type sample struct {
	first, last time.Time
	amount      float64
}

// sampledRate is usage over a sliding window, oldest sample first. It holds at most count+2 samples. The zero value is unused.
type sampledRate struct{ samples []sample }

// total drops expired samples and returns the sum of the others.
func (r *sampledRate) total(w window, now time.Time) (sum float64) {
	expired := 0
	for expired < len(r.samples) && now.Sub(r.samples[expired].last).Seconds() >= w.span() {
		expired++
	}
	r.samples = slices.Delete(r.samples, 0, expired)
	for i := range r.samples {
		sum += r.samples[i].amount
	}
	return sum
}

// record adds usage and returns how long the client must wait for its rate to fall to limit.
func (r *sampledRate) record(w window, amount, limit float64, now time.Time) time.Duration {
	sum := r.total(w, now) + amount
	if n := len(r.samples); n == 0 || now.Sub(r.samples[n-1].first).Seconds() >= w.size {
		r.samples = append(r.samples, sample{first: now})
	}
	newest := &r.samples[len(r.samples)-1]
	newest.last, newest.amount = now, newest.amount+amount
	// A short history is padded to count-1 whole samples. Otherwise the first request would have an enormous rate.
	elapsed := max(now.Sub(r.samples[0].first).Seconds(), 0)
	elapsed += max(w.count-1-math.Floor(elapsed/w.size), 0) * w.size
	return throttleOf(sum/limit - elapsed)
}

// unrecord takes back the amount of the preceding call of record.
func (r *sampledRate) unrecord(amount float64) { r.samples[len(r.samples)-1].amount -= amount }

// untilEmpty returns a time, at least 1 ms, after which all recorded usage has expired.
func (r *sampledRate) untilEmpty(w window, now time.Time) time.Duration {
	seconds := 0.0
	for _, s := range r.samples {
		if s.amount > 0 {
			seconds = w.span() - now.Sub(s.last).Seconds()
		}
	}
	return throttleOf(seconds + 0.001)
}

// tokenBucket holds up to one window's worth of tokens and may be overdrawn (KIP-599). The zero value is full.
type tokenBucket struct {
	spent   float64 // tokens missing from a full bucket
	updated time.Time
}

// refill adds the tokens that have accrued and returns how long it takes until the bucket is no longer overdrawn.
func (b *tokenBucket) refill(w window, limit float64, now time.Time) time.Duration {
	if now.After(b.updated) {
		b.spent, b.updated = max(b.spent-now.Sub(b.updated).Seconds()*limit, 0), now
	}
	return throttleOf(b.spent/limit - w.span())
}
