package server

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/server/api"
)

// metrics are the collectors of the server. docs/reference/metrics.md is made from the descriptions.
type metrics struct {
	received, transmitted prometheus.Counter
	connections           *prometheus.GaugeVec
	opened                *prometheus.CounterVec
	refused               *prometheus.CounterVec
	logins                *prometheus.CounterVec
	errors                *prometheus.CounterVec
	inFlight              prometheus.Gauge
	inFlightBytes         prometheus.Gauge
	requests              *prometheus.HistogramVec
	phases                *phaseMetrics

	// byKey holds the histogram of each API, so that a request costs no look-up by name.
	byKey map[int16]prometheus.Observer
}

// latencies returns buckets in seconds, from an answer out of memory to a rebalance.
func latencies() []float64 {
	return []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300}
}

func newMetrics() *metrics {
	m := &metrics{
		received:    prometheus.NewCounter(prometheus.CounterOpts{Name: "kbroker_network_received_bytes_total", Help: "Bytes read from clients and peers."}),
		transmitted: prometheus.NewCounter(prometheus.CounterOpts{Name: "kbroker_network_sent_bytes_total", Help: "Bytes written to clients and peers."}),
		connections: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "kbroker_connections", Help: "Open connections."}, []string{"listener"}),
		opened:      prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kbroker_connections_opened_total", Help: "Connections accepted since the start."}, []string{"listener"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kbroker_connections_refused_total", Help: "Connections that the broker refused or closed, by reason, such as a connection limit, idleness or a malformed request.",
		}, []string{"reason"}),
		logins: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kbroker_sasl_sessions_total", Help: "SASL logins and sessions by outcome: authenticated, reauthenticated, failed or expired.",
		}, []string{"listener", "mechanism", "outcome"}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kbroker_request_errors_total", Help: "Error codes in responses, by API and Kafka's name of the error. A response counts once for each partition or other item that failed. Codes that only answer a question, such as MEMBER_ID_REQUIRED, do not count.",
		}, []string{"api", "error"}),
		inFlight:      prometheus.NewGauge(prometheus.GaugeOpts{Name: "kbroker_requests_in_flight", Help: "Requests whose answer is not sent yet; at most 256 a connection."}),
		inFlightBytes: prometheus.NewGauge(prometheus.GaugeOpts{Name: "kbroker_requests_in_flight_bytes", Help: "Bytes of the requests whose answer is not sent yet; at most 32 MiB or one request a connection."}),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "kbroker_request_seconds", Help: "Time from the last byte of a request to the last byte of its answer.", Buckets: latencies(),
		}, []string{"api"}),
		phases: newPhaseMetrics(),
	}
	for _, reason := range []string{"not kafka", "bad request", "too many", "idle", "pushed out", sentAwayReason, "too fast", "authentication"} {
		m.refused.WithLabelValues(reason)
	}
	return m
}

// forServer returns the same collectors, prepared for one server's APIs and listeners.
func (m *metrics) forServer(table *api.Table, listeners []Listener) *metrics {
	own := *m
	own.byKey = map[int16]prometheus.Observer{}
	for _, a := range table.APIs() {
		own.byKey[a.Key] = m.requests.WithLabelValues(a.Name())
	}
	for i := range listeners {
		m.connections.WithLabelValues(listeners[i].Name)
		for _, mechanism := range listeners[i].SASL {
			m.logins.WithLabelValues(listeners[i].Name, mechanism.Name, "failed") // alerts need the series before its first increase
		}
	}
	return &own
}

func (m *metrics) register(s *Server, r prometheus.Registerer) error {
	for _, c := range []prometheus.Collector{
		m.received, m.transmitted, m.connections, m.opened, m.refused, m.logins, m.errors, m.inFlight, m.inFlightBytes, m.requests,
		m.phases.work, m.phases.wait, m.phases.fetch,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "kbroker_frame_pool_bytes", Help: "Bytes of idle request buffers that are kept for reuse; at most 64 MiB."},
			func() float64 { return float64(s.pool.Retained()) }),
	} {
		if err := r.Register(c); err != nil {
			return err
		}
	}
	return nil
}

func (m *metrics) begun(p *pending) {
	p.phases = m.phases.of(p.request.Body)
	m.inFlight.Inc()
	m.inFlightBytes.Add(float64(p.size))
}

func (m *metrics) ended(p *pending) {
	m.inFlight.Dec()
	m.inFlightBytes.Sub(float64(p.size))
}

// countErrors touches a counter only if the response has an error, and then marks the request as failed.
func (m *metrics) countErrors(p *pending, response any) {
	if p.api != nil {
		eachErrorCode(response, func(code int16) {
			if isOrdinaryAnswer(p.request.Body, code) {
				return
			}
			p.failed = true
			m.errors.WithLabelValues(p.api.Name(), kerr.TypedErrorForCode(code).Message).Inc()
		})
	}
}

func (m *metrics) sent(p *pending, now time.Time) {
	if p.api != nil {
		m.byKey[p.api.Key].Observe(now.Sub(p.received).Seconds())
	}
	if p.phases != nil {
		p.phases.observe(now.Sub(p.received), time.Duration(p.worked.Load()))
	}
}
