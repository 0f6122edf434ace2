package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/dataloss"
)

var (
	descLosses = prometheus.NewDesc("kbroker_data_loss_events_total",
		"Partitions in which this node saw that acknowledged records were or may have been lost, by kind: "+
			"unclean_election, empty_leader, incomplete_leader or truncation.", []string{"kind"}, nil)
	descTruncatedOffsets = prometheus.NewDesc("kbroker_committed_offsets_truncated_total",
		"Offsets below the high watermark that followers on this broker have removed.", nil, nil)
	descLastLoss = prometheus.NewDesc("kbroker_data_loss_last_timestamp_seconds",
		"When this node last saw a loss of records, also before a restart; 0 for never.", nil, nil)
)

// openLossJournal makes the losses that this node sees known to health and to Prometheus.
func (n *Node) openLossJournal(run context.Context) error {
	n.losses = dataloss.Open(n.o.FS, n.o.Config.Node.MetadataLogDir, n.o.Config.Node.ID, n.log)
	n.problems.add(n.losses.Problems)
	n.o.Registry.MustRegister(lossMetrics{n.losses})
	n.run("data loss journal", func() error {
		n.losses.Run(run)
		return nil
	})
	return nil
}

// lossMetrics shows the journal's figures to Prometheus.
type lossMetrics struct{ journal *dataloss.Journal }

// Describe implements prometheus.Collector.
func (lossMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descLosses
	ch <- descTruncatedOffsets
	ch <- descLastLoss
}

// Collect implements prometheus.Collector.
func (m lossMetrics) Collect(ch chan<- prometheus.Metric) {
	t := m.journal.Totals()
	for _, kind := range dataloss.Kinds {
		ch <- prometheus.MustNewConstMetric(descLosses, prometheus.CounterValue, float64(t.Events[kind]), string(kind))
	}
	ch <- prometheus.MustNewConstMetric(descTruncatedOffsets, prometheus.CounterValue, float64(t.TruncatedOffsets))
	ch <- prometheus.MustNewConstMetric(descLastLoss, prometheus.GaugeValue, float64(max(0, t.Last.Unix())))
}
