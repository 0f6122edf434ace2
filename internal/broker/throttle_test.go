package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// setBrokers changes a setting of all brokers while they run; an empty value takes it back.
func (c *cluster) setBrokers(key, value string) { c.setBroker("", key, value) }

// setBroker does the same for one node id.
func (c *cluster) setBroker(id, key, value string) {
	c.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeBroker, id
	set := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	set.Name, set.Value = key, &value
	if value == "" {
		set.Op, set.Value = kmsg.IncrementalAlterConfigOpDelete, nil
	}
	res.Configs = append(res.Configs, set)
	req.Resources = append(req.Resources, res)
	resp := c.admin(req).(*kmsg.IncrementalAlterConfigsResponse)
	require.NoError(c.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// replicated returns how long it takes until a new replica has joined.
func (c *cluster) replicated(topic string) time.Duration {
	begin := time.Now()
	for len(c.partition(topic).ISR) < 2 {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(begin)
}

func TestThrottledReplication(t *testing.T) {
	for side, tc := range map[string]struct{ rate, replicas, list string }{
		"leader":            {"leader.replication.throttled.rate", "leader.replication.throttled.replicas", "0:1"},
		"leader, all":       {"leader.replication.throttled.rate", "leader.replication.throttled.replicas", "*"},
		"follower":          {"follower.replication.throttled.rate", "follower.replication.throttled.replicas", "0:2"},
		"another partition": {"leader.replication.throttled.rate", "leader.replication.throttled.replicas", "1:1,0:2"},
	} {
		t.Run(side, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newCluster(t, 2, "replica.fetch.max.bytes=10000")
				c.setBrokers(tc.rate, "50000")
				c.createTopic("slow", []int32{1}, tc.replicas, tc.list)
				c.createTopic("free", []int32{1})
				for range 100 {
					c.nodes[1].must("slow", strings.Repeat("x", 10_000))
					c.nodes[1].must("free", strings.Repeat("x", 10_000))
				}
				c.reassign("slow", 1, 2)
				c.reassign("free", 1, 2)
				require.Less(t, c.replicated("free"), 3*time.Second)
				took := c.replicated("slow")
				if side == "another partition" {
					require.Less(t, took, 3*time.Second)
					return
				}
				require.InDelta(t, 20, took.Seconds(), 5, "a megabyte at 50 kB per second")
				begin := time.Now()
				for range 10 {
					c.nodes[1].must("slow", strings.Repeat("x", 50_000))
				}
				require.Less(t, time.Since(begin), time.Second, "a replica in sync is not held back")
				c.settles("slow")
			})
		})
	}
}

// A throttle that was far too tight is forgotten as soon as it is changed.
func TestThrottleIsLifted(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "replica.fetch.max.bytes=10000")
		c.setBrokers("follower.replication.throttled.rate", "1")
		c.setBrokers("leader.replication.throttled.rate", "1")
		c.createTopic("t", []int32{1}, "follower.replication.throttled.replicas", "*", "leader.replication.throttled.replicas", "*")
		for range 10 {
			c.nodes[1].must("t", strings.Repeat("x", 10_000))
		}
		c.reassign("t", 1, 2)
		time.Sleep(time.Minute)
		require.Len(t, c.partition("t").ISR, 1)
		c.setBrokers("follower.replication.throttled.rate", "")
		c.setBrokers("leader.replication.throttled.rate", "")
		require.Less(t, c.replicated("t"), 3*time.Second)
	})
}

// Every fetch of a follower asks for each of its partitions, so the list is searched only when it has changed.
func TestThrottledReplicasAreLookedUpOncePerChange(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("a", []int32{1}, "leader.replication.throttled.replicas", "1:1,0:1")
		r := c.nodes[1].replica("a")
		require.True(t, r.throttlesLeader())
		found := r.throttled.Load()
		require.False(t, r.throttlesFollower())
		require.Same(t, found, r.throttled.Load())
		c.configure("a", "leader.replication.throttled.replicas", "1:1")
		time.Sleep(time.Second)
		require.False(t, r.throttlesLeader())
	})
}
