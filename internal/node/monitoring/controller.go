package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/controller"
)

var controllerFamily family

var (
	descElections = controllerFamily.add("kbroker_leader_elections_total",
		"Leaders of partitions that this controller has elected, by kind: clean (from the ISR or ELR), "+
			"recovery (the most complete log after a crash of all in-sync replicas) or unclean.", "kind")
	descEvictions = controllerFamily.add("kbroker_controller_evictions_total",
		"Brokers that this controller treated as failed before their session ended, by evidence: refused "+
			"(connections) or silent.", "evidence")
	descEvictionReturns = controllerFamily.add("kbroker_controller_eviction_returns_total",
		"Evicted brokers that came back without a restart. They were stalled or cut off.")
)

// Controller shows a controller's elections, and what it has made of suspicions.
type Controller struct{ Controller *controller.Controller }

// Describe implements prometheus.Collector.
func (Controller) Describe(ch chan<- *prometheus.Desc) { controllerFamily.describe(ch) }

// Collect implements prometheus.Collector.
func (m Controller) Collect(ch chan<- prometheus.Metric) {
	for kind, n := range m.Controller.Elections() {
		scrape(ch).counter(descElections, n, kind)
	}
	byEvidence, returns := m.Controller.Evictions()
	for evidence, count := range byEvidence {
		scrape(ch).counter(descEvictions, count, evidence)
	}
	scrape(ch).counter(descEvictionReturns, returns)
}
