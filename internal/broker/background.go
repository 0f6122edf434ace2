package broker

import (
	"math"
	"runtime"
	"time"

	"github.com/kbroker/kbroker/internal/base/throttle"
)

// These rates are in bytes per second.
const (
	// backgroundRatePerCore takes about a tenth of a core.
	backgroundRatePerCore = 64 << 20
	// minBackgroundRate keeps a mistaken unit from stopping the consumers.
	minBackgroundRate = 1 << 20
)

func (b *Broker) newBackground() *throttle.Background {
	cores := int64(runtime.GOMAXPROCS(0)) // respects a container's CPU limit
	return throttle.NewBackground(func() int64 {
		if rate := b.Config().Log.BackgroundBytesPerSecond; rate > 0 {
			return max(rate, minBackgroundRate)
		}
		return cores * backgroundRatePerCore
	}, time.Now())
}

// Background returns the pace of transfers that give way to small writes.
func (b *Broker) Background() *throttle.Background { return b.background }

// writeBehindBytes is how much a flooded log may leave unsynced beside small writes. Whole segments would soon reach the kernel's limit
// for dirty pages. It then writes all files at once, and an append to any of them may wait for the disk.
const writeBehindBytes = 64 << 20

// longAppendBytes is the size from which an append counts as part of a flood.
const longAppendBytes = 256 << 10

// wrote takes note of n new bytes in the log.
func (r *hosted) wrote(n int) {
	now := time.Now()
	r.b.background.Wrote(n, now)
	if n >= longAppendBytes && r.b.background.Holding(now) {
		if segs := r.Log().Segments(); segs[len(segs)-1].UnsyncedBytes() >= writeBehindBytes {
			r.Stored.RequestFlush()
		}
	}
}

// CatchUpPause implements replication.Follower. A replica has no pause if the operator has set its rate, or if its partition needs it
// to take writes or to have a second copy.
func (r *hosted) CatchUpPause(bytes int) time.Duration {
	inSync := len(r.State().ISR)
	if r.throttlesFollower() || inSync < max(2, int(r.Log().Config().MinInsyncReplicas)) {
		return 0
	}
	return r.b.background.Pause(&r.b.throttles.catchUp, bytes, time.Now())
}

// CatchUpLimit bounds the responses of a catch-up while small writes arrive. A pause lasts a second at most, so responses of 8 MiB
// would otherwise turn a background rate of 2 MiB/s into four times as much.
func (r *hosted) CatchUpLimit() int64 {
	if !r.b.background.Holding(time.Now()) {
		return math.MaxInt64
	}
	return r.b.background.Rate() / 2
}
