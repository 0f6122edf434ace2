package storage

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
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// withFaultyUpload runs a test after the leader's first attempt to upload the marked value.
func withFaultyUpload(t *testing.T, fault memstore.Fault, test func(c *harness.Cluster), settings ...string) {
	harness.WithCompactedTier(t, 2, "cleanup.policy=compact,delete file.delete.delay.ms=0 min.insync.replicas=1", func(c *harness.Cluster) {
		time.Sleep(2 * time.Minute) // the wait that follows a start
		var tried atomic.Bool
		c.Leader("t", 0).Store.SetHook(func(r memstore.Request) memstore.Fault {
			if _, isObject := manifest.ParseID(path.Base(r.Key)); isObject && r.Op == objectstore.OpPut && !tried.Swap(true) {
				return fault
			}
			return memstore.Fault{}
		})
		c.PutAndWait(12*time.Second, "alice="+harness.MarkedValue)
		require.True(c, tried.Load())
		test(c)
	}, settings...)
}

// requireNoErasureFor asks every few seconds. In the end no file or object may have the value, so only an upload is in the way.
func requireNoErasureFor(c *harness.Cluster, d time.Duration, obstacle string) {
	c.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(3 * time.Second) {
		require.False(c, erasureOf(c).Time.After(began))
	}
	require.Empty(c, c.PlacesOfMarked())
	require.Contains(c, fmt.Sprint(erasureOf(c).Obstacles), obstacle)
}

func TestErasureWaitsForUploadsThatMayArriveLate(t *testing.T) {
	long.Test(t)
	for name, event := range map[string]func(c *harness.Cluster, sender *harness.Node){
		"same leader": func(*harness.Cluster, *harness.Node) {},
		"moved away":  func(c *harness.Cluster, sender *harness.Node) { beginReassignment(c, 5-sender.ID) },
		"restarted": func(c *harness.Cluster, sender *harness.Node) {
			require.NoError(c, sender.Stop())
			require.NoError(c, sender.Start())
			c.AwaitInSync()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultyUpload(t, memstore.Fault{ArriveLate: true}, func(c *harness.Cluster) {
				event(c, c.Leader("t", 0))
				c.PutAndWait(10*time.Second, "alice")
				requireNoErasureFor(c, 70*time.Second, "may still reach the bucket")
				require.Equal(c, 1, c.Bucket.DeliverLate())
				require.Len(c, c.PlacesOfMarked(), 1)
				time.Sleep(time.Minute)
				if name != "same leader" { // Another leader cannot tell it from records that an unclean election has dropped.
					requireInTheWay(c, c.PlacesOfMarked()[0]+" is kept")
					require.NoError(c, c.Bucket.Delete(c.Context(), c.PlacesOfMarked()))
				}
				awaitErasure(c, 30*time.Second)
			})
		})
	}
}

func TestErasureSweepsAFormerTierForLateUploads(t *testing.T) {
	long.Test(t)
	for name, event := range map[string]func(c *harness.Cluster){
		"left": func(c *harness.Cluster) { c.ExpectCommand(0, "tier leave t", harness.LeftTheTier) },
		"created again": func(c *harness.Cluster) {
			c.Leader("t", 0).Restart()
			c.ExpectCommand(0, "topic delete t")
			c.CreateCompacted(2, 3)
			c.SetTopicConfigs("t", "max.compaction.lag.ms=10000", "file.delete.delay.ms=0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFaultyUpload(t, memstore.Fault{ArriveLate: true}, func(c *harness.Cluster) {
				id := c.TierID()
				event(c)
				c.AwaitOnlyFence(id)
				c.PutAndWait(10*time.Second, "alice")
				requireNoErasureFor(c, 70*time.Second, "may still reach the bucket")
				require.Equal(c, 1, c.Bucket.DeliverLate())
				require.Len(c, c.PlacesOfMarked(), 1)
				awaitErasure(c, 2*time.Minute)
			})
		})
	}
}

