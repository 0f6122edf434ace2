package sharefetch

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
)

var (
	descSessions = prometheus.NewDesc("kbroker_share_sessions", "Open share sessions. The limit is group.share.max.share.sessions.", nil, nil)
	descRecords  = prometheus.NewDesc("kbroker_share_records_total",
		"Records of share groups by event: delivered, redelivered (a part of delivered), accepted, released, rejected, renewed, expired (the lock), exhausted (the attempts).", []string{"event"}, nil)
	descDeadLetters = prometheus.NewDesc("kbroker_share_dead_letters_total", "Undeliverable records that were written to a dead letter topic, or failed to be.", []string{"outcome"}, nil)
	descLocks       = prometheus.NewDesc("kbroker_share_locks", "Records that members of a share group have acquired on this broker.", []string{"group", "topic"}, nil)
	descLag         = prometheus.NewDesc("kbroker_share_lag", "Unfinished offsets of the partitions that a share group is reading on this broker.", []string{"group", "topic"}, nil)
)

// Describe implements prometheus.Collector.
func (*Manager) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descSessions, descRecords, descDeadLetters, descLocks, descLag} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *Manager) Collect(ch chan<- prometheus.Metric) {
	show := func(d *prometheus.Desc, t prometheus.ValueType, n int64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, t, float64(n), labels...)
	}
	m.mu.Lock()
	sessions, partitions := len(m.sessions), slices.Collect(maps.Values(m.partitions))
	m.mu.Unlock()
	show(descSessions, prometheus.GaugeValue, int64(sessions))
	for e := range m.counters {
		show(descRecords, prometheus.CounterValue, m.counters[e].Load(), inflight.Event(e).String())
	}
	show(descDeadLetters, prometheus.CounterValue, m.deadLetters.Load(), "written")
	show(descDeadLetters, prometheus.CounterValue, m.lostDeadLetters.Load(), "failed")
	locks, lag := map[[2]string]int64{}, map[[2]string]int64{}
	for _, p := range partitions {
		p.mu.Lock()
		bounds, err := p.boundsLocked()
		if t := m.cluster.Image().TopicByID(p.key.Topic); err == nil && t != nil && p.window != nil {
			labels := [2]string{strings.ToValidUTF8(p.key.Group, "\uFFFD"), t.Name}
			locks[labels] += p.window.Locked()
			lag[labels] += p.window.Lag(bounds.HighWatermark)
		}
		p.mu.Unlock()
	}
	for labels := range locks {
		show(descLocks, prometheus.GaugeValue, locks[labels], labels[:]...)
		show(descLag, prometheus.GaugeValue, lag[labels], labels[:]...)
	}
}
