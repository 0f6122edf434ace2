package cluster

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
)

const (
	withAuthorizer  = "authorizer.class.name=" + config.StandardAuthorizer
	openWithoutACLs = "allow.everyone.if.no.acl.found=true"
)

func TestRestoreOfAWholeClusterAndThenOfItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClusterOnBucket(t, newBucket(), 3, withAuthorizer, openWithoutACLs, "log.retention.ms=-1")
		defer a.close()
		a.createTiered("events", 3, uploadSoon)
		a.createTopic("plain", 2, 1)
		a.appendRecords("events", "a=1", "b=2", "c=3")
		written := time.Now()
		a.awaitUploaded("events", 3)
		a.setTopicConfigs("events", "remote.upload.interval.ms=3600000")
		a.appendRecords("events", "lost=4", "lost=5")
		a.commitOffset("slow", "events", 1)
		a.commitOffset("fast", "events", 5)
		for _, line := range []string{
			"group reset queue --share --topic events --to-offset 2 --execute", "user set alice --mechanism SCRAM-SHA-256",
			"acl create --allow-principal User:alice --operation read --topic secret", "quota set --user alice producer_byte_rate=1MiB",
			"config alter broker default --set log.retention.bytes=1GiB", "config alter group queue --set share.auto.offset.reset=earliest",
		} {
			a.expectCommand(0, line)
		}
		before := a.nodes[1].node.Parts().Metadata.Image()
		from := a.loseAfterBackup()

		b := newClusterOnBucket(t, a.bucket, 3, withAuthorizer, openWithoutACLs, "log.retention.ms=1")
		defer b.close()
		time.Sleep(2 * time.Second) // The empty cluster saves its own backup.
		b.expectCommand(0, "tier backups", before.TierStore().Owner.String()+" another cluster "+before.ClusterID(), "this cluster")
		puts, offset := b.nodes[1].store.Counts().Puts, b.nodes[1].node.Parts().Metadata.Image().Offset()
		planned := b.restore("--all --newest-offsets --dry-run --from " + before.ClusterID())
		require.Equal(t, puts, b.nodes[1].store.Counts().Puts)
		require.Equal(t, offset, b.nodes[1].node.Parts().Metadata.Image().Offset())
		report := b.restore("--all --newest-offsets" + from)
		planned.DryRun = false
		require.Equal(t, planned, report)
		require.WithinDuration(t, written, report.Topics[0].Partitions[0].UpTo, 100*time.Millisecond)
		require.Equal(t, []tierapi.RestoredGroup{
			{Name: "fast", Offsets: 1, Lowered: 1}, {Name: "queue", Share: true, Offsets: 1}, {Name: "slow", Offsets: 1},
		}, report.Groups)
		require.Len(t, report.Warnings, 1)
		require.Contains(t, report.Warnings[0], "another default of retention.ms")
		b.requireRestored(before, "0 a=1", "1 b=2", "2 c=3")

		follower := b.follower("events")
		require.Len(t, b.serves(follower, "events", kgo.ReadCommitted()).records, 3)
		b.setTopicConfigs("events", uploadSoon)
		b.appendRecords("events", "d=4")
		b.awaitUploaded("events", 4)
		b.expectCommand(0, "tier restore --all --newest-offsets"+from, "was here already", "was not tiered", "fast 1 1 1", "0 ACLs")
		before = b.nodes[1].node.Parts().Metadata.Image()
		fromB := b.loseAfterBackup()

		c := newClusterOnBucket(t, a.bucket, 1, withAuthorizer, openWithoutACLs)
		defer c.close()
		c.expectCommand(1, "tier restore events"+from, "belongs to another cluster; restore the topic with"+fromB)
		c.expectCommand(1, "tier restore --all"+fromB, "use --replication-factor")
		c.restore("--all --replication-factor 1" + fromB)
		c.requireRestored(before, "0 a=1", "1 b=2", "2 c=3", "3 d=4")
	})
}

