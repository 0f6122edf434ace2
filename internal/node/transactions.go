package node

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/txncoord"
)

// Do implements txncoord.Peers.
func (p brokerPeers) Do(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	address, err := p.n.brokerAddress(broker)
	if err != nil {
		return nil, err
	}
	return p.n.brokerPool.Do(ctx, address, req)
}

// brokerAddress is where other brokers reach a broker.
func (n *Node) brokerAddress(id int32) (string, error) {
	b := n.metadata.Image().Broker(id)
	if b == nil {
		return "", fmt.Errorf("broker %d is not registered", id)
	}
	name := n.o.Config.Node.InterBroker
	l, ok := b.Listener(name)
	if !ok {
		return "", fmt.Errorf("broker %d has no listener %s, which inter.broker.listener.name asks for", id, name)
	}
	return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))), nil
}

var (
	descTransactions = prometheus.NewDesc("kbroker_transactional_ids", "Transactional ids that this broker coordinates, by state of their newest transaction.", []string{"state"}, nil)
	descTxnEvents    = prometheus.NewDesc("kbroker_transactions_total", "Transactions that ended since the start, by outcome: commit, abort or timeout. A timeout also counts as an abort.", []string{"outcome"}, nil)
	descMarkers      = prometheus.NewDesc("kbroker_transaction_markers_pending", "Commit and abort markers that this coordinator still has to write to partitions.", nil, nil)
)

// transactionMetrics shows the transaction coordinator's own numbers to Prometheus.
type transactionMetrics struct{ txns *txncoord.Coordinator }

// Describe implements prometheus.Collector.
func (transactionMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- descTransactions
	ch <- descTxnEvents
	ch <- descMarkers
}

// Collect implements prometheus.Collector.
func (t transactionMetrics) Collect(ch chan<- prometheus.Metric) {
	s := t.txns.Stats()
	for state, n := range s.IDs {
		if s.Runtime.Complete() { // a partial count would look as if ids had vanished
			ch <- prometheus.MustNewConstMetric(descTransactions, prometheus.GaugeValue, float64(n), state.String())
		}
	}
	for outcome, n := range map[string]int64{"commit": s.Commits, "abort": s.Aborts, "timeout": s.Timeouts} {
		ch <- prometheus.MustNewConstMetric(descTxnEvents, prometheus.CounterValue, float64(n), outcome)
	}
	ch <- prometheus.MustNewConstMetric(descMarkers, prometheus.GaugeValue, float64(s.Markers))
}
