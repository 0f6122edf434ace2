package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// phaseMetrics splits the time of Produce and Fetch into work and waiting. Their handlers never wait for other nodes or for
// records: they return and answer later. So the work ends when the handler answers or returns, whichever comes first.
type phaseMetrics struct {
	work, wait, fetch           *prometheus.HistogramVec
	produce, consumer, follower requestPhases
}

// requestPhases holds the histograms of one kind of request. total is nil where kbroker_request_seconds has the same values.
type requestPhases struct{ work, wait, total prometheus.Observer }

func newPhaseMetrics() *phaseMetrics {
	histogram := func(name, help string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: latencies()}, []string{"request"})
	}
	m := &phaseMetrics{
		work: histogram("kbroker_request_work_seconds",
			"Time from the last byte of a request until its records are appended or first read, by request: Produce, FetchConsumer or FetchFollower."),
		wait: histogram("kbroker_request_wait_seconds",
			"Time of a Produce or Fetch after its work: waiting for followers, a sync or new records, and sending the answer."),
		fetch: histogram("kbroker_fetch_seconds", "Whole time of a Fetch, by request: FetchConsumer or FetchFollower."),
	}
	for name, p := range map[string]*requestPhases{"Produce": &m.produce, "FetchConsumer": &m.consumer, "FetchFollower": &m.follower} {
		p.work, p.wait = m.work.WithLabelValues(name), m.wait.WithLabelValues(name)
		if p != &m.produce {
			p.total = m.fetch.WithLabelValues(name)
		}
	}
	return m
}

// replicaStateVersion is the version of Fetch that moved the follower's id (KIP-903).
const replicaStateVersion = 15

// of returns nil for a request whose time is not split.
func (m *phaseMetrics) of(request kmsg.Request) *requestPhases {
	switch q := request.(type) {
	case *kmsg.ProduceRequest:
		return &m.produce
	case *kmsg.FetchRequest:
		replica := q.ReplicaID
		if q.Version >= replicaStateVersion {
			replica = q.ReplicaState.ID
		}
		if replica >= 0 {
			return &m.follower
		}
		return &m.consumer
	}
	return nil
}

// endWork notes the end of a request's work. The first call counts, and later ones do not read the clock.
func (p *pending) endWork() {
	if p.phases != nil && p.worked.Load() == 0 {
		p.worked.CompareAndSwap(0, int64(max(time.Since(p.received), 1)))
	}
}

func (r *requestPhases) observe(total, work time.Duration) {
	r.work.Observe(work.Seconds())
	r.wait.Observe(max(total-work, 0).Seconds())
	if r.total != nil {
		r.total.Observe(total.Seconds())
	}
}
