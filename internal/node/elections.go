package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/controller"
)

var descElections = prometheus.NewDesc("kbroker_leader_elections_total",
	"Leaders of partitions that this controller has elected, by kind: clean (from the ISR or ELR), "+
		"recovery (the most complete log after a crash of all in-sync replicas) or unclean.", []string{"kind"}, nil)

// electionMetrics shows the controller's elections to Prometheus.
type electionMetrics struct{ controller *controller.Controller }

// Describe implements prometheus.Collector.
func (electionMetrics) Describe(ch chan<- *prometheus.Desc) { ch <- descElections }

// Collect implements prometheus.Collector.
func (m electionMetrics) Collect(ch chan<- prometheus.Metric) {
	for kind, n := range m.controller.Elections() {
		ch <- prometheus.MustNewConstMetric(descElections, prometheus.CounterValue, float64(n), kind)
	}
}
