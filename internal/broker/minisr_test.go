package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A replica that leaves the ISR while that is below min.insync.replicas may lead later, because nothing is committed without it. So a
// leader must not commit by an older, lower number then, however late it hears of the new one.

func TestLeaderThatHasNotHeardOfAHigherMinimum(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a")
		time.Sleep(time.Second)
		c.nodes[1].alive.behind.Store(true)
		c.configure("t", "min.insync.replicas", "2")
		c.setCut(1, 2, true)
		outcome := c.nodes[1].produce("t", "b", -1, time.Minute)
		time.Sleep(2 * time.Minute)
		written := <-outcome
		c.nodes[1].crash(1, 100)
		time.Sleep(time.Minute)
		if c.partition("t").Leader == 2 && written.err == nil {
			require.Equal(t, int64(2), c.nodes[2].replica("t").Log().LogEndOffset(), "an acknowledged record is lost")
		}
		require.Error(t, written.err)
	})
}

func TestHigherMinimumTogetherWithASmallerISR(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a")
		time.Sleep(time.Second)
		c.nodes[1].alive.behind.Store(true)
		c.configure("t", "min.insync.replicas", "2")
		c.nodes[2].crash(1, 100)
		outcome := c.nodes[1].produce("t", "b", -1, time.Minute)
		time.Sleep(20 * time.Second)
		require.Equal(t, []int32{2}, c.partition("t").ELR)
		require.Empty(t, outcome)
		c.nodes[1].alive.behind.Store(false)
		c.createTopic("next", []int32{1})
		time.Sleep(2 * time.Minute)
		require.Error(t, (<-outcome).err)
	})
}

func TestLowerMinimumTogetherWithAnotherLeader(t *testing.T) {
	for name, lower := range map[string]func(c *cluster){
		"topic":   func(c *cluster) { c.configure("t", "min.insync.replicas", "1") },
		"cluster": func(c *cluster) { c.setBrokers("min.insync.replicas", "1") },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 2)
				c.setBrokers("min.insync.replicas", "2")
				c.createTopic("t", []int32{1, 2})
				c.nodes[1].must("t", "a")
				time.Sleep(time.Second)
				c.nodes[2].shutDown(false)
				outcome := c.nodes[1].produce("t", "b", -1, 5*time.Minute)
				time.Sleep(20 * time.Second)
				require.Equal(t, []int32{2}, c.partition("t").ELR)
				require.True(t, c.nodes[1].replica("t").OutsideISR(2))
				require.Empty(t, outcome, "2 may lead without this record")

				c.nodes[1].alive.behind.Store(true)
				c.setCut(1, controllerID, true)
				c.setCut(1, 2, true)
				time.Sleep(20 * time.Second)
				c.nodes[2].start()
				time.Sleep(time.Second)
				require.Equal(t, int32(2), c.partition("t").Leader)
				lower(c)
				c.nodes[1].alive.behind.Store(false)
				c.createTopic("next", []int32{2})
				require.Error(t, (<-outcome).err)
			})
		})
	}
}
