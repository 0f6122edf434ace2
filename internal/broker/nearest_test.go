package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

// fetched is an answer and the number of bytes in it.
type fetched struct {
	FetchedPartition
	bytes int
}

// fetch reads as a consumer does.
func (n *clusterNode) fetch(topic string, offset int64, change ...func(*FetchRequest)) fetched {
	n.c.t.Helper()
	req := FetchRequest{ReplicaID: -1, MinBytes: 1, MaxBytes: 1 << 20, AnyReplica: true, Listener: "PLAINTEXT", Partitions: []FetchPartition{
		{Topic: TopicRef{Name: topic}, Offset: offset, MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}}
	for _, c := range change {
		c(&req)
	}
	done := make(chan []FetchedPartition, 1)
	n.b.Fetch(context.Background(), req, func(out []FetchedPartition) { done <- out })
	got := (<-done)[0]
	defer got.Read.Release()
	return fetched{got, got.Read.Len()}
}

func from(rack string) func(*FetchRequest) { return func(r *FetchRequest) { r.Rack = rack } }

// racks starts brokers 1 to 4 in racks a, b, b and c with a topic that 1 leads.
func racks(t *testing.T, settings ...string) *cluster {
	c := newCluster(t, 4, settings...)
	for id, rack := range map[int32]string{1: "a", 2: "b", 3: "b", 4: "c"} {
		n := c.nodes[id]
		n.shutDown(false)
		n.rack = rack
		n.start()
	}
	c.createTopic("t", []int32{1, 2, 3, 4})
	c.nodes[1].must("t", "x", "y", "z")
	time.Sleep(time.Second)
	return c
}

const rackAware = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"

func TestConsumersAreSentToTheirRack(t *testing.T) {
	run(t, func(t *testing.T) {
		c := racks(t, rackAware)
		n := c.nodes[1]
		for rack, want := range map[string][]int32{"a": {-1}, "b": {2, 3}, "c": {4}, "elsewhere": {-1}, "": {-1}} {
			got := n.fetch("t", 1, from(rack))
			require.NoError(t, got.Err)
			require.Contains(t, want, got.PreferredReadReplica, "from rack %q", rack)
			require.Equal(t, got.PreferredReadReplica >= 0, got.bytes == 0, "whoever is sent away gets no records")
			require.EqualValues(t, 3, got.Read.HighWatermark)
		}
		require.EqualValues(t, -1, n.fetch("t", 1, from("b"), func(r *FetchRequest) { r.Listener = "OTHER" }).PreferredReadReplica,
			"nobody in that rack can be reached by this listener")
		require.Positive(t, c.nodes[3].fetch("t", 1, from("b")).bytes)

		c.setCut(3, 1, true)
		n.must("t", "further") // waits until 3 is out of sync
		require.EqualValues(t, 2, n.fetch("t", 1, from("b")).PreferredReadReplica)
		c.nodes[2].shutDown(true)
		time.Sleep(time.Second)
		require.EqualValues(t, -1, n.fetch("t", 1, from("b")).PreferredReadReplica)
	})
	run(t, func(t *testing.T) {
		require.EqualValues(t, -1, racks(t).nodes[1].fetch("t", 1, from("b")).PreferredReadReplica, "nobody asked for it")
	})
}

func TestConsumersAreNotSentToADemotedBroker(t *testing.T) {
	run(t, func(t *testing.T) {
		c := racks(t, rackAware)
		for _, id := range []int32{3, 4} {
			c.admin(&private.DemoteBrokerRequest{BrokerID: id, Demoted: true})
		}
		time.Sleep(time.Second)
		require.EqualValues(t, 2, c.nodes[1].fetch("t", 1, from("b")).PreferredReadReplica)
		require.Positive(t, c.nodes[1].fetch("t", 1, from("c")).bytes, "the leader serves a rack without another replica")
	})
}

func TestAReplicaThatCatchesUpResetsNoConsumer(t *testing.T) {
	run(t, func(t *testing.T) {
		c := racks(t)
		c.setCut(3, 1, true)
		c.nodes[1].must("t", "further") // waits until 3 is out of sync
		time.Sleep(time.Second)
		require.Positive(t, c.nodes[3].fetch("t", 2).bytes)
		got := c.nodes[3].fetch("t", 4)
		require.ErrorIs(t, got.Err, kerr.NotLeaderForPartition)
		require.EqualValues(t, 1, got.LeaderID)
		require.ErrorIs(t, c.nodes[1].fetch("t", 5).Err, kerr.OffsetOutOfRange)
	})
}

func TestFollowerOutsideTheISRSendsItsConsumersBack(t *testing.T) {
	run(t, func(t *testing.T) {
		c := racks(t, rackAware)
		waiting := make(chan fetched, 1)
		go func() {
			waiting <- c.nodes[4].fetch("t", 3, from("c"), func(r *FetchRequest) { r.MaxWait = time.Hour })
		}()
		c.setCut(4, 1, true)
		c.nodes[1].must("t", "further") // waits until 4 is out of sync
		left := time.Now()
		got := <-waiting
		require.NoError(t, got.Err)
		require.EqualValues(t, 1, got.PreferredReadReplica)
		require.Less(t, time.Since(left), time.Second)
		require.Positive(t, c.nodes[4].fetch("t", 2, from("c")).bytes, "it serves what it has")
		require.EqualValues(t, -1, c.nodes[4].fetch("t", 3).PreferredReadReplica, "a tool without a rack has chosen this replica itself")

		c.setCut(4, 1, false)
		time.Sleep(15 * time.Second)
		got = c.nodes[4].fetch("t", 4, from("c"))
		require.NoError(t, got.Err)
		require.EqualValues(t, -1, got.PreferredReadReplica)
	})
}

// Apply publishes an image only after it has waited for the deletion of logs.
func TestRemovedReplicaNamesTheLeaderOfTheImageThatRemovedIt(t *testing.T) {
	run(t, func(t *testing.T) {
		c := racks(t, rackAware)
		n := c.nodes[4]
		before := n.b.Image()
		c.keepReplicas(2, 3)
		defer n.b.image.Store(n.b.image.Swap(before))
		got := n.fetch("t", 3, from("c"))
		require.ErrorIs(t, got.Err, kerr.NotLeaderForPartition)
		require.EqualValues(t, 2, got.LeaderID)
		require.Equal(t, c.partition("t").LeaderEpoch, got.LeaderEpoch)
	})
}

// librdkafka can end up at the former leader with the new leader epoch, and then follows nothing but a preferred replica.
func TestFormerReplicaRedirectsAConsumerThatKnowsTheLeader(t *testing.T) {
	run(t, func(t *testing.T) {
		c := racks(t, rackAware)
		c.keepReplicas(2, 3)
		preferred := func(rack string, epoch int32) int32 {
			got := c.nodes[1].fetch("t", 3, from(rack), func(r *FetchRequest) { r.Partitions[0].CurrentLeaderEpoch = epoch })
			require.ErrorIs(t, got.Err, kerr.NotLeaderForPartition)
			return got.PreferredReadReplica
		}
		epoch := c.partition("t").LeaderEpoch
		require.EqualValues(t, 2, preferred("b", epoch))
		require.EqualValues(t, -1, preferred("b", epoch-1), "it has to see the error, and learn the epoch")
		require.EqualValues(t, -1, preferred("b", -1))
		require.EqualValues(t, -1, preferred("", epoch))
	})
}

// keepReplicas takes t-0 off the other brokers.
func (c *cluster) keepReplicas(ids ...int32) {
	c.admin(&kmsg.AlterPartitionAssignmentsRequest{AllowReplicationFactorChange: true, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: ids}}}}})
	time.Sleep(time.Second)
}

