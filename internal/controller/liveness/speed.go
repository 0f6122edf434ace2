package liveness

import (
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
)

// A disk's speed is the duration of a probe, which is the same small write and sync on every broker (liveness.D8). The gap between
// slowProbe and fastProbe is what makes one disk far slower than another.
const (
	slowProbe = 500 * time.Millisecond
	fastProbe = 100 * time.Millisecond
	// slowFor is how long all probes must be slow. It outlasts the burst of writes that follows the roll of a large segment.
	slowFor = 15 * time.Second
	// agreeingProbes in a row change the speed.
	agreeingProbes = 3
	// Each sample with a waiting operation adds waitWeight to the doubt, and any other takes one away. Probes begin at maxDoubt.
	waitWeight = 3
	maxDoubt   = 16
)

// speedDetector turns samples and the durations of probes into DiskSlow, DiskFast or neither. It is pure.
type speedDetector struct {
	speed model.ImpairmentCause
	doubt int
	// compared is set while the controller wants to know whether this disk is fast.
	compared bool
	// The last count probes have all suggested the speed next. The first of them ended at since.
	next  model.ImpairmentCause
	count int
	since time.Time
}

func (d *speedDetector) sample(waiting, compared bool) {
	if waiting {
		d.doubt = min(maxDoubt, d.doubt+waitWeight)
	} else {
		d.doubt = max(0, d.doubt-1)
	}
	if d.compared = compared; !compared && d.speed == model.DiskFast {
		d.speed, d.count = model.NotImpaired, 0
	}
}

// measuring reports whether probes are needed.
func (d *speedDetector) measuring() bool {
	return d.compared || d.doubt == maxDoubt || d.speed == model.DiskSlow || d.next == model.DiskSlow // mutant: slow-means-hanging
}

func (d *speedDetector) probed(p probeResult, now time.Time) {
	suggested := model.NotImpaired
	switch {
	case p.err != nil:
	case p.took >= slowProbe || d.speed == model.DiskSlow && p.took >= slowProbe/2:
		suggested = model.DiskSlow
	case p.took <= fastProbe && d.compared && d.speed != model.DiskSlow:
		suggested = model.DiskFast
	}
	if suggested == model.DiskSlow && d.speed == model.DiskFast {
		d.speed = model.NotImpaired
	}
	if suggested != d.next {
		d.next, d.count, d.since = suggested, 0, now
	}
	d.count, d.doubt = d.count+1, 0
	if d.count >= agreeingProbes && (suggested != model.DiskSlow || now.Sub(d.since) >= slowFor) {
		d.speed = suggested
	}
}
