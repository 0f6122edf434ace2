package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/coordinator/group"
)

var (
	descGroups  = prometheus.NewDesc("kbroker_groups", "Classic groups that this broker coordinates, by state.", []string{"state"}, nil)
	descOffsets = prometheus.NewDesc("kbroker_group_offsets", "Committed offsets that this broker keeps; pending ones belong to open transactions.",
		[]string{"kind"}, nil)
	descGroupEvents = prometheus.NewDesc("kbroker_group_events_total", "Offsets committed, expired or deleted, and rebalances of classic groups, by kind: commit, expiration, deletion or rebalance.", []string{"kind"}, nil)

	descModernGroups  = prometheus.NewDesc("kbroker_modern_groups", "Groups whose assignment this broker computes, by type and state.", []string{"type", "state"}, nil)
	descModernMembers = prometheus.NewDesc("kbroker_modern_group_members", "Members of the groups whose assignment this broker computes.", []string{"type"}, nil)
	descModernEvents  = prometheus.NewDesc("kbroker_modern_group_events_total",
		"New assignment epochs (assignment) and members removed for missing a deadline (timeout), by type of group.", []string{"type", "kind"}, nil)
)

// groupMetrics shows the group coordinator's own numbers to Prometheus.
type groupMetrics struct{ groups *group.Coordinator }

// Describe implements prometheus.Collector.
func (groupMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descGroups
	ch <- descGroupBytes
	ch <- descOffsets
	ch <- descGroupEvents
	ch <- descModernGroups
	ch <- descModernMembers
	ch <- descModernEvents
}

// Collect implements prometheus.Collector.
func (g groupMetrics) Collect(ch chan<- prometheus.Metric) {
	s := g.groups.Stats()
	gauge := func(d *prometheus.Desc, v int64, labels ...string) {
		if s.Runtime.Complete() { // a partial count would look as if groups had vanished
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
		}
	}
	for state, n := range s.Groups {
		gauge(descGroups, n, state.String())
	}
	for groupType, m := range s.Modern {
		for state, n := range m.Groups {
			gauge(descModernGroups, n, groupType, state.String())
		}
		gauge(descModernMembers, m.Members, groupType)
		for kind, n := range map[string]int64{"assignment": m.Assignments, "timeout": m.Timeouts} {
			ch <- prometheus.MustNewConstMetric(descModernEvents, prometheus.CounterValue, float64(n), groupType, kind)
		}
	}
	gauge(descGroupBytes, s.Bytes, "used")
	gauge(descGroupBytes, s.MaxBytes, "limit")
	gauge(descOffsets, s.Offsets, "committed")
	gauge(descOffsets, s.PendingOffsets, "pending")
	for kind, n := range map[string]int64{"commit": s.Commits, "expiration": s.Expirations, "deletion": s.Deletions, "rebalance": s.Rebalances} {
		ch <- prometheus.MustNewConstMetric(descGroupEvents, prometheus.CounterValue, float64(n), kind)
	}
}
