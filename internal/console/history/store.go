package history

import (
	"math"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
)

const (
	// Step is the resolution of the history.
	Step  = 20 * time.Second
	steps = int64(time.Hour / Step)
	// maxSeries bounds the topics, and likewise the pairs of a group and a topic. Both together take about 30 MiB (history.T1).
	maxSeries = 10_000
	// A sample stands for one step for each sizePerStep partitions and commits that it has, up to maxSpan steps (history.T4).
	sizePerStep = 20_000
	maxSpan     = 15
)

// Store holds the history. It is safe for concurrent use.
type Store struct {
	mu sync.Mutex
	// origin is the time of step 0. It has no monotonic reading, so that the time a machine was suspended shows as a gap.
	origin time.Time
	// last is the step of the last sample, at is its time, and span is the number of steps until the next one is due.
	last, span     int64
	at             time.Time
	topics, groups table
}

// NewStore returns a store without samples.
func NewStore(now time.Time) *Store {
	s := &Store{}
	s.reset(now)
	return s
}

// reset puts the origin an hour back, so that no step of a chart is negative.
func (s *Store) reset(now time.Time) {
	s.origin, s.last, s.span, s.at = now.Round(0).Add(-time.Hour), steps-1, 1, time.Time{}
	s.topics = table{series: map[key]*series{}}
	s.groups = table{series: map[key]*series{}, hasLag: true}
}

func (s *Store) stepAt(t time.Time) int64 { return int64(t.Sub(s.origin).Round(Step) / Step) }

func (s *Store) timeOf(step int64) time.Time { return s.origin.Add(time.Duration(step) * Step) }

// Add stores a sample that was begun at a time, and returns when the next one is due. A nil sample leaves a gap.
func (s *Store) Add(at time.Time, p *admin.Progress) time.Time {
	topics, groups, size := readingsOf(p)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stepAt(at) < s.last { // the clock was set back
		s.reset(at)
	}
	step := s.stepAt(at)
	if step == s.last {
		return s.timeOf(step + s.span)
	}
	in := interval{first: step, last: step}
	if step-s.last <= s.span && !s.at.IsZero() {
		in.first, in.elapsed = s.last+1, at.Sub(s.at)
	}
	s.topics.fill(s.last+1, step, unknown)
	s.groups.fill(s.last+1, step, unknown)
	if p != nil {
		s.topics.add(in, topics, true)
		s.groups.add(in, groups, p.AllGroups)
		s.span = min(1+int64(size/sizePerStep), maxSpan)
	}
	s.last, s.at = step, at
	return s.timeOf(step + s.span)
}

// readingsOf sums a sample up. size counts its partitions and commits.
func readingsOf(p *admin.Progress) (topics, groups map[key]reading, size int) {
	if p == nil {
		return nil, nil, 0
	}
	topics, groups = map[key]reading{}, map[key]reading{}
	for _, t := range p.Topics {
		var r reading
		for partition, end := range t.Ends {
			r.position.add(int32(partition), end)
		}
		topics[keyOf(t.ID)] = r
		size += len(t.Ends)
	}
	for _, g := range p.Groups {
		byTopic, committed := map[string]reading{}, g.CommittedTopics()
		for _, o := range g.Partitions {
			if !committed[o.Topic] {
				continue
			}
			r := byTopic[o.Topic]
			if o.Committed >= 0 {
				r.position.add(o.Partition, o.Committed)
			}
			r.lag.add(o.Partition, o.Lag)
			r.stopped = g.State == "Empty"
			byTopic[o.Topic] = r
		}
		for topic, r := range byTopic {
			groups[Reader{g.Group, topic}.key()] = r
		}
		size += 1 + len(g.Partitions)
	}
	return topics, groups, size
}

// Reader is a group in one of the topics in which it has committed offsets.
type Reader struct{ Group, Topic string }

// key is unambiguous, because the name of a topic has no slash.
func (r Reader) key() key { return keyOf(r.Topic + "/" + r.Group) }

// Chart is the last hour of some topics and readers. Rates count offsets per second.
type Chart struct {
	// Start is the time of the first value of each line, in Unix milliseconds.
	Start      int64 `json:"start"`
	StepMillis int64 `json:"stepMs"`
	// Produced is the sum over the topics. Consumed and Lag are the sums over the readers, and MaxLag is their maximum.
	Produced Line `json:"produced"`
	Consumed Line `json:"consumed"`
	Lag      Line `json:"lag"`
	MaxLag   Line `json:"maxLag"`
	// Untracked counts the topics and readers that the lines omit, because they are new or the store is full.
	Untracked int `json:"untracked"`
}

// Line has a value for each step, or -1 for a gap. Partial lists the indexes of the values that are only lower bounds (history.T2).
type Line struct {
	Values  []float64 `json:"values"`
	Partial []int     `json:"partial"`
}

// Chart combines the series of topics, which are given by id, and of readers. The caller must have checked that its user may
// describe all of them (history.T3).
func (s *Store) Chart(now time.Time, topicIDs []string, readers []Reader) Chart {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.last
	if step := s.stepAt(now); step > s.last+s.span { // a sample is overdue
		last = step
	}
	c := Chart{Start: s.timeOf(last - steps + 1).UnixMilli(), StepMillis: Step.Milliseconds()}
	var produced, consumed, lags []*track
	for _, id := range topicIDs {
		if found := s.topics.series[keyOf(id)]; found != nil {
			produced = append(produced, &found.rate)
		}
	}
	for _, r := range readers {
		if found := s.groups.series[r.key()]; found != nil {
			consumed, lags = append(consumed, &found.rate), append(lags, found.lag)
		}
	}
	plus := func(a, b float64) float64 { return a + b }
	c.Produced, c.Consumed = s.line(last, produced, plus), s.line(last, consumed, plus)
	c.Lag, c.MaxLag = s.line(last, lags, plus), s.line(last, lags, math.Max)
	c.Untracked = len(topicIDs) - len(produced) + len(readers) - len(lags)
	return c
}

// line combines tracks in the hour that ends with a step.
func (s *Store) line(last int64, tracks []*track, combine func(a, b float64) float64) Line {
	l := Line{Values: make([]float64, steps), Partial: []int{}}
	for i := range l.Values {
		step := last - steps + 1 + int64(i)
		l.Values[i] = -1
		if step > s.last {
			continue
		}
		var value float64
		var counts [complete + 1]int
		for _, t := range tracks {
			value = combine(value, float64(t.values[step%steps]))
			counts[t.states[step%steps]]++
		}
		if counts[complete]+counts[partial] == 0 {
			continue
		}
		l.Values[i] = math.Round(value*1000) / 1000
		if counts[unknown]+counts[partial] > 0 {
			l.Partial = append(l.Partial, i)
		}
	}
	return l
}
