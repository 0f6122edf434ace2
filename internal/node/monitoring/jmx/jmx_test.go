package jmx

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// node stands in for the metrics of a node.
type node struct {
	*prometheus.Registry
	t          *testing.T
	translated prometheus.Gatherer
}

func newNode(t *testing.T, style Style) node {
	r := prometheus.NewRegistry()
	return node{r, t, Wrap(r, style)}
}

func (n node) gauge(name string, labels ...string) *prometheus.GaugeVec {
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name}, labels)
	n.MustRegister(g)
	return g
}

func (n node) histogram(name, label string) *prometheus.HistogramVec {
	h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Buckets: []float64{.01, .1, 1}}, []string{label})
	n.MustRegister(h)
	return h
}

// scrape returns the translated series, named as name,label=value. Gatherers refuses duplicates and wrong types.
func (n node) scrape() map[string]float64 {
	families, err := prometheus.Gatherers{n.translated}.Gather()
	require.NoError(n.t, err)
	out := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			key := f.GetName()
			for _, l := range m.GetLabel() {
				key += "," + l.GetName() + "=" + l.GetValue()
			}
			if strings.HasPrefix(key, "kafka_") {
				out[key] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return out
}

func TestNamesFollowTheStyle(t *testing.T) {
	for style, want := range map[Style]map[string]float64{
		"off": {},
		Exporter: {
			"kafka_server_replicamanager_isrshrinks_total": 2, "kafka_server_replicafetchermanager_maxlag,clientId=Replica": 7,
			"kafka_server_socket_server_metrics_connection_count,listener=A": 4,
		},
		Confluent: {
			"kafka_server_replicamanager_isrshrinkspersec": 2, "kafka_server_replicafetchermanager_maxlag,clientid=Replica": 7,
			"kafka_server_socketservermetrics_connection_count,listener=A": 4,
		},
	} {
		n := newNode(t, style)
		n.gauge("kbroker_isr_shrinks_total").WithLabelValues().Set(2)
		n.gauge("kbroker_replica_max_lag_offsets").WithLabelValues().Set(7)
		n.gauge("kbroker_connections", "listener").WithLabelValues("A").Set(4)
		require.Equal(t, want, n.scrape(), style)
	}
}

func TestOnlyTheActiveControllerReportsTheCluster(t *testing.T) {
	const offline = "kafka_controller_kafkacontroller_offlinepartitionscount"
	n := newNode(t, Exporter)
	active := n.gauge("kbroker_active_controller").WithLabelValues()
	n.gauge("kbroker_cluster_partitions_without_leader").WithLabelValues().Set(5)
	require.NotContains(t, n.scrape(), offline)
	active.Set(1)
	require.EqualValues(t, 5, n.scrape()[offline])
}

func TestPartitionFlagsAddUpToTheCount(t *testing.T) {
	n := newNode(t, Exporter)
	n.gauge("kbroker_under_min_isr_partitions").WithLabelValues().Set(3)
	missing := n.gauge("kbroker_partition_missing_replicas", "topic", "partition", "min_isr")
	missing.WithLabelValues("t", "0", "below").Set(2)
	missing.WithLabelValues("t", "1", "at").Set(1)
	require.Equal(t, map[string]float64{
		"kafka_cluster_partition_underminisr,partition=0,topic=t": 1, "kafka_cluster_partition_underminisr": 2,
		"kafka_server_replicamanager_underminisrpartitioncount": 3,
	}, n.scrape())
}

func TestBrokerTotalOutlivesTopics(t *testing.T) {
	const name = "kafka_server_brokertopicmetrics_bytesin_total"
	n := newNode(t, Exporter)
	in := n.gauge("kbroker_topic_bytes_in_total", "topic")
	in.WithLabelValues("deleted").Set(100)
	in.WithLabelValues("recreated").Set(10)
	in.WithLabelValues("kept").Set(1)
	require.EqualValues(t, 111, n.scrape()[name])
	in.DeleteLabelValues("deleted")
	in.WithLabelValues("recreated").Set(4)
	in.WithLabelValues("kept").Set(3)
	require.Equal(t, map[string]float64{name: 117, name + ",topic=recreated": 4, name + ",topic=kept": 3}, n.scrape())
}

func TestQuantilesForgetOldRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "kafka_network_requestmetrics_totaltimems"
		const median = name + ",quantile=0.50,request=Produce"
		n := newNode(t, Exporter)
		times := n.histogram("kbroker_request_seconds", "api")
		times.WithLabelValues("Unused")
		produce := times.WithLabelValues("Produce")
		for range 100 {
			produce.Observe(60)
		}
		require.EqualValues(t, 1000, n.scrape()[median], "beyond the last bucket")
		require.NotContains(t, n.scrape(), name+",quantile=0.50,request=Unused")
		for range 2 * window / (15 * time.Second) {
			time.Sleep(15 * time.Second)
			produce.Observe(.05)
			n.scrape()
		}
		require.InDelta(t, 55, n.scrape()[median], 0.001)
		require.InDelta(t, 99.1, n.scrape()[name+",quantile=0.99,request=Produce"], 0.001)
		for range 2 {
			time.Sleep(window)
			n.scrape()
		}
		require.Zero(t, n.scrape()[median])
		require.EqualValues(t, 108, n.scrape()[name+"_count,request=Produce"])
	})
}

