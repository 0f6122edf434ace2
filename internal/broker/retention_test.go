package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAFollowersOwnRetentionDeletesNothing(t *testing.T) {
	run(t, func(t *testing.T) {
		c := smallDisks(t, 2)
		follower := c.nodes[2]
		follower.shutDown(true)
		c.config = []string{"log.retention.ms=1000"}
		follower.start()
		c.createTopic("t", []int32{1, 2})
		for range 3 {
			c.nodes[1].must("t", largeValue)
		}
		time.Sleep(10 * time.Minute)
		require.Zero(t, follower.replica("t").Log().LogStartOffset())
		c.nodes[1].must("t", "young")
		follower.crowd()
		time.Sleep(time.Minute)
		require.Zero(t, follower.replica("t").Log().LogStartOffset(), "on a full disk")
	})
}

func TestRetentionByTimeWaitsForTheLeadersClock(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.nodes[1].wrongClock.Store(true)
		c.createTopic("t", []int32{1, 2}, "retention.ms", "1000")
		c.createTopic("small", []int32{1, 2}, "retention.bytes", "0")
		c.nodes[1].must("t", "v")
		c.nodes[1].must("small", "v")
		time.Sleep(11 * time.Minute)
		for _, n := range c.nodes {
			require.Zero(t, n.replica("t").Log().LogStartOffset())
			require.Zero(t, n.replica("small").Log().Size())
		}
		c.nodes[1].wrongClock.Store(false)
		time.Sleep(11 * time.Minute)
		for _, n := range c.nodes {
			require.Zero(t, n.replica("t").Log().Size())
		}
	})
}
