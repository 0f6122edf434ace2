package jmx

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Style is a configuration of the JMX exporter. Its values are those of http.metrics.jmx.names.
type Style string

const (
	// Exporter is the exporter's example for Kafka, which Strimzi follows.
	Exporter Style = "exporter"
	// Confluent is the configuration that Confluent's dashboards expect.
	Confluent Style = "confluent"
)

// Wrap returns the metrics of source together with their translations. With any other style it returns source.
func Wrap(source prometheus.Gatherer, style Style) prometheus.Gatherer {
	if style != Exporter && style != Confluent {
		return source
	}
	return &gatherer{source: source, style: style, history: history{totals: map[string]*runningTotal{}}}
}

type gatherer struct {
	source prometheus.Gatherer
	style  Style
	// mu covers a whole scrape. If two overtook each other, history would see counters fall.
	mu      sync.Mutex
	history history
}

// Gather implements prometheus.Gatherer. After an error of the source it translates what there is.
func (g *gatherer) Gather() ([]*dto.MetricFamily, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	families, err := g.source.Gather()
	s := &scrape{families: map[string][]*dto.Metric{}, history: &g.history}
	for _, f := range families {
		s.families[f.GetName()] = f.GetMetric()
	}
	g.history.advance(time.Now(), s)
	translated := map[string]*dto.MetricFamily{}
	for _, b := range beans() {
		for _, v := range b.values(s) {
			name, counter := b.metricName(g.style, v.labels["quantile"] != "")
			if translated[name] == nil {
				translated[name] = newFamily(name, b, counter)
			}
			translated[name].Metric = append(translated[name].Metric, v.metric(g.style, counter))
		}
	}
	families = slices.AppendSeq(families, maps.Values(translated))
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return families, err
}

func newFamily(name string, b bean, counter bool) *dto.MetricFamily {
	f := &dto.MetricFamily{Name: &name, Help: new("Kafka's " + b.name + ", from " + b.source + "."), Type: dto.MetricType_GAUGE.Enum()}
	if counter {
		f.Type = dto.MetricType_COUNTER.Enum()
	}
	return f
}

// labels are those of one series, by name.
type labels map[string]string

// sample is one series of a translation.
type sample struct {
	labels labels
	value  float64
}

func (v sample) metric(style Style, counter bool) *dto.Metric {
	m := &dto.Metric{}
	for _, name := range slices.Sorted(maps.Keys(v.labels)) {
		value := v.labels[name]
		if style == Confluent {
			name = strings.ToLower(name)
		}
		m.Label = append(m.Label, &dto.LabelPair{Name: &name, Value: &value})
	}
	if counter {
		m.Counter = &dto.Counter{Value: &v.value}
	} else {
		m.Gauge = &dto.Gauge{Value: &v.value}
	}
	return m
}

// scrape holds the source's metrics by name.
type scrape struct {
	families map[string][]*dto.Metric
	history  *history
}

// samples returns the series of a gauge or a counter. The caller may change them.
func (s *scrape) samples(name string) []sample {
	out := make([]sample, len(s.families[name]))
	for i, m := range s.families[name] {
		out[i] = sample{labelsOf(m), m.GetGauge().GetValue() + m.GetCounter().GetValue()}
	}
	return out
}

func labelsOf(m *dto.Metric) labels {
	out := make(labels, len(m.GetLabel()))
	for _, l := range m.GetLabel() {
		out[l.GetName()] = l.GetValue()
	}
	return out
}

func sum(samples []sample) (total float64) {
	for _, v := range samples {
		total += v.value
	}
	return total
}

func (s *scrape) isBroker() bool { return len(s.families["kbroker_partitions"]) > 0 }

func (s *scrape) isActiveController() bool { return sum(s.samples("kbroker_active_controller")) > 0 }
