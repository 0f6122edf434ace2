package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

func TestBrokerPassesOverAControllerOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{controllerOnly, controllerOnly, controllerOnly, brokerOnly})
		defer c.close()
		broker := c.nodes[4]
		require.NoError(t, broker.stop())
		for id := int32(1); id <= 3; id++ {
			n := c.nodes[id]
			require.NoError(t, n.stop())
			own := n.disk
			n.disk = memfs.New()
			require.NoError(t, n.start(fmt.Sprintf("controller.quorum.voters=%d@%s:9093", id, hostOf(id))))
			require.NoError(t, broker.start(), "controller %d has founded another cluster", id)
			require.NoError(t, broker.stop())
			require.NoError(t, n.stop())
			n.disk = own
			require.NoError(t, n.start())
		}

		require.NoError(t, c.nodes[1].stop())
		broker.disk = memfs.New()
		d, err := logdir.Open(broker.disk, "/data")
		require.NoError(t, err)
		require.NoError(t, d.Claim("another", broker.id))
		require.NoError(t, d.Close(true, 1))
		began := time.Now()
		err = broker.start()
		require.ErrorContains(t, err, "meta.properties in log.dirs names another cluster")
		require.ErrorContains(t, err, "not to cluster another")
		require.Less(t, time.Since(began), 2*time.Second)
	})
}