func TestErasureWaitsForARunningUploadOfDeletedRecords(t *testing.T) {
	withFaultyUpload(t, memstore.Fault{Delay: 25 * time.Second}, func(c *harness.Cluster) {
		moveLogStartTo(c, -1)
		requireNoErasureFor(c, 9*time.Second, "keeps the replaced file /data/t-0/00000000000000000000.log open") // The upload reads it.
		awaitErasure(c, time.Minute)
	}, "log.retention.check.interval.ms=1000", harness.Unsynced) // The journal would keep the value for as long as the upload.
}

func TestErasureTimeIsWithdrawnForAnUploadThatArrivesAfterTheWait(t *testing.T) {
	withFaultyUpload(t, memstore.Fault{ArriveLate: true}, func(c *harness.Cluster) {
		c.PutAndWait(0, "alice")
		awaitErasure(c, 3*time.Minute)
		require.Equal(c, 1, c.Bucket.DeliverLate())
		time.Sleep(time.Minute)
		e := erasureOf(c, 2)
		require.False(c, e.Done)
		require.Zero(c, e.Time)
		awaitErasure(c, 10*time.Second)
		require.NotZero(c, erasureOf(c).Time)
	})
}

func TestErasureFollowsALoweredGrace(t *testing.T) {
	harness.WithCompactedTier(t, 2, "", func(c *harness.Cluster) {
		c.ExpectCommand(0, "config alter broker default --set remote.log.delete.grace.ms=86400000")
		c.PutAndWait(3*time.Minute, "alice="+harness.MarkedValue, "alice")
		require.Contains(c, fmt.Sprint(erasureOf(c).Obstacles), "remote.log.delete.grace.ms")
		c.ExpectCommand(0, "config alter broker default --set remote.log.delete.grace.ms=1000")
		awaitErasure(c, 10*time.Second)
	})
}

// withOlderObject runs a test on a topic with cleanup.policy=delete whose only object is as a pass of release 0.3.0 left it: it counts as
// clean, begins at the log start, and has the marked value below that.
func withOlderObject(t *testing.T, brokers int, test func(c *harness.Cluster)) {
	harness.WithCompactedTier(t, brokers, "cleanup.policy=delete", func(c *harness.Cluster) {
		cl := c.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
		require.NoError(c, cl.ProduceSync(c.Context(), harness.RecordOf("bob="+harness.MarkedValue), harness.RecordOf("carol=1")).FirstErr())
		cl.Close()
		moveLogStartTo(c, 1)
		c.SetTopicConfigs("t", "remote.upload.interval.ms=1000", "local.retention.ms=1")
		replicas := c.Running()[1:]
		c.AwaitLocalStart("t", 2, replicas...)

		id := c.StoredManifest("t").Partition
		for _, n := range replicas {
			require.NoError(c, n.Stop())
		}
		stored, err := bucket.Load(c.Context(), c.Bucket, id, nil)
		require.NoError(c, err)
		require.EqualValues(c, 1, stored.Objects[0].Base)
		require.Contains(c, c.PlacesOfMarked(), stored.Objects[0].Key(id))
		next := stored.Clone()
		next.Compaction = next.Compaction.Sifted(2, rules.Delays{}, time.Now())
		_, err = bucket.Swap(c.Context(), c.Bucket, stored, next, bucket.SwapOptions{})
		require.NoError(c, err)
		for _, n := range replicas {
			require.NoError(c, n.Start())
		}
		test(c)
	})
}

func TestErasureCoversAnOlderObjectThatBeginsInsideABatch(t *testing.T) {
	withOlderObject(t, 1, func(c *harness.Cluster) {
		c.SetTopicConfigs("t", "cleanup.policy=compact,delete")
		time.Sleep(time.Second)
		awaitErasure(c, 3*time.Minute)
		require.Contains(c, c.InBucket("t"), "carol=1")
	})
}

// The pass that replaces the object moves no offset, so nothing makes the follower read the manifest again.
func TestErasureCoversAnOlderObjectInAFollowersCache(t *testing.T) {
	withOlderObject(t, 2, func(c *harness.Cluster) {
		time.Sleep(2 * time.Minute) // the wait that follows a start
		follower := c.OtherBroker()
		require.Contains(c, c.ServesFrom(follower, "t", kgo.ReadCommitted(), 1).Records, "1 carol=1")
		require.Regexp(c, fmt.Sprint(follower.ID, `:\S*remote-log-index-cache`), c.PlacesOfMarked())
		c.SetTopicConfigs("t", "cleanup.policy=compact,delete")
		time.Sleep(time.Second)
		awaitErasure(c, 3*time.Minute)
		require.Equal(c, []string{"1 carol=1"}, c.ServesFrom(follower, "t", kgo.ReadCommitted(), 1).Records)
	})
}

