package replication

import "time"

// maxPause is how often a throttled partition checks whether its rate has changed.
const maxPause = time.Second

// pace notes whether a partition is behind after a response with so many bytes, and pauses it for a throttle or for other work. A partition
// that has all committed records never pauses, because writes would wait for it.
func (f *fetcher) pace(p *followed, highWatermark int64, bytes int) {
	// A follower at 100 that copies twice as fast as a leader at 150 writes would meet it at 200.
	meetAt := highWatermark + (highWatermark - p.offset)
	if p.lag != behind {
		p.meetAt = meetAt
	}
	if highWatermark > p.offset {
		p.lag = behind
	} else if p.lag == behind {
		p.lag = reached
	}
	if p.lag != behind || bytes == 0 {
		return
	}
	pause := p.Replica.ThrottleDelay() // An operator's throttle always applies.
	// The follower yields to other work only when it has beaten its best meeting point so far. With a pause after every response, a busy
	// leader would outrun it, and it would never join the ISR (replication.F10).
	if meetAt < p.meetAt {
		p.meetAt = meetAt
		pause = max(pause, p.Replica.CatchUpPause(bytes))
	}
	if pause > 0 {
		f.pause(p, min(pause, maxPause))
	}
}