func (c *cluster) requireRestored(before *metadata.Image, records ...string) {
	c.Helper()
	c.awaitInSync()
	img := c.nodes[1].node.Parts().Metadata.Image()
	require.Equal(c, records, c.committedRecords("events"))
	require.Equal(c, before.Topic("events").ID, img.Topic("events").ID)
	require.Greater(c, img.Topic("events").Partitions[0].LeaderEpoch, before.Topic("events").Partitions[0].LeaderEpoch)
	require.Len(c, img.Topic("plain").Partitions, 2)
	for resource, configs := range before.Configs() {
		if !model.IsInternalTopic(resource.Name) {
			require.Subset(c, img.Config(resource.Type, resource.Name), configs, resource)
		}
	}
	require.Equal(c, "-1", img.Config(metadata.ResourceTopic, "events")["retention.ms"])
	require.Equal(c, before.SCRAMUser("alice"), img.SCRAMUser("alice"))
	require.Greater(c, img.NextProducerID(), before.NextProducerID()+1_000_000)
	require.EqualValues(c, 3, c.committedOffset("fast", "events").At)
	slow := c.committedOffset("slow", "events")
	require.Equal(c, []any{int64(1), "of slow"}, []any{slow.At, slow.Metadata})
	c.expectCommand(0, "group describe queue", "events 0 2")
	c.expectCommand(0, "acl list", "User:alice", "secret")
	c.expectCommand(0, "quota list", "alice", "producer_byte_rate")
	c.expectCommand(0, "health")
}

func TestRestoreOfOneTopicFencesTheOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClusterOnBucket(t, newBucket(), 1, withAuthorizer, "super.users=User:ANONYMOUS")
		defer a.close()
		a.createTiered("events", 1, uploadSoon)
		a.createTiered("other", 1, uploadSoon)
		a.expectCommand(0, "acl create --deny-principal User:eve --operation read --topic ev --topic ot --resource-pattern-type prefixed")
		a.appendRecords("events", "a=1")
		a.awaitUploaded("events", 1)
		b := newClusterOnBucket(t, a.bucket, 1, withAuthorizer, "super.users=User:ANONYMOUS")
		defer b.close()

		// The original uploads between the restore's read of the manifest and its write.
		var raced atomic.Bool
		b.nodes[1].store.SetHook(func(r memstore.Request) memstore.Fault {
			if r.Op == objectstore.OpPut && strings.HasSuffix(r.Key, manifest.FileName) && !raced.Swap(true) {
				b.expectCommand(1, "tier restore other", "another restore is running")
				a.appendRecords("events", "b=2")
				a.awaitUploaded("events", 2)
			}
			return memstore.Fault{}
		})
		require.Equal(t, 1, b.restore("events --as moved --force --from "+a.storeOwner().String()).ACLs)
		b.expectCommand(0, "acl list --topic moved", "User:eve")

		a.requireFenced("events")
		a.expectCommand(1, "tier restore moved --force --from "+b.storeOwner().String(), "has an older state")
		a.expectCommand(0, "topic delete events")
		a.appendRecords("other", "a=1")
		a.awaitUploaded("other", 1)
		a.expectCommand(1, "tier restore moved --force --from "+b.storeOwner().String(), "would delete what it takes over")
		b.appendRecords("moved", "c=3")
		b.awaitUploaded("moved", 3)
		require.Equal(t, []string{"0 a=1", "1 b=2", "2 c=3"}, b.committedRecords("moved"))
	})
}

