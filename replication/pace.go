package replication

import "time"

// maxPause is how often a throttled partition checks whether its rate has changed.
const maxPause = time.Second

// pace pauses a partition that is behind after a response with so many bytes. A partition in sync never pauses, because it would drop out
// of the ISR.
func (f *fetcher) pace(p *followed, highWatermark int64, bytes int) {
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
	pause := p.Replica.ThrottleDelay()
	if meetAt < p.meetAt { // replication.F10
		p.meetAt, pause = meetAt, max(pause, p.Replica.CatchUpPause(bytes))
	}
	if pause > 0 {
		f.pause(p, min(pause, maxPause))
	}
}
