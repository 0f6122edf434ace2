package cluster

import (
	"fmt"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rules"
)

// withFaultyUpload runs a test after the leader's first attempt to upload the marked value.
func withFaultyUpload(t *testing.T, fault memstore.Fault, test func(c *cluster), settings ...string) {
	withCompactedTier(t, 2, "cleanup.policy=compact,delete file.delete.delay.ms=0 min.insync.replicas=1", func(c *cluster) {
		time.Sleep(2 * time.Minute) // the wait that follows a start
		var tried atomic.Bool
		c.leader("t", 0).store.SetHook(func(r memstore.Request) memstore.Fault {
			if _, isObject := manifest.ParseID(path.Base(r.Key)); isObject && r.Op == objectstore.OpPut && !tried.Swap(true) {
				return fault
			}
			return memstore.Fault{}
		})
		c.putAndWait(12*time.Second, "alice="+markedValue)
		require.True(c, tried.Load())
		test(c)
	}, settings...)
}

// requireNoErasureFor asks every few seconds. In the end no file or object may have the value, so only an upload is in the way.
func (c *cluster) requireNoErasureFor(d time.Duration) {
	c.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(3 * time.Second) {
		require.False(c, c.erasureOf().Time.After(began))
	}
	require.Empty(c, c.placesOfMarked())
	require.Contains(c, fmt.Sprint(c.erasureOf().Obstacles), "may still reach the store")
}

func TestErasureWaitsForUploadsThatMayArriveLate(t *testing.T) {
	for name, event := range map[string]func(c *cluster, sender *clusterNode){
		"same leader": func(*cluster, *clusterNode) {},
		"moved away":  func(c *cluster, sender *clusterNode) { c.beginReassignment(5 - sender.id) },
		"restarted": func(c *cluster, sender *clusterNode) {
			require.NoError(c, sender.stop())
			require.NoError(c, sender.start())
			c.awaitInSync()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultyUpload(t, memstore.Fault{ArriveLate: true}, func(c *cluster) {
				event(c, c.leader("t", 0))
				c.putAndWait(10*time.Second, "alice")
				c.requireNoErasureFor(70 * time.Second)
				require.Equal(c, 1, c.bucket.DeliverLate())
				require.Len(c, c.placesOfMarked(), 1)
				time.Sleep(time.Minute)
				if name != "same leader" { // Another leader cannot tell it from records that an unclean election has dropped.
					c.requireInTheWay(c.placesOfMarked()[0] + " is kept")
					require.NoError(c, c.bucket.Delete(c.Context(), c.placesOfMarked()))
				}
				c.awaitErasure(30 * time.Second)
			})
		})
	}
}

func TestErasureWaitsForARunningUploadOfDeletedRecords(t *testing.T) {
	withFaultyUpload(t, memstore.Fault{Delay: 25 * time.Second}, func(c *cluster) {
		c.moveLogStartTo(-1)
		c.requireNoErasureFor(9 * time.Second)
		c.awaitErasure(time.Minute)
	}, "log.retention.check.interval.ms=1000")
}

func TestErasureTimeIsWithdrawnForAnUploadThatArrivesAfterTheWait(t *testing.T) {
	withFaultyUpload(t, memstore.Fault{ArriveLate: true}, func(c *cluster) {
		c.putAndWait(0, "alice")
		c.awaitErasure(3 * time.Minute)
		require.Equal(c, 1, c.bucket.DeliverLate())
		time.Sleep(time.Minute)
		e := c.erasureOf(2)
		require.False(c, e.Done)
		require.Zero(c, e.Time)
		c.awaitErasure(10 * time.Second)
		require.NotZero(c, c.erasureOf().Time)
	})
}

func TestErasureFollowsALoweredGrace(t *testing.T) {
	withCompactedTier(t, 2, "", func(c *cluster) {
		c.expectCommand(0, "config alter broker default --set remote.log.delete.grace.ms=86400000")
		c.putAndWait(3*time.Minute, "alice="+markedValue, "alice")
		require.Contains(c, fmt.Sprint(c.erasureOf().Obstacles), "remote.log.delete.grace.ms")
		c.expectCommand(0, "config alter broker default --set remote.log.delete.grace.ms=1000")
		c.awaitErasure(10 * time.Second)
	})
}

func TestErasureCoversAnOlderObjectThatBeginsInsideABatch(t *testing.T) {
	withCompactedTier(t, 1, "cleanup.policy=delete", func(c *cluster) {
		cl := c.client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
		require.NoError(c, cl.ProduceSync(c.Context(), recordOf("bob="+markedValue), recordOf("carol=1")).FirstErr())
		cl.Close()
		c.moveLogStartTo(1)
		c.setTopicConfigs("t", "remote.upload.interval.ms=1000", "local.retention.ms=1")
		c.awaitLocalStart("t", 2, c.nodes[2])

		// This is what a pass of release 0.3.0 made of it.
		stored, err := bucket.Load(c.Context(), c.bucket, c.storedManifest("t").Partition, nil)
		require.NoError(c, err)
		require.EqualValues(c, 1, stored.Objects[0].Base)
		require.Contains(c, c.placesOfMarked(), stored.Objects[0].Key(stored.Partition))
		require.NoError(c, c.nodes[2].stop())
		next := stored.Clone()
		next.Compaction = next.Compaction.Sifted(2, rules.Delays{}, time.Now())
		_, err = bucket.Swap(c.Context(), c.bucket, stored, next, bucket.SwapOptions{})
		require.NoError(c, err)
		require.NoError(c, c.nodes[2].start())

		c.setTopicConfigs("t", "cleanup.policy=compact,delete")
		time.Sleep(time.Second)
		c.awaitErasure(3 * time.Minute)
		require.Contains(c, c.inBucket("t"), "carol=1")
	})
}
