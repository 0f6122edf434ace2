package operations

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// fillForLag writes 10 records to each of the three partitions of a new topic t. Group g commits offset p in partition p.
func fillForLag(c *harness.Cluster, opts ...kgo.Opt) *kgo.Client {
	c.Helper()
	c.CreateTopic("t", 3, 1)
	cl := c.Client(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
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
		c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.Combined})
		defer c.Close()
		fillForLag(c).Close()
		c.Admin(func(ctx context.Context, a *kadm.Client) { a.DescribeTopicConfigs(ctx, "missing", "absent") })
		time.Sleep(time.Minute)
		require.Subset(t, c.ScrapeAll(), map[string]int{
			"consumer_lag g t": 27, "consumer_partition_lag g 2 t": 8, "consumer_committed_offset g 2 t": 2,
			"request_errors_total DescribeConfigs UNKNOWN_TOPIC_OR_PARTITION": 2,
			"active_controller": 1, "quorum_leader": 3 * int(c.ActiveController().ID), "ready": 3, "cluster_brokers live": 3 * 3,
			"quorum_members voter": 3, "quorum_member_up 1 voter": 1, "quorum_member_up 2 voter": 1, "quorum_member_lag 1 voter": 0,
		})
		victim := c.Nodes[c.ActiveController().ID%3+1]
		victim.Kill(1, 100)
		time.Sleep(time.Minute)
		after := c.ScrapeAll()
		require.Subset(t, after, map[string]int{
			"cluster_brokers fenced": 2 * 1, "offline_partitions": 2 * 1, fmt.Sprintf("quorum_member_up %d voter", victim.ID): 0,
			"consumer_lag_omitted_partitions unavailable": 1, "ready": 2,
		})
		require.Positive(t, after[fmt.Sprintf("quorum_member_lag %d voter", victim.ID)])
		require.NotContains(t, after, "consumer_lag g t", "a partial sum would look like progress")
	})
}

// Markers, transaction checks and lag requests go to brokers, so they must not log in as the controller listener requires.
func TestBrokerRequestsUseTheSecurityOfTheInterBrokerListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.Combined, harness.Combined}, "transaction.state.log.num.partitions=1",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			`listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p" user_n="p";`)
		defer c.Close()
		cl := fillForLag(c, kgo.TransactionalID("x"), kgo.RecordRetries(10))
		defer cl.Close()
		require.NoError(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(time.Second)
		require.Equal(t, 27, c.ScrapeAll()["consumer_lag g t"])
		c.Admin(func(ctx context.Context, a *kadm.Client) {
			stable, err := a.ListCommittedOffsets(ctx, "t")
			require.NoError(t, err)
			for p := range int32(3) {
				require.EqualValues(t, 10+1, stable["t"][p].Offset, "each partition has its marker")
			}
		})
	})
}

func TestReadinessFollowsTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.ControllerOnly, harness.Combined, harness.BrokerOnly})
		defer c.Close()
		require.Subset(t, c.ScrapeAll(), map[string]int{"ready": 3, "quorum_member_up 3 broker": 1, "quorum_members observer": 0})
		c.Nodes[1].Kill(1, 100)
		time.Sleep(10 * time.Second)
		for _, n := range c.Running() {
			require.ErrorContains(t, n.Node.Ready(), "no quorum", "node %d", n.ID)
		}
		require.Subset(t, c.ScrapeAll(), map[string]int{"quorum_leader": 2 * -1, "active_controller": 0})
		require.NoError(t, c.Nodes[1].Start())
		time.Sleep(10 * time.Second)
		require.Equal(t, 3, c.ScrapeAll()["ready"])
	})
}

func TestReadinessFollowsFreeSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t)
		w.Start()
		defer w.Stop()
		synctest.Wait()
		total, free, err := w.Mem.Usage("/data")
		require.NoError(t, err)
		w.Mem.SetCapacity(total - free)
		time.Sleep(6 * time.Second)
		require.ErrorContains(t, w.Node.Ready(), "disk full: /data")
		w.Mem.SetCapacity(total)
		time.Sleep(6 * time.Second)
		require.NoError(t, w.Node.Ready())
	})
}

func TestReadinessCanWaitForReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly})
		defer c.Close()
		c.CreateTopic("t", 2, 2)
		n := c.Nodes[2]
		require.NoError(t, n.Stop())
		// The leader has no listener of this name, so the follower cannot fetch.
		require.NoError(t, n.Start("listeners=OTHER://"+harness.HostOf(2)+":9092", "inter.broker.listener.name=OTHER", "listener.security.protocol.map=OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT"))
		require.NoError(t, n.Node.Ready())
		require.ErrorContains(t, n.Node.Parts().Health.InSync(), "2 replicas")
		require.NoError(t, n.Stop())
		require.NoError(t, n.Start())
		c.AwaitInSync()
		require.NoError(t, n.Node.Parts().Health.InSync())
	})
}
