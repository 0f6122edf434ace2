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

func TestErasureSweepsAFormerTierForLateUploads(t *testing.T) {
	for name, event := range map[string]func(c *cluster){
		"left": func(c *cluster) { c.expectCommand(0, "tier leave t", leftTheTier) },
		"created again": func(c *cluster) {
			c.leader("t", 0).restart()
			c.expectCommand(0, "topic delete t")
			c.createCompacted(2, 3)
			c.setTopicConfigs("t", "max.compaction.lag.ms=10000", "file.delete.delay.ms=0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultyUpload(t, memstore.Fault{ArriveLate: true}, func(c *cluster) {
				id := c.tierID()
				event(c)
				c.awaitOnlyFence(id)
				c.putAndWait(10*time.Second, "alice")
				c.requireNoErasureFor(70 * time.Second)
				require.Equal(c, 1, c.bucket.DeliverLate())
				require.Len(c, c.placesOfMarked(), 1)
				c.awaitErasure(2 * time.Minute)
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

// withOlderObject runs a test on a topic with cleanup.policy=delete whose only object is as a pass of release 0.3.0 left it: it counts as
// clean, begins at the log start, and has the marked value below that.
func withOlderObject(t *testing.T, brokers int, test func(c *cluster)) {
	withCompactedTier(t, brokers, "cleanup.policy=delete", func(c *cluster) {
		cl := c.client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
		require.NoError(c, cl.ProduceSync(c.Context(), recordOf("bob="+markedValue), recordOf("carol=1")).FirstErr())
		cl.Close()
		c.moveLogStartTo(1)
		c.setTopicConfigs("t", "remote.upload.interval.ms=1000", "local.retention.ms=1")
		replicas := c.running()[1:]
		c.awaitLocalStart("t", 2, replicas...)

		id := c.storedManifest("t").Partition
		for _, n := range replicas {
			require.NoError(c, n.stop())
		}
		stored, err := bucket.Load(c.Context(), c.bucket, id, nil)
		require.NoError(c, err)
		require.EqualValues(c, 1, stored.Objects[0].Base)
		require.Contains(c, c.placesOfMarked(), stored.Objects[0].Key(id))
		next := stored.Clone()
		next.Compaction = next.Compaction.Sifted(2, rules.Delays{}, time.Now())
		_, err = bucket.Swap(c.Context(), c.bucket, stored, next, bucket.SwapOptions{})
		require.NoError(c, err)
		for _, n := range replicas {
			require.NoError(c, n.start())
		}
		test(c)
	})
}

func TestErasureCoversAnOlderObjectThatBeginsInsideABatch(t *testing.T) {
	withOlderObject(t, 1, func(c *cluster) {
		c.setTopicConfigs("t", "cleanup.policy=compact,delete")
		time.Sleep(time.Second)
		c.awaitErasure(3 * time.Minute)
		require.Contains(c, c.inBucket("t"), "carol=1")
	})
}

// The pass that replaces the object moves no offset, so nothing makes the follower read the manifest again.
func TestErasureCoversAnOlderObjectInAFollowersCache(t *testing.T) {
	withOlderObject(t, 2, func(c *cluster) {
		time.Sleep(2 * time.Minute) // the wait that follows a start
		follower := c.otherBroker()
		require.Contains(c, c.servesFrom(follower, "t", kgo.ReadCommitted(), 1).records, "1 carol=1")
		require.Regexp(c, fmt.Sprint(follower.id, `:\S*remote-log-index-cache`), c.placesOfMarked())
		c.setTopicConfigs("t", "cleanup.policy=compact,delete")
		time.Sleep(time.Second)
		c.awaitErasure(3 * time.Minute)
		require.Equal(c, []string{"1 carol=1"}, c.servesFrom(follower, "t", kgo.ReadCommitted(), 1).records)
	})
}

func TestRepairOfAnObjectBringsNoErasedValueBack(t *testing.T) {
	withCompactedTier(t, 2, "remote.storage.enable=false file.delete.delay.ms=0", func(c *cluster) {
		cl := c.client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
		require.NoError(c, cl.ProduceSync(c.Context(), recordOf("bob="+markedValue), recordOf("carol=1")).FirstErr())
		cl.Close()
		c.putAndWait(time.Minute, "dave=1")
		c.setTopicConfigs("t", "max.compaction.lag.ms=86400000", "cleanup.policy=compact,delete")
		time.Sleep(time.Second)
		c.moveLogStartTo(1)
		c.setTopicConfigs("t", "remote.storage.enable=true", "remote.upload.interval.ms=1000")
		time.Sleep(2 * time.Minute)
		m := c.storedManifest("t")
		require.Len(c, m.Objects, 1)
		require.Equal(c, "1 carol=1, 2 dave=1", c.inBucket("t"))
		require.Len(c, c.placesOfMarked(), 2, "the disks were compacted before the log start moved")
		require.Contains(c, fmt.Sprint(c.erasureOf().Obstacles), "the replica may have records below the log start")

		require.True(c, c.bucket.Damage(m.Objects[0].Key(m.Partition), 65))
		c.expectCommand(1, "tier check t --verify")
		time.Sleep(10 * time.Second)
		c.expectCommand(0, "tier check t --verify")
		c.expectCommand(0, "compaction run t --wait")
		c.awaitErasure(3 * time.Minute)

		c.setTopicConfigs("t", "local.retention.ms=1")
		c.awaitLocalStart("t", 3, c.nodes[2])
		require.Equal(c, []string{"1 carol=1", "2 dave=1"}, c.servesFrom(c.nodes[2], "t", kgo.ReadCommitted(), 1).records)
	})
}

func TestErasureNamesRecordsThatATakeoverSetAside(t *testing.T) {
	t.Run("in the tier", func(t *testing.T) { testErasureNamesSetAsideObjects(t, false) })
	t.Run("after leaving it", func(t *testing.T) { testErasureNamesSetAsideObjects(t, true) })
}

func testErasureNamesSetAsideObjects(t *testing.T, leaves bool) {
	withCompactedTier(t, 1, "file.delete.delay.ms=0", func(c *cluster) {
		c.putAndWait(2*time.Minute, "alice="+markedValue)
		m := c.storedManifest("t")
		prefix := manifest.SetAsidePrefix(m.Partition)
		key := fmt.Sprintf("%s%s/%020d.log", prefix, m.Objects[0].ID, 0)
		_, err := c.bucket.Put(c.Context(), key, objectstore.Bytes([]byte(markedValue)), objectstore.Condition{})
		require.NoError(c, err)
		c.putAndWait(2*time.Minute, "alice")
		require.Equal(c, []string{key}, c.placesOfMarked())
		c.requireInTheWay(prefix)
		require.True(c, c.erasureOf(2).Obstacles[0].NeedsOperator)
		if leaves {
			c.bootstrap = hostOf(2)
			c.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=0")
			c.expectCommand(0, "tier leave t")
			time.Sleep(2 * time.Minute)
			require.Equal(c, []string{manifest.Key(m.Partition)}, c.bucket.Keys(manifest.TopicsPrefix))
			c.requireInTheWay("the former tier")
			c.expectCommand(0, "health", prefix)
		}
		require.NoError(c, c.bucket.Delete(c.Context(), []string{key}))
		c.awaitErasure(2*time.Minute, 2)
	})
}
