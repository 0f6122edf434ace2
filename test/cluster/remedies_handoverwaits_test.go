package cluster

import (
	"testing"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// Node 1 is slow to lock the directory of its controller. Then the nodes cannot reach each other, before and after they agree.
func TestRemediesForAHandoverThatWaits(t *testing.T) {
	withRecordsUnderKafka(t, threeCombined, func(c *handoverCluster) {
		awaitWarning := c.watchLog()
		hook, release := hangingAt(faultfs.OpLock, "/controller")
		defer release()
		c.nodes[1].restartOnFaultyDisk().SetHook(hook)
		c.stopKafka(1)
		c.awaitStatus("wait for the kbroker of node 1 to take the controller's place")
		release()
		c.awaitStatus("1 waiting")
		c.net.Cut(hostOf(1), hostOf(2))
		c.stopKafka(2)
		c.awaitStatus("wait for kbroker's controllers to agree; their logs tell if they cannot reach each other")
		awaitWarning("a controller cannot be reached")
		c.net.HealAll()
		c.awaitStatus("1 kbroker, 2 kbroker")
		c.net.Cut(hostOf(1), hostOf(3))
		c.net.Cut(hostOf(2), hostOf(3))
		c.stopKafka(3)
		c.awaitStatus("wait for all nodes to follow kbroker's controllers")
		c.net.HealAll()
	})
}
