package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// killProcess is kill -9: the machine lives on and resets the connections.
func (n *clusterNode) killProcess() {
	n.kill(1, 100)
	for id := range n.c.nodes {
		n.c.net.Reset(hostOf(n.id), hostOf(id))
	}
}

func (n *clusterNode) isolate() { n.c.net.Isolate(hostOf(n.id)) }

// withWatchedCluster runs a test on three settled nodes, each of which leads one partition of the topic t.
func withWatchedCluster(t *testing.T, test func(c *cluster, active, other *clusterNode), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, combined, combined}, settings...)
		defer c.close()
		defer c.net.HealAll()
		c.createTopic("t", 3, 3)
		time.Sleep(5 * time.Second)
		active := c.activeController()
		test(c, active, c.nodes[active.id%3+1])
	})
}

// outage returns the time from a fault until every partition of t has acknowledged a write without the victim.
func (c *cluster) outage(victim *clusterNode, fault func(*clusterNode)) time.Duration {
	begin, survivor := time.Now(), c.nodes[victim.id%3+1]
	fault(victim)
	c.await("other leaders", func() bool {
		for _, n := range c.running() {
			for _, p := range n.node.Parts().Broker.Image().Topic("t").Partitions {
				if n != victim && p.Leader == victim.id {
					return false
				}
			}
		}
		return true
	})
	cl := c.client(kgo.SeedBrokers(hostOf(survivor.id)+":9092"), kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	require.NoError(c, cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t", Partition: 1}, &kgo.Record{Topic: "t", Partition: 2}).FirstErr())
	return time.Since(begin)
}

func TestKilledProcessIsReplacedAtOnce(t *testing.T) {
	for _, controller := range []bool{false, true} {
		for _, lastReplica := range []bool{false, true} {
			t.Run(fmt.Sprintf("active controller %t, holds a last replica %t", controller, lastReplica), func(t *testing.T) {
				withWatchedCluster(t, func(c *cluster, active, victim *clusterNode) {
					if controller {
						victim = active
					}
					if lastReplica {
						c.createTopic("single", 3, 1)
					}
					require.LessOrEqual(c, c.outage(victim, (*clusterNode).killProcess), 500*time.Millisecond)
					require.Equal(c, !lastReplica, c.activeController().node.Parts().Metadata.Image().Broker(victim.id).Fenced)
				})
			})
		}
	}
}

// The witnesses are outside the quorum, and have to find the new controller first.
func TestBrokerAndDedicatedControllerDieTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{brokerOnly, brokerOnly, brokerOnly, controllerOnly, controllerOnly, controllerOnly})
		defer c.close()
		time.Sleep(5 * time.Second)
		c.activeController().killProcess()
		c.nodes[1].killProcess()
		time.Sleep(900 * time.Millisecond)
		require.True(t, c.nodes[2].node.Parts().Broker.Image().Broker(1).Fenced)
	})
}

// The idle topic shows that a follower rejoins although its fetch session names none of the partitions.
func TestCutOffBrokerIsEvictedAndComesBack(t *testing.T) {
	withWatchedCluster(t, func(c *cluster, active, victim *clusterNode) {
		c.createTopic("idle", 3, 3)
		time.Sleep(2 * time.Second)
		require.LessOrEqual(c, c.outage(victim, (*clusterNode).isolate), 3*time.Second)
		time.Sleep(time.Second)
		c.net.HealAll()
		time.Sleep(5 * time.Second)
		for topic := range active.node.Parts().Metadata.Image().AllTopics() {
			for _, p := range topic.Partitions {
				require.Len(c, p.ISR, 3, topic.Name)
			}
		}
		evictions, returns := active.node.Parts().Controller.Evictions()
		require.Equal(c, map[string]int64{"refused": 0, "silent": 1}, evictions)
		require.EqualValues(c, 1, returns)
	})
}

func TestNetworkFaultsThatEvictNoBroker(t *testing.T) {
	for name, fault := range map[string]func(c *cluster, active, other *clusterNode){
		"all nodes are cut off": func(_ *cluster, active, other *clusterNode) { active.isolate(); other.isolate() },
		"one link is cut":       func(c *cluster, active, other *clusterNode) { c.net.Cut(hostOf(other.id), hostOf(active.id)) },
		"connections are reset": func(c *cluster, _, other *clusterNode) {
			for id := range c.nodes {
				c.net.Reset(hostOf(other.id), hostOf(id))
			}
		},
	} {
		withWatchedCluster(t, func(c *cluster, active, other *clusterNode) {
			fault(c, active, other)
			time.Sleep(4 * time.Second)
			c.net.HealAll()
			time.Sleep(5 * time.Second)
			for _, n := range c.running() {
				evictions, _ := n.node.Parts().Controller.Evictions()
				require.Equal(c, map[string]int64{"refused": 0, "silent": 0}, evictions, name)
			}
		})
	}
}

func TestFailureDetectionCanBeSwitchedOff(t *testing.T) {
	withWatchedCluster(t, func(c *cluster, _, victim *clusterNode) {
		require.Greater(c, c.outage(victim, (*clusterNode).killProcess), 6*time.Second)
	}, "failure.detection.enable=false")
}
