package clientmetrics

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The metrics of this package; docs/reference/metrics.md is made from the descriptions.
var (
	descClient = prometheus.NewDesc("kbroker_client_telemetry_info",
		"1 for each client whose pushed metrics this broker shows.",
		[]string{instanceLabel, clientLabel, "user", "software_name", "software_version"}, nil)
	descSeries = prometheus.NewDesc("kbroker_client_telemetry_series",
		"Series of clients that this broker keeps (used), and telemetry.max.series (limit).", []string{"what"}, nil)
	descPushes = prometheus.NewDesc("kbroker_client_telemetry_pushes_total",
		"Pushes of client metrics, by result: accepted or refused.", []string{"result"}, nil)
	descOmitted = prometheus.NewDesc("kbroker_client_telemetry_omitted_points_total",
		"Pushed values that are not shown, by reason: limit (too many series) or unsupported (type, size or a repetition).",
		[]string{"reason"}, nil)
)

const seriesHelp = "Pushed by a client (KIP-714)."

func (r *Receiver) snapshot() ([]*push, totals) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweepLocked(time.Now())
	return slices.Collect(maps.Values(r.mu.byInstance)), r.mu.totals
}

// Describe implements prometheus.Collector.
func (*Receiver) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descClient, descSeries, descPushes, descOmitted} {
		ch <- d
	}
}

// Collect implements prometheus.Collector for the receiver's own metrics.
func (r *Receiver) Collect(ch chan<- prometheus.Metric) {
	pushes, t := r.snapshot()
	for _, p := range pushes {
		c := &p.client
		ch <- prometheus.MustNewConstMetric(descClient, prometheus.GaugeValue, 1,
			c.Instance.String(), c.ID, identityLabel(c.User), c.SoftwareName, c.SoftwareVersion)
	}
	ch <- prometheus.MustNewConstMetric(descSeries, prometheus.GaugeValue, float64(t.series), "used")
	ch <- prometheus.MustNewConstMetric(descSeries, prometheus.GaugeValue, float64(r.limits.MaxSeries), "limit")
	ch <- prometheus.MustNewConstMetric(descPushes, prometheus.CounterValue, float64(t.accepted), "accepted")
	ch <- prometheus.MustNewConstMetric(descPushes, prometheus.CounterValue, float64(t.refused), "refused")
	ch <- prometheus.MustNewConstMetric(descOmitted, prometheus.CounterValue, float64(t.omitted.overLimit), "limit")
	ch <- prometheus.MustNewConstMetric(descOmitted, prometheus.CounterValue, float64(t.omitted.unsupported), "unsupported")
}

// Pushed returns the collector of the clients' series.
func (r *Receiver) Pushed() prometheus.Collector { return pushedSeries{r} }

type pushedSeries struct{ r *Receiver }

// Describe implements prometheus.Collector. It describes nothing, because the clients choose the names.
func (pushedSeries) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c pushedSeries) Collect(ch chan<- prometheus.Metric) {
	pushes, _ := c.r.snapshot()
	for _, p := range pushes {
		client := prometheus.Labels{instanceLabel: p.client.Instance.String(), clientLabel: p.client.ID}
		for _, s := range p.series {
			kind := prometheus.GaugeValue
			if strings.HasSuffix(s.name, counterSuffix) { // two clients must not disagree about the type of a name
				kind = prometheus.CounterValue
			}
			desc := prometheus.NewDesc(s.name, seriesHelp, s.labels, client)
			m, err := prometheus.NewConstMetric(desc, kind, s.value, s.texts...)
			if err != nil {
				m = prometheus.NewInvalidMetric(desc, err)
			}
			ch <- m
		}
	}
}