func TestRepairOfAnObjectBringsNoErasedValueBack(t *testing.T) {
	harness.WithCompactedTier(t, 2, "remote.storage.enable=false file.delete.delay.ms=0", func(c *harness.Cluster) {
		cl := c.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
		require.NoError(c, cl.ProduceSync(c.Context(), harness.RecordOf("bob="+harness.MarkedValue), harness.RecordOf("carol=1")).FirstErr())
		cl.Close()
		c.PutAndWait(time.Minute, "dave=1")
		c.SetTopicConfigs("t", "max.compaction.lag.ms=86400000", "cleanup.policy=compact,delete")
		time.Sleep(time.Second)
		moveLogStartTo(c, 1)
		c.SetTopicConfigs("t", "remote.storage.enable=true", "remote.upload.interval.ms=1000")
		time.Sleep(2 * time.Minute)
		m := c.StoredManifest("t")
		require.Len(c, m.Objects, 1)
		require.Equal(c, "1 carol=1, 2 dave=1", c.InBucket("t"))
		require.Len(c, c.PlacesOfMarked(), 2, "the disks were compacted before the log start moved")
		require.Contains(c, fmt.Sprint(erasureOf(c).Obstacles), "the replica may have records below the log start")

		require.True(c, c.Bucket.Damage(m.Objects[0].Key(m.Partition), 65))
		c.ExpectCommand(1, "tier check t --verify")
		time.Sleep(10 * time.Second)
		c.ExpectCommand(0, "tier check t --verify")
		c.ExpectCommand(0, "compaction run t --wait")
		awaitErasure(c, 3*time.Minute)

		c.SetTopicConfigs("t", "local.retention.ms=1")
		c.AwaitLocalStart("t", 3, c.Nodes[2])
		require.Equal(c, []string{"1 carol=1", "2 dave=1"}, c.ServesFrom(c.Nodes[2], "t", kgo.ReadCommitted(), 1).Records)
	})
}

func TestErasureNamesRecordsThatATakeoverSetAside(t *testing.T) {
	t.Run("in the tier", func(t *testing.T) { testErasureNamesSetAsideObjects(t, false) })
	t.Run("after leaving it", func(t *testing.T) { testErasureNamesSetAsideObjects(t, true) })
}

func testErasureNamesSetAsideObjects(t *testing.T, leaves bool) {
	harness.WithCompactedTier(t, 1, "file.delete.delay.ms=0", func(c *harness.Cluster) {
		c.PutAndWait(2*time.Minute, "alice="+harness.MarkedValue)
		m := c.StoredManifest("t")
		prefix := manifest.SetAsidePrefix(m.Partition)
		key := fmt.Sprintf("%s%s/%020d.log", prefix, m.Objects[0].ID, 0)
		_, err := c.Bucket.Put(c.Context(), key, objectstore.Bytes([]byte(harness.MarkedValue)), objectstore.Condition{})
		require.NoError(c, err)
		c.PutAndWait(2*time.Minute, "alice")
		require.Equal(c, []string{key}, c.PlacesOfMarked())
		requireInTheWay(c, prefix)
		require.True(c, erasureOf(c, 2).Obstacles[0].NeedsOperator)
		if leaves {
			c.Bootstrap = harness.HostOf(2)
			c.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=0")
			c.ExpectCommand(0, "tier leave t")
			time.Sleep(2 * time.Minute)
			require.Equal(c, []string{manifest.Key(m.Partition)}, c.Bucket.Keys(manifest.TopicsPrefix))
			requireInTheWay(c, "the former tier")
			c.ExpectFinding(0, "tier-deletion-failing", prefix)
		}
		require.NoError(c, c.Bucket.Delete(c.Context(), []string{key}))
		awaitErasure(c, 2*time.Minute, 2)
	})
}
