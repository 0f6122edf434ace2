package dist

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The queries have the shapes that dashboards and alerts for the JMX exporter use.
func TestQueriesForKafkasMetricsFollowAnOutage(t *testing.T) {
	distCheckOnly(t)
	binary := unpack(t)
	pods := renderPods(t, binary, nil, `--set=replicas=4,controllers=1,config.http\.metrics\.jmx\.names=exporter`)
	var targets []string
	for i, p := range pods {
		pods[i].stop = serve(t, p.command...)
		targets = append(targets, p.address["http"])
	}
	for _, p := range pods {
		awaitStatus(t, p.readiness, http.StatusOK)
	}
	p, bootstrap := startPrometheus(t, targets...), pods[0].address["client"]
	// Prometheus takes the names and the types, and is strict about duplicates.
	p.await(t, `count(kafka_server_kafkaserver_brokerstate == 3) == 4`)
	for topic, replicas := range map[string]string{"orders": "0:1:3", "pair": "0:3", "solo": "3"} {
		run(t, binary, "kafka-topics", "--bootstrap-server", bootstrap, "--create", "--topic", topic, "--replica-assignment", replicas, "--config", "flush.messages=1")
	}
	produce(t, binary, bootstrap, "first\nsecond\n")
	run(t, binary, "consume", "orders", "--from-beginning", "--count=2", "--bootstrap", bootstrap)
	for _, query := range []string{
		// Quantiles forget after a minute, so they come first.
		`kafka_log_logflushstats_logflushrateandtimems{quantile="0.99"} > 0`,
		`count(max by (request) (kafka_network_requestmetrics_totaltimems{quantile="0.99", request=~"Produce|FetchConsumer|FetchFollower"}) > 0) == 3`,
		`count(kafka_server_replicamanager_leadercount) == 4`,
		`sum(kafka_server_replicamanager_partitioncount) == 6`,
		`sum(kafka_controller_kafkacontroller_activecontrollercount) == 1`,
		`avg(kafka_controller_kafkacontroller_globaltopiccount) == 3`,
		`sum(kafka_controller_kafkacontroller_offlinepartitionscount) == 0`,
		`sum(irate(kafka_controller_controllerstats_uncleanleaderelections_total[5m])) == 0`,
		`sum(kafka_cluster_partition_underminisr) == 0`,
		`max(kafka_log_logmanager_offlinelogdirectorycount) == 0`,
		`max(kafka_server_replicafetchermanager_maxlag{clientId="Replica"}) == 0`,
		`sum(kafka_server_brokertopicmetrics_messagesin_total{topic="orders"}) == 2`,
		`sum(kafka_server_brokertopicmetrics_totalproducerequests_total{topic!=""}) > 0`,
		`sum(rate(kafka_server_brokertopicmetrics_bytesin_total{topic=""}[5m])) > 0`,
		`sum(kafka_server_brokertopicmetrics_bytesout_total{topic!=""}) > 0`,
		`sum(kafka_log_log_size{topic="orders"}) == 3 * sum(kafka_server_brokertopicmetrics_bytesin_total{topic="orders"})`,
		`sum by (topic) (kafka_log_log_logendoffset - kafka_log_log_logstartoffset) == 2`,
		`sum(rate(kafka_network_requestmetrics_requests_total{request="FetchFollower"}[5m])) > 0`,
		`kafka_network_requestmetrics_remotetimems{quantile="0.50", request="FetchFollower"} > ` +
			`kafka_network_requestmetrics_localtimems{quantile="0.50", request="FetchFollower"}`,
		`sum by (listener) (kafka_server_socket_server_metrics_connection_count{listener="INTERNAL"}) > 0`,
		`kbroker_follower_lag_offsets{broker="3"} == 0`,
	} {
		p.await(t, query)
	}

	pods[3].stop()
	for query, want := range map[string]int{
		`sum(kafka_controller_kafkacontroller_offlinepartitionscount)`:     1,
		`sum(kafka_controller_kafkacontroller_fencedbrokercount)`:          1,
		`sum(kafka_server_replicamanager_underreplicatedpartitions)`:       2,
		`sum(kafka_server_replicamanager_isrshrinks_total)`:                2,
		`kafka_cluster_partition_underminisr{topic="pair", partition="0"}`: 1,
		`sum(kafka_cluster_partition_underminisr)`:                         1,
		`sum(kafka_cluster_partition_atminisr)`:                            1,
	} {
		p.await(t, fmt.Sprint(query, " == ", want))
	}
	page := string(get(t, targets[0]+"/metrics", http.StatusOK))
	require.Less(t, strings.Count(page, "\nkafka_"), 1000)
}
