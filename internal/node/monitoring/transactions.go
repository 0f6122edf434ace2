package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/kbroker/kbroker/txncoord"
)

var transactionFamily family

var (
	descTransactions = transactionFamily.add("kbroker_transactional_ids",
		"Transactional ids that this broker coordinates, by state of their newest transaction.", "state")
	descTxnEvents = transactionFamily.add("kbroker_transactions_total",
		"Transactions that ended since the start, by outcome: commit, abort or timeout. A timeout also counts as "+
			"an abort.", "outcome")
	descMarkers = transactionFamily.add("kbroker_transaction_markers_pending",
		"Commit and abort markers that this coordinator still has to write to partitions.")
)

// Transactions shows the transaction coordinator's own numbers.
type Transactions struct{ Stats func() txncoord.Stats }

// Describe implements prometheus.Collector.
func (Transactions) Describe(ch chan<- *prometheus.Desc) { transactionFamily.describe(ch) }

// Collect implements prometheus.Collector.
func (t Transactions) Collect(ch chan<- prometheus.Metric) {
	s := t.Stats()
	for state, n := range s.IDs {
		if s.Runtime.Complete() { // a partial count would look as if ids had vanished
			scrape(ch).gauge(descTransactions, n, state.String())
		}
	}
	for outcome, n := range map[string]int64{"commit": s.Commits, "abort": s.Aborts, "timeout": s.Timeouts} {
		scrape(ch).counter(descTxnEvents, n, outcome)
	}
	scrape(ch).gauge(descMarkers, int64(s.Markers))
}
