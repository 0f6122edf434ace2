package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/internal/base/dataloss"
)

var lossFamily family

var (
	descLosses = lossFamily.add("kbroker_data_loss_events_total",
		"Partitions in which this node saw that acknowledged records were or may have been lost, by kind: "+
			"unclean_election, empty_leader, incomplete_leader, truncation, given_up, missing_files or damaged_journal.", "kind")
	descTruncatedOffsets = lossFamily.add("kbroker_committed_offsets_truncated_total",
		"Offsets below the high watermark that followers on this broker have removed.")
	descLastLoss = lossFamily.add("kbroker_data_loss_last_timestamp_seconds",
		"When this node last saw a loss of records, also before a restart; 0 for never.")
)

// Losses shows the figures of the journal of lost records.
type Losses struct{ Journal *dataloss.Journal }

// Describe implements prometheus.Collector.
func (Losses) Describe(ch chan<- *prometheus.Desc) { lossFamily.describe(ch) }

// Collect implements prometheus.Collector.
func (m Losses) Collect(ch chan<- prometheus.Metric) {
	t := m.Journal.Totals()
	for _, kind := range dataloss.Kinds {
		scrape(ch).counter(descLosses, t.Events[kind], string(kind))
	}
	scrape(ch).counter(descTruncatedOffsets, t.TruncatedOffsets)
	scrape(ch).gauge(descLastLoss, max(0, t.Last.Unix()))
}
