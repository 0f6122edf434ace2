package cluster

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/node"
)

func TestControllerHasNotStartedWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The snapshot gives the controller an image before it has heard of any other.
		c := newCluster(t, []string{controllerOnly, controllerOnly, controllerOnly, brokerOnly},
			"metadata.log.max.record.bytes.between.snapshots=1")
		defer c.close()
		c.createTopic("t", 1, 1)
		require.NoError(t, c.nodes[4].stop())
		time.Sleep(time.Second)
		for id := range int32(3) {
			require.NoError(t, c.nodes[id+1].stop())
		}
		var started atomic.Bool
		result := make(chan error, 1)
		go func() {
			err := c.nodes[1].start()
			started.Store(true)
			result <- err
		}()
		time.Sleep(10 * time.Minute)
		require.False(t, started.Load())
		require.NoError(t, c.nodes[2].start())
		require.NoError(t, <-result)
		require.NoError(t, c.nodes[1].node.Ready())
	})
}

// A controller with a new disk removes the voter of its former one. Its slow disk makes it repeat the request, which then fails
// with VOTER_NOT_FOUND.
func TestControllerSurvivesRemovingItsFormerDiskTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newQuorum(t, 3)
		defer c.close()
		n := c.nodes[3]
		n.kill(1, 50)
		n.disk = memfs.New()
		o, err := n.options("controller.quorum.auto.join.enable=true")
		require.NoError(t, err)
		disk := faultfs.New(n.disk, 1)
		disk.SetHook(func(call faultfs.Call) error {
			if call.Op == faultfs.OpSync && strings.HasSuffix(call.Path, ".raftlog") {
				time.Sleep(membership.RetryInterval * 3 / 2)
			}
			return nil
		})
		o.FS = disk
		n.node, err = node.Start(t.Context(), o)
		require.NoError(t, err)
		c.await("its vote", func() bool {
			m := n.node.Parts().Quorum.Image().Controller(n.node.Parts().Quorum.Member())
			return m != nil && m.Voter
		})
		require.Empty(t, n.node.Failed())
	})
}
