package operations

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/test/internal/harness"
)

// sharedName is the id of no node. Its name stands for the controllers.
const sharedName = 20

// withSharedName gives a test the controllers 1 to 3, and broker 4, which knows them by one name. If translated is set, it cannot reach the
// addresses that the controllers have among themselves.
func withSharedName(t *testing.T, test func(c *harness.Cluster, startBroker func(translated bool))) {
	for _, dynamic := range []bool{false, true} {
		t.Run(fmt.Sprint("dynamic quorum ", dynamic), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := harness.NewCluster(t, harness.ThreeCombined)
				defer c.Close()
				if dynamic {
					c.MakeDynamic()
				}
				test(c, func(translated bool) {
					n := &harness.Node{Cluster: c, ID: 4, Roles: harness.BrokerOnly, Disk: memfs.New()}
					if translated {
						n.Unroutable = []string{harness.HostOf(1) + ":9093", harness.HostOf(2) + ":9093", harness.HostOf(3) + ":9093"}
					}
					c.Nodes[n.ID] = n
					require.NoError(c, n.Start("controller.quorum.voters=", "controller.quorum.bootstrap.servers="+harness.HostOf(sharedName)+":9093"))
				})
			})
		})
	}
}

// requireBrokerForwards sends a change through broker 4, after its idle connections have been closed.
func requireBrokerForwards(c *harness.Cluster, topic string) {
	time.Sleep(2 * time.Minute)
	cl := c.Client()
	defer cl.Close()
	began := time.Now()
	c.CreateTopic(topic, 1, 1)
	require.NoError(c, harness.SetConfigVia(c.T, cl.Broker(4), kmsg.ConfigResourceTypeTopic, topic, "retention.ms", "100000"))
	require.Less(c, time.Since(began), 3*time.Second)
	require.NotContains(c, harness.ProblemsOf(c.Nodes[4].Node), "broker-heartbeat-failing")
}

func TestNameOfTheControllersLeadsToAnotherOneLater(t *testing.T) {
	withSharedName(t, func(c *harness.Cluster, startBroker func(bool)) {
		active := c.ActiveController().ID
		c.Names.Point(sharedName, active)
		startBroker(false)
		c.Names.Point(sharedName, otherNodes(active)[0])
		requireBrokerForwards(c, "later")
	})
}

func TestControllersBehindALoadBalancer(t *testing.T) {
	for _, translated := range []bool{false, true} {
		t.Run(fmt.Sprint("translated ", translated), func(t *testing.T) {
			withSharedName(t, func(c *harness.Cluster, startBroker func(bool)) {
				active := c.ActiveController()
				c.Names.Point(sharedName, append(otherNodes(active.ID), active.ID)...)
				startBroker(translated)
				requireBrokerForwards(c, "first")
				active.Restart()
				requireBrokerForwards(c, "second")
			})
		})
	}
}