// The expected answers are those of a follower in Apache Kafka 4.4.0.
func TestReadingFromAFollower(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a", "b", "c")
		time.Sleep(time.Second)
		n := c.nodes[2]
		got := n.fetch("t", 0)
		require.NoError(t, got.Err)
		require.Positive(t, got.bytes)
		require.EqualValues(t, 3, got.Read.HighWatermark)
		got = n.fetch("t", 3)
		require.NoError(t, got.Err)
		require.Zero(t, got.bytes)
		require.ErrorIs(t, n.fetch("t", 4).Err, kerr.OffsetOutOfRange)
		require.ErrorIs(t, n.fetch("t", 0, func(r *FetchRequest) { r.Partitions[0].CurrentLeaderEpoch = 7 }).Err, kerr.UnknownLeaderEpoch)
		require.ErrorIs(t, n.fetch("t", 0, func(r *FetchRequest) { r.AnyReplica = false }).Err, kerr.NotLeaderForPartition, "versions below 11")

		// A follower serves up to its own high watermark, and wakes the fetches that wait there.
		c.setCut(2, 1, true)
		require.NoError(t, (<-c.nodes[1].produce("t", "d", 1, time.Second)).err)
		woken := make(chan time.Duration, 1)
		go func() {
			begin := time.Now()
			got := n.fetch("t", 3, func(r *FetchRequest) { r.MaxWait = time.Minute })
			require.Positive(t, got.bytes)
			woken <- time.Since(begin)
		}()
		time.Sleep(time.Second)
		require.Empty(t, woken)
		c.setCut(2, 1, false)
		require.Less(t, <-woken, 10*time.Second)
	})
}