func TestSyncTimesOfAllDirectoriesAreMerged(t *testing.T) {
	const name = "kafka_log_logflushstats_logflushrateandtimems"
	n := newNode(t, Confluent)
	syncs := n.histogram("kbroker_log_sync_seconds", "dir")
	syncs.WithLabelValues("fast").Observe(.001)
	syncs.WithLabelValues("slow").Observe(.5)
	require.Subset(t, n.scrape(), map[string]float64{name: 2, name + ",quantile=0.50": 10, name + ",quantile=0.75": 550})
}

var rewrite = flag.Bool("rewrite", false, "write the reference page instead of comparing it")

const (
	reference = "../../../../docs/reference/"
	pageHead  = "# Metrics under Kafka's names\n\n" +
		"With `http.metrics.jmx.names`, `/metrics` also serves these metrics under the names of Prometheus's JMX exporter.\n" +
		"[Monitoring](../operate/monitoring.md#coming-from-kafkas-metrics) explains its values. `make generate` builds this page.\n\n" +
		"They differ from Kafka's in these ways:\n\n" +
		"- There are no series for the JVM, thread pools or request queues. Watch `process_cpu_seconds_total` and\n" +
		"  `kbroker_queue_depth` instead.\n" +
		"- Only the active controller reports counts of the whole cluster. Only leaders report a log's offsets. Groups are classic\n" +
		"  groups.\n" +
		"- Quantiles are estimated from buckets over the last one to two minutes. `LocalTimeMs` and `RemoteTimeMs` exist for Produce\n" +
		"  and Fetch; the latter includes sending.\n" +
		"- `kafka_cluster_partition_*` names only under-replicated partitions, and counts the rest in a series without labels.\n" +
		"- Failed requests have no `topic`. `TotalFetchRequestsPerSec` counts only fetches that brought a consumer records.\n\n" +
		"| `exporter` | `confluent`, if it differs | from |\n|---|---|---|\n"
)

func TestReferencePageListsEveryBeanAndItsSource(t *testing.T) {
	metrics, err := os.ReadFile(reference + "metrics.md")
	require.NoError(t, err)
	page := pageHead
	for _, b := range beans() {
		for source := range strings.SplitSeq(b.source, ", ") {
			require.True(t, strings.Contains(string(metrics), "`"+source+"`"), source)
		}
		quantiles := strings.Contains(b.source, "_seconds")
		exporter, _ := b.metricName(Exporter, quantiles)
		confluent, _ := b.metricName(Confluent, quantiles)
		other := ""
		if confluent != exporter {
			other = "`" + confluent + "`"
		}
		page += fmt.Sprintf("| `%s` | %s | `%s` |\n", exporter, other, strings.ReplaceAll(b.source, ", ", "`, `"))
	}
	if *rewrite {
		require.NoError(t, os.WriteFile(reference+"jmx-metrics.md", []byte(page), 0o644))
	}
	written, err := os.ReadFile(reference + "jmx-metrics.md")
	require.NoError(t, err)
	require.Equal(t, page, string(written), "run: make generate")
}