// Each attempt loses the store one request later than the one before.
func TestRestoreEndsOpenTransactionsHoweverOftenItIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClusterOnBucket(t, newBucket(), 1)
		defer a.close()
		a.createTiered("events", 1)
		committed, aborted := a.tierProducer(kgo.TransactionalID("c")), a.tierProducer(kgo.TransactionalID("a"))
		for i, cl := range []*kgo.Client{committed, aborted} {
			require.NoError(t, cl.BeginTransaction())
			a.fillTierWith(cl, "events", i, i+1)
		}
		a.fillTier("events", 2, 11) // The markers come after the first segment.
		require.NoError(t, committed.EndTransaction(t.Context(), kgo.TryCommit))
		require.NoError(t, aborted.EndTransaction(t.Context(), kgo.TryAbort))
		committed.Close()
		aborted.Close()
		a.commitOffset("g", "events", 13)
		a.awaitUploaded("events", 10)
		from := a.loseAfterBackup()

		for _, fault := range []memstore.Fault{{Err: objectstore.ErrUnavailable}, {LoseResponse: true}, {ArriveLate: true}} {
			b := newClusterOnBucket(t, a.bucket.Clone(), 1, "remote.log.backup.interval.ms=-1")
			defer b.close()
			b.expectCommand(0, "tier restore --all --dry-run"+from, "events 0 0 12", "ends within 2 transactions")
			require.Greater(t, b.restoreWithInterruptions("--all --newest-offsets"+from, fault), 10)
			x := b.txn("events")
			x.write("100=new")
			x.end(kgo.TryCommit)
			x.cl.Close()
			require.NoError(t, b.nodes[1].stop())
			require.NoError(t, b.nodes[1].start())
			require.Equal(t, []int{0, 2, 3, 4, 5, 6, 7, 8, 9, 100}, b.tierKeys("events", 10))
			require.EqualValues(t, 12, b.committedOffset("g", "events").At)
			b.await("no orphan", func() bool { return len(b.bucket.Keys(manifest.TopicsPrefix)) == 3 })
			b.expectCommand(0, "tier check")
			b.expectCommand(0, "tier leave events", leftTheTier)
			require.Equal(t, []int{0, 2, 3, 4, 5, 6, 7, 8, 9, 100}, b.tierKeys("events", 10))
			b.close()
		}
	})
}

func (c *cluster) restoreWithInterruptions(arguments string, fault memstore.Fault) (attempts int) {
	n := c.nodes[1]
	defer n.store.SetHook(nil)
	for code := 1; code != 0; attempts++ {
		var left atomic.Int64
		left.Store(int64(attempts))
		n.store.SetHook(func(r memstore.Request) memstore.Fault {
			isHolders := strings.HasPrefix(r.Key, "guard/") || r.Op == objectstore.OpHead
			switch {
			case isHolders || n.node.Parts().Metadata.Image().Topic("events") != nil || left.Add(-1) >= 0:
				return memstore.Fault{}
			case r.Op == objectstore.OpPut:
				return fault
			}
			return memstore.Fault{Err: objectstore.ErrUnavailable}
		})
		var output string
		code, output = c.commandLine("tier restore " + arguments)
		c.bucket.DeliverLate()
		require.Less(c, attempts, 50, output)
	}
	return attempts
}

