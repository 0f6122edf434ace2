package staleness

import "time"

// minSampleInterval is a quarter of the default interval of heartbeats. With rarer heartbeats, the samples are rarer too.
const minSampleInterval = 500 * time.Millisecond

// outdatedSamples is how often in a row the metadata must be behind. A broker that still applies it is behind for a moment after each
// change. And by default the election comes a second after the report of a disk, so clients that left sooner would find no new leader.
const outdatedSamples = 3

// state is how far a broker can rely on its metadata.
type state int32

const (
	current state = iota
	waiting
	cutOff
	outdated
)

// judge turns samples into a state. It is pure.
type judge struct {
	// interval is the time between two samples. Each sample counts for that long, however late it comes (staleness.O4).
	interval time.Duration
	// patience is how long the broker may hear nothing.
	patience time.Duration
	// repeat is the time between two disconnections by an outdated broker. New clients keep arriving, and some of the old ones come back.
	repeat time.Duration

	state           state
	silence         time.Duration
	untilDisconnect time.Duration
	samplesBehind   int
}

// sample updates the state, and reports whether clients are to be disconnected now. heard is set if there was contact since the
// last sample, behind if the controller has called the metadata outdated, and missed if writes wait for the lease.
func (j *judge) sample(heard, behind, missed bool, replaceable func() bool) (disconnect bool) {
	j.silence += j.interval
	if heard {
		j.silence = 0
	}
	j.samplesBehind++
	if !behind {
		j.samplesBehind = 0
	}
	before := j.state
	switch {
	case j.samplesBehind >= outdatedSamples:
		j.state = outdated
	case j.silence >= j.patience && replaceable():
		j.state = cutOff
	case missed:
		j.state = waiting
	default:
		j.state = current
	}
	j.untilDisconnect = max(0, j.untilDisconnect-j.interval)
	if j.state == cutOff {
		return before != cutOff // Later writes are refused, so none waits.
	}
	if j.state != outdated || j.untilDisconnect > 0 {
		return false
	}
	j.untilDisconnect = j.repeat
	return true
}
