package clients

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// ignoringThrottle sends a request of a version without tags, as a client with the id "app" that does not wait by itself.
func ignoringThrottle(t *testing.T, conn net.Conn, req kmsg.Request) (throttle, took time.Duration) {
	t.Helper()
	began := time.Now()
	_, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")).AppendRequest(nil, req, 1))
	require.NoError(t, err)
	var size int32
	require.NoError(t, binary.Read(conn, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err = io.ReadFull(conn, frame)
	require.NoError(t, err)
	resp := req.ResponseKind()
	require.NoError(t, resp.ReadFrom(frame[4:]))
	millis, _ := resp.(kmsg.ThrottleResponse).Throttle()
	return time.Duration(millis) * time.Millisecond, time.Since(began)
}

func TestProducerQuotaThrottlesAndMutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t)
		w.Start()
		defer w.Stop()
		w.Create("t", 1, nil)
		harness.SetQuota(t, w.Client(), "user", new("ANONYMOUS"), "producer_byte_rate", 10_000)
		w.Restart()
		dial := func() net.Conn {
			conn, err := w.Net.Host("client").Dial(t.Context(), "tcp", harness.Address)
			require.NoError(t, err)
			return conn
		}
		produce := func(conn net.Conn, bytes int) (throttle, took time.Duration) {
			b := record.NewBuilder(record.Options{})
			b.Add(time.Now().UnixMilli(), nil, make([]byte, bytes))
			batch, err := b.Finish()
			require.NoError(t, err)
			return ignoringThrottle(t, conn, &kmsg.ProduceRequest{Version: 7, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
				Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
			}}})
		}
		conn, other := dial(), dial()
		defer conn.Close()
		defer other.Close()

		first, took := produce(conn, 130_000)
		require.InDelta(t, 3, first.Seconds(), 0.02)
		require.Zero(t, took, "the response is not delayed")
		shared, took := produce(other, 10)
		require.Greater(t, shared, first)
		require.Zero(t, took, "each connection is muted on its own")
		second, took := produce(conn, 10)
		require.Equal(t, first, took, "the connection was muted")
		time.Sleep(second)
		third, took := produce(conn, 10)
		require.Zero(t, took, "a client that waits by itself is not throttled twice")
		require.Positive(t, third)

		harness.SetQuota(t, w.Client(), "user", new("ANONYMOUS"), "producer_byte_rate", 0)
		last, _ := produce(other, 130_000)
		require.Zero(t, last)
		w.Consume("t", 0, 5)
	})
}

func TestMutationQuotaIsSharedAcrossBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly})
		defer c.Close()
		harness.SetQuota(t, c.Client(), "client-id", new("app"), "controller_mutation_rate", 1)
		conn, err := c.Dial(t.Context(), "tcp", harness.HostOf(2)+":9092")
		require.NoError(t, err)
		defer conn.Close()
		req := &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "a", NumPartitions: 14, ReplicationFactor: 1}}}
		throttle, _ := ignoringThrottle(t, conn, req)
		require.Equal(t, 3*time.Second, throttle)

		cl := c.Client(kgo.ClientID("app"), kgo.SeedBrokers(harness.HostOf(1)+":9092"))
		defer cl.Close()
		req.Topics[0].Topic = "b"
		resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
		require.NoError(t, err)
		require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, resp.Topics[0].ErrorCode)
		c.CreateTopic("of-another-client", 1, 1)

		_, took := ignoringThrottle(t, conn, &kmsg.MetadataRequest{Version: 4})
		require.Greater(t, took, 2*time.Second, "the broker mutes for the controller's throttle time")
	})
}

func TestConnectionQuotaClosesExcessConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t)
		w.Start()
		defer w.Stop()
		harness.SetQuota(t, w.Client(), "ip", new("127.0.10.7"), "connection_creation_rate", 1)
		for i := range 11 {
			conn, err := w.Net.Host("127.0.10.7").Dial(t.Context(), "tcp", harness.Address)
			require.NoError(t, err)
			if began := time.Now(); i < 10 {
				ignoringThrottle(t, conn, &kmsg.MetadataRequest{Version: 4})
			} else {
				_, err = conn.Read(make([]byte, 1))
				require.Error(t, err)
				require.Equal(t, time.Second, time.Since(began))
			}
			require.NoError(t, conn.Close())
		}
		w.Create("from-another-address", 1, nil)
	})
}
