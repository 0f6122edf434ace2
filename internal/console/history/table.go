package history

import (
	"crypto/sha256"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
)

// state tells how much of a figure is known.
type state uint8

const (
	unknown state = iota
	// absent means that the topic or the commits did not exist. It adds nothing to a sum.
	absent
	// partial means that some partitions are missing, so the figure is a lower bound.
	partial
	complete
)

// key stands for a name, which may have 32 KiB (history.T1).
type key [16]byte

func keyOf(name string) key {
	sum := sha256.Sum256([]byte(name))
	return key(sum[:])
}

// track is a ring with one figure for each step of the last hour.
type track struct {
	values [steps]float32
	states [steps]state
}

// fill sets the steps from first to last, inclusive.
func (t *track) fill(first, last int64, value float64, s state) {
	for step := max(first, last-steps+1); step <= last; step++ {
		t.values[step%steps], t.states[step%steps] = float32(value), s
	}
}

// sum adds a number of each partition, as far as they are known.
type sum struct {
	admin.Figure
	// shape identifies the known partitions. Two totals can be subtracted only if they have the same.
	shape uint64
}

// add takes a negative number as unknown.
func (s *sum) add(partition int32, n int64) {
	const prime = 1099511628211
	s.Add(n)
	if n >= 0 {
		s.shape = (s.shape ^ uint64(partition+1)) * prime
	}
}

func (s *sum) state() state {
	switch {
	case s.Known == 0:
		return unknown
	case s.Unknown > 0:
		return partial
	}
	return complete
}

// reading is one sample of a topic, or of a group in one topic. A topic has no lag.
type reading struct {
	position, lag sum
	// stopped is set for a group whose members have left.
	stopped bool
}

// series is the history of one reading.
type series struct {
	rate track
	lag  *track

	last reading
	// seen is the step of the last reading, and changed that of the last one that differed from the one before.
	seen, changed int64
}

// table holds at most maxSeries series.
type table struct {
	series map[key]*series
	hasLag bool
	// others has the states of everything that has no series: absent, unless a sample was incomplete or did not fit.
	others track
}

// interval is the steps that one sample stands for. Both ends are inclusive.
type interval struct {
	first, last int64
	// elapsed is the time since the sample at the step before first. It is zero if there was none.
	elapsed time.Duration
}

// fill gives all series the same state in some steps.
func (t *table) fill(first, last int64, s state) {
	t.others.fill(first, last, 0, s)
	for _, one := range t.series {
		one.rate.fill(first, last, 0, s)
		if t.hasLag {
			one.lag.fill(first, last, 0, s)
		}
	}
}

// add stores a sample. all tells whether readings has everything that exists.
func (t *table) add(in interval, readings map[key]reading, all bool) {
	var newcomers []key // in the map's random order, so that all get their turn if there is too little room
	for k := range readings {
		if t.series[k] == nil {
			newcomers = append(newcomers, k)
		}
	}
	crowded := len(t.series)+len(newcomers) > maxSeries
	for k, s := range t.series {
		_, exists := readings[k]
		isIdle := in.last-s.changed >= steps
		if in.last-s.seen >= steps && !exists || crowded && (isIdle || all && !exists) {
			delete(t.series, k)
		}
	}
	for _, k := range newcomers[:min(len(newcomers), maxSeries-len(t.series))] {
		s := &series{rate: t.others, seen: -steps, changed: in.last}
		if t.hasLag {
			s.lag = new(t.others)
		}
		t.series[k] = s
	}
	if all && !crowded {
		t.fill(in.first, in.last, absent)
	}
	for k, s := range t.series {
		if r, ok := readings[k]; ok {
			s.add(in, r)
		}
	}
}

func (s *series) add(in interval, r reading) {
	rate, rateState := 0.0, unknown
	moved := r.position.Sum - s.last.position.Sum
	isReset := moved < 0 || (moved > 0 && r.stopped && s.last.stopped) // A truncation looks the same.
	if in.elapsed > 0 && s.seen == in.first-1 && r.position.shape == s.last.position.shape && !isReset {
		rate, rateState = float64(moved)/in.elapsed.Seconds(), r.position.state()
	}
	s.rate.fill(in.first, in.last, rate, rateState)
	if s.lag != nil {
		s.lag.fill(in.first, in.last, float64(r.lag.Sum), r.lag.state())
	}
	if r != s.last {
		s.changed = in.last
	}
	s.last, s.seen = r, in.last
}
