package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
)

func TestLagMetricsNameTheFollowerThatIsBehind(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := c.nodes[1]
		c.createTopic("t", []int32{1, 2, 3}, "min.insync.replicas", "2")
		n.must("t", "a")
		time.Sleep(time.Second)
		c.setCut(1, 3, true)
		require.NoError(t, (<-n.produce("t", "b", -1, time.Minute)).err)
		n.must("t", "c")
		time.Sleep(time.Second)
		require.EqualValues(t, 2, n.metric("kbroker_follower_lag_offsets", "3"))
		require.Zero(t, n.metric("kbroker_follower_lag_offsets", "2"))
		require.EqualValues(t, 1, n.metric("kbroker_partition_missing_replicas", "at", "0", "t"))
		c.setCut(1, 3, false)
		time.Sleep(time.Minute)
		require.Zero(t, n.metric("kbroker_follower_lag_offsets"))
		require.Zero(t, n.metric("kbroker_partition_missing_replicas"))
		require.Zero(t, c.nodes[3].metric("kbroker_replica_max_lag_offsets"))
	})
}

func TestNewReplicaReportsItsLagWhileItCatchesUp(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "replica.fetch.max.bytes=10000")
		c.setBrokers("leader.replication.throttled.rate", "10000")
		c.createTopic("t", []int32{1}, "leader.replication.throttled.replicas", "*")
		for range 50 {
			c.nodes[1].must("t", strings.Repeat("x", 10_000))
		}
		c.reassign("t", 1, 2)
		time.Sleep(20 * time.Second)
		require.InDelta(t, 25, c.nodes[2].metric("kbroker_replica_max_lag_offsets"), 24)
		require.EqualValues(t, 1, c.nodes[1].metric("kbroker_reassigning_partitions"))
		c.replicated("t")
		time.Sleep(time.Second)
		require.Zero(t, c.nodes[2].metric("kbroker_replica_max_lag_offsets"))
		require.Zero(t, c.nodes[1].metric("kbroker_reassigning_partitions"))
	})
}

func TestSizesBeyondTheBoundAreSummedUp(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		n := c.nodes[1]
		for _, topic := range []string{"u", "t"} {
			c.createTopic(topic, []int32{1, 2})
			n.must(topic, "a")
		}
		size := len(batchOf(t, "a"))
		require.EqualValues(t, size, c.nodes[2].metric("kbroker_partition_size_bytes", "0", "u"))
		samples := make(chan prometheus.Metric, 3)
		n.b.collectSizes(samples, 1)
		require.Len(t, samples, 2)
		for _, partition := range []string{"0", otherPartitionsLabel} {
			var m dto.Metric
			require.NoError(t, (<-samples).Write(&m))
			require.Equal(t, partition, m.GetLabel()[0].GetValue())
			require.EqualValues(t, size, m.GetGauge().GetValue())
		}
	})
}
