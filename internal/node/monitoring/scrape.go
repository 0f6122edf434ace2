package monitoring

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// collectTimeout is well below Prometheus's default scrape timeout of 10 seconds (monitoring.O2).
const collectTimeout = 2 * time.Second

// family lists the metrics of one collector.
type family []*prometheus.Desc

func (f *family) add(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc(name, help, labels, nil)
	*f = append(*f, d)
	return d
}

func (f *family) describe(ch chan<- *prometheus.Desc) {
	for _, d := range *f {
		ch <- d
	}
}

// scrape receives the samples of one collection.
type scrape chan<- prometheus.Metric

func (s scrape) gauge(d *prometheus.Desc, v int64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
}

func (s scrape) counter(d *prometheus.Desc, v int64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

func (s scrape) flag(d *prometheus.Desc, set bool, labels ...string) {
	var v int64
	if set {
		v = 1
	}
	s.gauge(d, v, labels...)
}
