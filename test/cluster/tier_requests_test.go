package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// requireCheapRetries runs a job on a store that works, and on one that fails every 50th request for a topic. The job calls
// begin when its requests start to count.
func requireCheapRetries(t *testing.T, job func(begin func(*clusterNode))) {
	busy := memstore.Fault{Err: objectstore.ErrUnavailable}
	faults := map[objectstore.Op][]memstore.Fault{
		objectstore.OpGet: {{BreakOff: true}}, objectstore.OpPut: {{LoseResponse: true}, {ArriveLate: true}},
	}
	requests := func(failing bool) float64 {
		var count atomic.Int64
		job(func(n *clusterNode) {
			n.store.SetHook(func(r memstore.Request) memstore.Fault {
				if !strings.HasPrefix(r.Key, manifest.TopicsPrefix) {
					return memstore.Fault{}
				}
				if number := int(count.Add(1)); failing && number%50 == 0 {
					kinds := append([]memstore.Fault{busy}, faults[r.Op]...)
					return kinds[number/50%len(kinds)]
				}
				return memstore.Fault{}
			})
		})
		return float64(count.Load())
	}
	calm, troubled := requests(false), requests(true)
	t.Logf("%g requests, and %g with failures", calm, troubled)
	require.Greater(t, calm, 150.0)
	require.LessOrEqual(t, troubled, 1.2*calm)
}

func TestFailedRequestsDoNotRestartACompaction(t *testing.T) {
	requireCheapRetries(t, func(begin func(*clusterNode)) {
		withCompactedTier(t, 1, "cleanup.policy=delete "+uploadSoon, func(c *cluster) {
			for i := range 30 {
				c.putAndWait(3*time.Second, fmt.Sprint("k=", i))
			}
			begin(c.nodes[2])
			c.setTopicConfigs("t", "cleanup.policy=compact")
			time.Sleep(15 * time.Second)
			c.requireEverywhere("29 k=29")
		})
	})
}

func TestFailedRequestsDoNotRestartARestore(t *testing.T) {
	const partitions = 60
	requireCheapRetries(t, func(begin func(*clusterNode)) {
		synctest.Test(t, func(t *testing.T) {
			a := newClusterOnBucket(t, newBucket(), 1)
			defer a.close()
			a.createTiered("events", 1, uploadSoon)
			a.admin(func(ctx context.Context, admin *kadm.Client) {
				_, err := admin.UpdatePartitions(ctx, partitions, "events")
				require.NoError(t, err)
			})
			a.leader("events", partitions-1)
			cl := a.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
			for p := range int32(partitions) {
				require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Partition: p}).FirstErr())
			}
			cl.Close()
			from := a.loseAfterBackup()

			b := newClusterOnBucket(t, a.bucket, 1)
			defer b.close()
			begin(b.nodes[1])
			restored := b.restore("events" + from).Topics[0].Partitions
			require.Len(t, restored, partitions)
			for _, p := range restored {
				require.EqualValues(t, 1, p.EndOffset)
			}
			time.Sleep(5 * time.Second) // The new leaders read their manifests in both runs.
		})
	})
}

// The follower still has the records of the merged objects when it returns, and must prove that against them before its drop.
func TestSmallObjectsAreMergedUnderReadersAndFollowers(t *testing.T) {
	withCompactedTier(t, 2, "cleanup.policy=delete "+uploadSoon, func(c *cluster) {
		var want []string
		write := func(objects int) {
			for range objects {
				c.putAndWait(3*time.Second, fmt.Sprint("k=", len(want)))
				want = append(want, fmt.Sprintf("%d k=%[1]d", len(want)))
				require.Equal(c, strings.Join(want, ", "), c.servedBy(c.leader("t", 0)))
			}
		}
		write(10)
		require.Len(c, c.storedManifest("t").Objects, 10, "while they are on the leader's disk")
		follower := c.otherBroker()
		follower.store.SetAway(true)
		c.setTopicConfigs("t", "local.retention.ms=1")
		write(14)
		time.Sleep(time.Minute)
		m := c.storedManifest("t")
		require.Less(c, len(m.Objects), 10)
		require.Len(c, c.bucket.Keys(manifest.Prefix(m.Partition)), len(m.Objects)+1)

		follower.store.SetAway(false)
		c.awaitLocalStart("t", 24, follower)
		c.requireEverywhere(strings.Join(want, ", "))
		c.expectCommand(0, "tier check --verify")
	})
}