// Dynamic keys: remote.log.delete.delay.ms
func TestRestoreOfADeletedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOnBucket(t, newBucket(), 2)
		defer c.close()
		c.expectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=2m")
		c.createTiered("events", 1, uploadSoon, "retention.ms=123456789")
		c.appendRecords("events", "a=1", "b=2")
		c.commitOffset("g", "events", 1)
		time.Sleep(3 * time.Second)
		c.expectCommand(1, "tier restore events", "it exists")
		c.expectCommand(0, "topic delete events")
		c.createTopic("events", 1, 1)
		for i := range int64(7) { // No copy from before the deletion is left.
			c.commitOffset("g", "events", 100+i)
			c.setTopicConfigs("events", "retention.ms=1"+strings.Repeat("0", int(i)))
			time.Sleep(time.Second)
		}
		c.each((*clusterNode).stop)
		c.each(func(n *clusterNode) error { return n.start() })
		c.awaitInSync()
		c.expectCommand(0, "tier backups", "KEPT-UNTIL events")
		c.expectCommand(1, "tier restore events", "choose another name with --as")

		// The coordinator cannot write the offsets at first, and the backup moves on before the second attempt.
		c.setTopicConfigs(model.GroupMetadataTopic, "max.message.bytes=10")
		c.expectCommand(1, "tier restore events --as back", "back 0 0 2", "cannot restore the offsets of group g")
		c.setTopicConfigs(model.GroupMetadataTopic, "max.message.bytes=1000000")
		time.Sleep(3 * time.Second)
		c.restore("events --as back")
		require.EqualValues(t, 1, c.committedOffset("g", "back").At)
		require.EqualValues(t, 106, c.committedOffset("g", "events").At)
		require.NotContains(t, strings.Join(c.bucket.Keys(""), " "), "restoring")

		time.Sleep(2 * time.Second)
		c.expectCommand(0, "topic delete back")
		c.restore("back")
		require.Equal(t, "123456789", c.nodes[1].node.Parts().Metadata.Image().Config(metadata.ResourceTopic, "back")["retention.ms"])
		require.EqualValues(t, 1, c.committedOffset("g", "back").At)
		c.createTiered("gone", 1)
		c.expectCommand(0, "topic delete gone")
		time.Sleep(130 * time.Second)
		c.expectCommand(1, "tier restore gone", "keeps no deleted topic")
		require.Equal(t, []string{"0 a=1", "1 b=2"}, c.committedRecords("back"))
	})
}

func TestRestoreFromADamagedAndOutdatedBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClusterOnBucket(t, newBucket(), 1)
		defer a.close()
		stored := map[string]*manifest.Manifest{}
		fill := func(topic string) {
			a.createTiered(topic, 1, uploadSoon)
			a.appendRecords(topic, "a=1")
			a.awaitUploaded(topic, 1)
			stored[topic] = a.storedManifest(topic)
		}
		for _, topic := range []string{"grown", "erased", "replaced", "no-manifest", "no-object"} {
			fill(topic)
		}
		time.Sleep(2 * time.Second)
		a.setTopicConfigs("grown", "retention.ms=123456789")
		time.Sleep(2 * time.Second)
		copies := a.bucket.Keys(backup.MetadataPrefix(a.storeOwner()))
		a.expectCommand(0, "config alter broker default --set remote.log.backup.interval.ms=-1")
		a.expectCommand(0, "topic alter grown --partitions 2")
		a.expectCommand(0, "produce grown --partition 1")
		a.expectCommand(0, "topic delete erased replaced")
		fill("replaced")
		fill("young")
		from := a.loseAfterBackup()
		require.True(t, a.bucket.Damage(copies[len(copies)-1], 30))
		m := stored["no-object"]
		require.NoError(t, a.bucket.Delete(t.Context(), []string{m.Objects[0].Key(m.Partition), manifest.Key(stored["no-manifest"].Partition)}))

		b := newClusterOnBucket(t, a.bucket, 1)
		defer b.close()
		b.expectCommand(0, "tier backups", "it is damaged")
		b.expectCommand(1, "tier restore --all --from nobody", `no backup "nobody"`)
		b.expectCommand(1, "tier restore grown unknown"+from, `no topic "unknown"`)
		require.Zero(t, b.nodes[1].node.Parts().Metadata.Image().TopicCount())
		b.expectCommand(1, "tier restore --all"+from, "it is damaged", "is used instead", "grown 1 0 1", "topic erased is left out",
			"topic young is not in the saved metadata", "no-manifest-0 is rebuilt", "cannot restore topic no-object")
		img := b.nodes[1].node.Parts().Metadata.Image()
		require.Empty(t, img.Config(metadata.ResourceTopic, "grown")["retention.ms"])
		require.Equal(t, "-1", img.Config(metadata.ResourceTopic, "young")["retention.ms"])
		require.Equal(t, stored["replaced"].Partition.Topic, img.Topic("replaced").TierID)
		require.Equal(t, []string{"0 a=1"}, b.committedRecords("young"))
		require.Equal(t, []string{"0 a=1"}, b.committedRecords("no-manifest"))
	})
}

