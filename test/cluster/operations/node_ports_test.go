package operations

import (
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/sockets"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func inThreeNodes(t *testing.T, fn func(c *harness.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined)
		defer c.Close()
		c.CreateTopic("t", 1, 3)
		c.AwaitInSync()
		fn(c)
	})
}

func dialClientPort(c *harness.Cluster, n *harness.Node) (net.Conn, error) {
	return c.Net.Host("client").Dial(c.Context(), "tcp", harness.HostOf(n.ID)+":9092")
}

// connect returns a connection of an application to a node, which has had an answer.
func connect(c *harness.Cluster, n *harness.Node, opts ...kgo.Opt) (broker *kgo.Broker, disconnect func()) {
	cl := c.Client(append(opts, kgo.SeedBrokers(harness.HostOf(n.ID)+":9092"))...)
	broker = cl.SeedBrokers()[0]
	_, err := broker.Request(c.Context(), kmsg.NewPtrMetadataRequest())
	require.NoError(c, err)
	return broker, cl.Close
}

func timeStop(c *harness.Cluster, n *harness.Node) time.Duration {
	began := time.Now()
	require.NoError(c, n.Stop())
	return time.Since(began)
}

func TestStoppingBrokerTellsItsClientsOfTheNewLeader(t *testing.T) {
	inThreeNodes(t, func(c *harness.Cluster) {
		old := c.Leader("t", 0)
		broker, disconnect := connect(c, old)
		defer disconnect()
		stopped := make(chan error)
		go func() { stopped <- old.Stop() }()
		time.Sleep(1900 * time.Millisecond)

		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{kmsg.NewListOffsetsRequestTopicPartition()}}}
		offsets, err := req.RequestWith(c.Context(), broker)
		require.NoError(c, err)
		require.Equal(c, kerr.NotLeaderForPartition.Code, offsets.Topics[0].Partitions[0].ErrorCode)
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), broker)
		require.NoError(c, err)
		require.NotContains(c, []int32{old.ID, -1}, metadata.Topics[0].Partitions[0].Leader)
		require.Len(c, metadata.Brokers, 3, "clients look the old leader up once more")

		answered := time.Now()
		require.NoError(c, <-stopped)
		require.Less(c, time.Since(answered), time.Second)
	})
}

func TestBrokerThatWasJustDrainedAnswersAsLong(t *testing.T) {
	inThreeNodes(t, func(c *harness.Cluster) {
		follower := c.Nodes[c.Leader("t", 0).ID%3+1]
		_, disconnect := connect(c, follower)
		defer disconnect()
		require.InDelta(c, 2.2, timeStop(c, follower).Seconds(), 0.2)
	})
}

func TestStopWithoutApplicationsDoesNotWaitForThem(t *testing.T) {
	inThreeNodes(t, func(c *harness.Cluster) {
		n := c.Leader("t", 0)
		_, disconnect := connect(c, n, kgo.ClientID("kbroker-cli"))
		defer disconnect()
		portCheck, err := dialClientPort(c, n)
		require.NoError(c, err)
		defer portCheck.Close()
		require.Less(c, timeStop(c, n), 200*time.Millisecond)
	})
}

func TestStopOfASingleNodeWaitsForNoRedirection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, harness.ThreeCombined[:1])
		defer c.Close()
		_, disconnect := connect(c, c.Nodes[1])
		defer disconnect()
		time.Sleep(time.Second)
		require.Less(c, timeStop(c, c.Nodes[1]), 300*time.Millisecond, "only its connections take a moment to end")
	})
}

// startWithoutQuorum stops all nodes, and starts one that then waits for the others.
func startWithoutQuorum(c *harness.Cluster) (n *harness.Node, started <-chan error) {
	c.Each((*harness.Node).Stop)
	n, result := c.Nodes[1], make(chan error, 1)
	go func() { result <- n.Start() }()
	time.Sleep(10 * time.Second)
	return n, result
}

func TestStartingBrokerRefusesClientsUntilItCanAnswer(t *testing.T) {
	inThreeNodes(t, func(c *harness.Cluster) {
		n, started := startWithoutQuorum(c)
		_, err := dialClientPort(c, n)
		require.ErrorIs(c, err, syscall.ECONNREFUSED)

		c.StartTogether(2, 3)
		require.NoError(c, <-started)
		_, disconnect := connect(c, n)
		disconnect()
	})
}

func TestPortThatIsTakenDuringTheStartIsReported(t *testing.T) {
	inThreeNodes(t, func(c *harness.Cluster) {
		n, started := startWithoutQuorum(c)
		other, err := c.Net.Host(harness.HostOf(n.ID)).Listen("tcp", harness.HostOf(n.ID)+":9092")
		require.NoError(c, err)
		c.StartTogether(2, 3)
		require.ErrorIs(c, <-started, sockets.ErrPortInUse)

		require.NoError(c, other.Close())
		require.NoError(c, n.Start())
		c.AwaitInSync()
	})
}
