package clients

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/internal/harness"
)

// All brokers are fenced for a moment when a whole cluster stops. Here the last one stays up after its controlled shutdown.
func TestMetadataListsABrokerWhileAllAreFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly})
		defer c.Close()
		c.Bootstrap = harness.HostOf(3)
		c.CreateTopic("t", 1, 2)
		require.NoError(t, c.Nodes[2].Stop())
		require.NoError(t, c.Nodes[3].Node.Parts().Broker.Registration().ControlledShutdown(t.Context(), nil))
		time.Sleep(time.Second)

		c.ExpectCommand(1, "health", "0 of 2 brokers up")
		health := c.ExpectHealth(1)
		require.NoError(t, health.Check("partitions-offline"))
		require.Equal(t, []string{"t-0"}, health.Offline)

		cl := c.Client()
		defer cl.Close()
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
		require.NoError(t, err)
		require.Equal(t, []kmsg.MetadataResponseBroker{{NodeID: 3, Host: harness.HostOf(3), Port: 9092}}, resp.Brokers)
		require.EqualValues(t, -1, resp.ControllerID)
		require.Equal(t, kerr.LeaderNotAvailable.Code, resp.Topics[0].Partitions[0].ErrorCode)
	})
}
