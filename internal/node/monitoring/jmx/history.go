package jmx

import (
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// window is the least time that a quantile covers. It covers up to twice that, or the time between scrapes if that is longer.
const window = time.Minute

// history is what the translations remember from earlier scrapes.
type history struct {
	// older and newer hold the histograms of two scrapes, a window apart. Quantiles cover the time since older.
	older, newer map[string][]*dto.Metric
	newerAt      time.Time
	totals       map[string]*runningTotal
}

func (h *history) advance(now time.Time, s *scrape) {
	if now.Sub(h.newerAt) < window {
		return
	}
	h.older, h.newer, h.newerAt = h.newer, map[string][]*dto.Metric{}, now
	for name, series := range s.families {
		if len(series) > 0 && series[0].GetHistogram() != nil {
			h.newer[name] = series
		}
	}
}

// runningTotal sums counters by topic, and keeps what deleted topics had contributed (jmx.J3).
type runningTotal struct {
	total float64
	last  map[string]float64
}

// total returns the sum of a counter over all topics that it has had.
func (h *history) total(name string, byTopic []sample) float64 {
	if h.totals[name] == nil {
		h.totals[name] = &runningTotal{}
	}
	t, current := h.totals[name], make(map[string]float64, len(byTopic))
	for _, v := range byTopic {
		topic := v.labels["topic"]
		current[topic] = v.value
		t.total += v.value
		if last := t.last[topic]; last <= v.value { // otherwise the topic was created anew
			t.total -= last
		}
	}
	t.last = current
	return t.total
}

// distribution holds the observations of a histogram.
type distribution struct {
	bounds []float64
	// atMost counts the observations up to each bound.
	atMost []float64
	count  float64
}

// add adds a histogram's observations, or takes them away if sign is -1.
func (d *distribution) add(h *dto.Histogram, sign float64) {
	for i, b := range h.GetBucket() {
		if i == len(d.bounds) {
			d.bounds, d.atMost = append(d.bounds, b.GetUpperBound()), append(d.atMost, 0)
		}
		d.atMost[i] += sign * float64(b.GetCumulativeCount())
	}
	d.count += sign * float64(h.GetSampleCount())
}

// quantile interpolates within a bucket, as Prometheus does. Without observations it is 0, as in Kafka.
func (d *distribution) quantile(q float64) float64 {
	if d.count == 0 {
		return 0
	}
	rank := q * d.count
	i, _ := slices.BinarySearch(d.atMost, rank)
	if i == len(d.bounds) {
		return d.bounds[i-1]
	}
	var from, below float64
	if i > 0 {
		from, below = d.bounds[i-1], d.atMost[i-1]
	}
	return from + (d.bounds[i]-from)*(rank-below)/(d.atMost[i]-below)
}