func TestRestoreNeedsAlterOnTheClusterAndIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOnBucket(t, newBucket(), 1, withAuthorizer, openWithoutACLs, "remote.log.delete.delay.ms=60000")
		defer c.close()
		core, logs := observer.New(zap.InfoLevel)
		c.log = zap.New(core)
		require.NoError(t, c.nodes[1].stop())
		require.NoError(t, c.nodes[1].start("audit.log.level=denied"))
		w := &world{T: t, logs: logs}
		c.createTiered("events", 1)
		c.expectCommand(0, "topic delete events")
		c.restore("events --dry-run")
		require.NotContains(t, w.auditLines(), "User:ANONYMOUS Restore(events) success")
		c.restore("events")
		require.Contains(t, w.auditLines(), "User:ANONYMOUS Restore(events) success")

		c.expectCommand(0, "topic delete events")
		c.expectCommand(0, "acl create --allow-principal User:bob --operation read --topic events")
		c.expectCommand(0, "acl create --allow-principal User:* --operation describe --operation create --operation clusteraction --cluster")
		c.expectCommand(1, "tier restore events", "ALTER")
		require.NotContains(t, c.expectCommand(0, "tier backups", "this cluster"), "events")
		require.Nil(t, c.nodes[1].node.Parts().Metadata.Image().Topic("events"))
	})
}

// Dynamic keys: remote.log.backup.interval.ms
func TestBackupFollowsChangesAndSaysWhenItIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOnBucket(t, newBucket(), 1)
		defer c.close()
		c.createTopic("events", 1, 1)
		store := c.nodes[1].store
		requestsAfterCommit := func(at int64) []int {
			before := store.Counts()
			c.commitOffset("g", "events", at)
			time.Sleep(5 * time.Second)
			after := store.Counts()
			return []int{after.Puts - before.Puts, after.Gets + after.Lists - before.Gets - before.Lists}
		}
		requestsAfterCommit(1)
		require.Equal(t, []int{0, 0}, requestsAfterCommit(1))
		require.Equal(t, []int{1, 0}, requestsAfterCommit(2))

		c.setStoreAway(true)
		requestsAfterCommit(3)
		c.expectCommand(1, "health", "a restore would bring back older metadata or offsets")
		require.GreaterOrEqual(t, c.scrapeAll()["tier_backup_lag_seconds"], 4)
		c.setStoreAway(false)
		time.Sleep(20 * time.Second)
		require.NotContains(t, c.expectCommand(0, "health"), "backup")
		require.Zero(t, c.scrapeAll()["tier_backup_lag_seconds"])
		require.Len(t, c.bucket.Keys(backup.OffsetsPrefix(c.storeOwner(), false)), 3)

		c.expectCommand(0, "config alter broker default --set remote.log.backup.interval.ms=-1")
		require.Equal(t, []int{0, 0}, requestsAfterCommit(4))
	})
}

// This is the state that kbroker recover leaves if it has the logs, but not the owner id.
func TestRestoreTakesOverTheTierOfATopicThatExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOnBucket(t, newBucket(), 1)
		defer c.close()
		c.createTiered("events", 1, uploadSoon, "local.retention.ms=1000")
		c.appendRecords("events", "a=1")
		c.awaitLocalStart("events", 1, c.nodes[1])
		m := c.storedManifest("events")
		m.Owner, m.Claim.Number = model.NewUUID(), m.Claim.Number+1
		for key, content := range map[string][]byte{manifest.Key(m.Partition): m.Encode(), holder.MarkKey(m.Owner): {1}} {
			_, err := c.bucket.Put(t.Context(), key, objectstore.Bytes(content), objectstore.Condition{})
			require.NoError(t, err)
		}
		c.appendRecords("events", "b=2")
		c.awaitHealthSays("another cluster has restored")
		c.restore("events --from " + m.Owner.String())
		c.awaitUploaded("events", 2)
		require.Equal(t, []string{"0 a=1", "1 b=2"}, c.committedRecords("events"))
	})
}
