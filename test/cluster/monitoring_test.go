package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// scrapeAll sums the gauges and counters of the running nodes. A key is the name without "kbroker_" and the label values.
func (c *cluster) scrapeAll() map[string]int {
	c.Helper()
	sums := map[string]int{}
	for _, n := range c.running() {
		families, err := n.node.Parts().Options.Registry.Gather()
		require.NoError(c, err)
		for _, f := range families {
			for _, m := range f.GetMetric() {
				key := strings.TrimPrefix(f.GetName(), "kbroker_")
				for _, l := range m.GetLabel() {
					key += " " + l.GetValue()
				}
				sums[key] += int(m.GetGauge().GetValue() + m.GetCounter().GetValue())
			}
		}
	}
	return sums
}

// fillForLag writes 10 records to each of the three partitions of a new topic t. Group g commits offset p in partition p.
func (c *cluster) fillForLag(opts ...kgo.Opt) *kgo.Client {
	c.Helper()
	c.createTopic("t", 3, 1)
	cl := c.client(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if len(opts) > 0 {
		require.NoError(c, cl.BeginTransaction())
	}
	var commits kadm.Offsets
	for i := range int32(30) {
		require.NoError(c, cl.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Partition: i % 3}).FirstErr())
		commits.AddOffset("t", i%3, int64(i%3), -1)
	}
	require.NoError(c, kadm.NewClient(cl).CommitAllOffsets(c.Context(), "g", commits))
	return cl
}

func TestMetricsFollowTheLossOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined})
		defer c.close()
		c.fillForLag().Close()
		c.admin(func(ctx context.Context, a *kadm.Client) { a.DescribeTopicConfigs(ctx, "missing", "absent") })
		time.Sleep(time.Minute)
		require.Subset(t, c.scrapeAll(), map[string]int{
			"consumer_lag g t": 27, "consumer_partition_lag g 2 t": 8, "consumer_committed_offset g 2 t": 2,
			"request_errors_total DescribeConfigs UNKNOWN_TOPIC_OR_PARTITION": 2,
			"active_controller": 1, "quorum_leader": 3 * int(c.activeController().id), "ready": 3, "cluster_brokers live": 3 * 3,
			"quorum_members voter": 3, "quorum_member_up 1 voter": 1, "quorum_member_up 2 voter": 1, "quorum_member_lag 1 voter": 0,
		})
		victim := c.nodes[c.activeController().id%3+1]
		victim.kill(1, 100)
		time.Sleep(time.Minute)
		after := c.scrapeAll()
		require.Subset(t, after, map[string]int{
			"cluster_brokers fenced": 2 * 1, "offline_partitions": 2 * 1, fmt.Sprintf("quorum_member_up %d voter", victim.id): 0,
			"consumer_lag_omitted_partitions unavailable": 1, "ready": 2,
		})
		require.Positive(t, after[fmt.Sprintf("quorum_member_lag %d voter", victim.id)])
		require.NotContains(t, after, "consumer_lag g t", "a partial sum would look like progress")
	})
}

// Markers, transaction checks and lag requests go to brokers, so they must not log in as the controller listener requires.
func TestBrokerRequestsUseTheSecurityOfTheInterBrokerListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, "transaction.state.log.num.partitions=1",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			`listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";`)
		defer c.close()
		cl := c.fillForLag(kgo.TransactionalID("x"), kgo.RecordRetries(10))
		defer cl.Close()
		require.NoError(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(time.Second)
		require.Equal(t, 27+3, c.scrapeAll()["consumer_lag g t"], "each partition has its marker")
	})
}

func TestReadinessFollowsTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, combined, brokerOnly})
		defer c.close()
		require.Subset(t, c.scrapeAll(), map[string]int{"ready": 3, "quorum_member_up 3 broker": 1, "quorum_members observer": 0})
		c.nodes[1].kill(1, 100)
		time.Sleep(10 * time.Second)
		for _, n := range c.running() {
			require.ErrorContains(t, n.node.Ready(), "no quorum", "node %d", n.id)
		}
		require.Subset(t, c.scrapeAll(), map[string]int{"quorum_leader": 2 * -1, "active_controller": 0})
		require.NoError(t, c.nodes[1].start())
		time.Sleep(10 * time.Second)
		require.Equal(t, 3, c.scrapeAll()["ready"])
	})
}

func TestReadinessFollowsFreeSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		defer w.stop()
		synctest.Wait()
		total, free, err := w.mem.Usage("/data")
		require.NoError(t, err)
		w.mem.SetCapacity(total - free)
		time.Sleep(6 * time.Second)
		require.ErrorContains(t, w.node.Ready(), "disk full: /data")
		w.mem.SetCapacity(total)
		time.Sleep(6 * time.Second)
		require.NoError(t, w.node.Ready())
	})
}

func TestReadinessCanWaitForReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, brokerOnly})
		defer c.close()
		c.createTopic("t", 2, 2)
		n := c.nodes[2]
		require.NoError(t, n.stop())
		// The leader has no listener of this name, so the follower cannot fetch.
		require.NoError(t, n.start("listeners=OTHER://"+hostOf(2)+":9092", "inter.broker.listener.name=OTHER", "listener.security.protocol.map=OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT"))
		require.NoError(t, n.node.Ready())
		require.ErrorContains(t, n.node.Parts().Health.InSync(), "2 replicas")
		require.NoError(t, n.stop())
		require.NoError(t, n.start())
		c.awaitInSync()
		require.NoError(t, n.node.Parts().Health.InSync())
	})
}
