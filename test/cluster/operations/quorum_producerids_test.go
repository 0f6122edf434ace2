package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// Apache Kafka 4.4.0 gives this error within a millisecond or two.
func TestBrokerWithoutProducerIDsAnswersAtOnceWhileNoControllerIsActive(t *testing.T) {
	inRacks(t, "-", 1, func(c *harness.Cluster) {
		pool := peer.NewPool(peer.Options{Dial: c.Dial})
		defer pool.Close()
		initID := func() (took time.Duration, err error) {
			began := time.Now()
			resp, err := pool.Do(c.Context(), harness.HostOf(1)+":9092", &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1})
			require.NoError(c, err)
			return time.Since(began), kerr.ErrorForCode(resp.(*kmsg.InitProducerIDResponse).ErrorCode)
		}
		c.Nodes[2].KillProcess()
		for _, within := range []time.Duration{500*time.Millisecond + noDelay, noDelay, noDelay} {
			took, err := initID()
			require.ErrorIs(c, err, kerr.CoordinatorLoadInProgress)
			require.Less(c, took, within)
		}
		require.NoError(c, c.Nodes[2].Start())
		time.Sleep(2 * time.Second)
		_, err := initID()
		require.NoError(c, err)
	})
}
