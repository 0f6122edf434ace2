package tiered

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

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/backup"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

const backupSecret = "remote.log.backup.secret=0123456789abcdef0123456789abcdef"

func TestRestoreOfAWholeClusterAndThenOfItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewClusterOnBucket(t, harness.NewBucket(), 3, harness.WithAuthorizer, harness.OpenWithoutACLs, backupSecret, "log.retention.ms=-1")
		defer a.Close()
		a.CreateTiered("events", 3, harness.UploadSoon)
		a.CreateTopic("plain", 2, 1)
		a.AppendRecords("events", "a=1", "b=2", "c=3")
		written := time.Now()
		a.AwaitUploaded("events", 3)
		a.SetTopicConfigs("events", "remote.upload.interval.ms=3600000")
		a.AppendRecords("events", "lost=4", "lost=5")
		a.CommitOffset("slow", "events", 1)
		a.CommitOffset("fast", "events", 5)
		for _, line := range []string{
			"group reset queue --share --topic events --to-offset 2 --execute", "user set alice --mechanism SCRAM-SHA-256",
			"acl create --allow-principal User:alice --operation read --topic secret", "quota set --user alice producer_byte_rate=1MiB",
			"config alter broker default --set log.retention.bytes=1GiB", "config alter group queue --set share.auto.offset.reset=earliest",
		} {
			a.ExpectCommand(0, line)
		}
		before := a.Nodes[1].Node.Parts().Metadata.Image()
		from := a.LoseAfterBackup()

		b := harness.NewClusterOnBucket(t, a.Bucket, 3, harness.WithAuthorizer, harness.OpenWithoutACLs, backupSecret, "log.retention.ms=1")
		defer b.Close()
		time.Sleep(2 * time.Second) // The empty cluster saves its own backup.
		b.ExpectCommand(0, "tier backups", before.TierStore().Owner.String()+" another cluster "+before.ClusterID(), "this cluster")
		puts, offset := b.Nodes[1].Store.Counts().Puts, b.Nodes[1].Node.Parts().Metadata.Image().Offset()
		planned := b.Restore("--all --newest-offsets --dry-run --from " + before.ClusterID())
		require.Equal(t, puts, b.Nodes[1].Store.Counts().Puts)
		require.Equal(t, offset, b.Nodes[1].Node.Parts().Metadata.Image().Offset())
		report := b.Restore("--all --newest-offsets" + from)
		planned.DryRun = false
		require.Equal(t, planned, report)
		require.WithinDuration(t, written, report.Topics[0].Partitions[0].UpTo, 100*time.Millisecond)
		require.Equal(t, []tierapi.RestoredGroup{
			{Name: "fast", Offsets: 1, Lowered: 1}, {Name: "queue", Share: true, Offsets: 1}, {Name: "slow", Offsets: 1},
		}, report.Groups)
		require.Len(t, report.Warnings, 1)
		require.Contains(t, report.Warnings[0], "another default of retention.ms")
		requireRestored(b, before, "0 a=1", "1 b=2", "2 c=3")

		follower := b.Follower("events")
		require.Len(t, b.Serves(follower, "events", kgo.ReadCommitted()).Records, 3)
		b.SetTopicConfigs("events", harness.UploadSoon)
		b.AppendRecords("events", "d=4")
		b.AwaitUploaded("events", 4)
		b.ExpectCommand(0, "tier restore --all --newest-offsets"+from, "was here already", "was not tiered", "fast 1 1 1", "0 ACLs")
		before = b.Nodes[1].Node.Parts().Metadata.Image()
		fromB := b.LoseAfterBackup()

		c := harness.NewClusterOnBucket(t, a.Bucket, 1, harness.WithAuthorizer, harness.OpenWithoutACLs, backupSecret)
		defer c.Close()
		c.ExpectCommand(1, "tier restore events"+from, "belongs to another cluster; restore the topic with"+fromB)
		c.ExpectCommand(1, "tier restore --all"+fromB, "use --replication-factor")
		c.Restore("--all --replication-factor 1" + fromB)
		requireRestored(c, before, "0 a=1", "1 b=2", "2 c=3", "3 d=4")
	})
}

func TestRestoreNamesTheUsersWhoNeedAPassword(t *testing.T) { // backup.BK7
	for written, reason := range map[string]string{"remote.log.backup.secret=": "was written without", backupSecret + "0": "does not have the"} {
		synctest.Test(t, func(t *testing.T) {
			lost := harness.NewClusterOnBucket(t, harness.NewBucket(), 1, written)
			defer lost.Close()
			lost.ExpectCommand(0, "user set alice --password hush")
			lost.ExpectCommand(0, "user set admin --password hush")
			time.Sleep(time.Minute)
			require.Equal(t, reason == "was written without", strings.Contains(lost.ExpectCommand(0, "health --json"), "tier-backup-lacks-passwords"))
			from := lost.LoseAfterBackup()

			c := harness.NewClusterOnBucket(t, lost.Bucket, 1, backupSecret)
			defer c.Close()
			c.ExpectCommand(0, "user set admin --password new")
			c.ExpectCommand(0, "tier restore --all"+from, reason+" remote.log.backup.secret", `need a password from kbroker user set: ["alice"]`)
			require.Empty(t, c.Nodes[1].Node.Parts().Metadata.Image().SCRAMUser("alice"))
		})
	}
}

func requireRestored(c *harness.Cluster, before *metadata.Image, records ...string) {
	c.Helper()
	c.AwaitInSync()
	img := c.Nodes[1].Node.Parts().Metadata.Image()
	require.Equal(c, records, c.CommittedRecords("events"))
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
	require.EqualValues(c, 3, c.CommittedOffset("fast", "events").At)
	slow := c.CommittedOffset("slow", "events")
	require.Equal(c, []any{int64(1), "of slow"}, []any{slow.At, slow.Metadata})
	c.ExpectCommand(0, "group describe queue", "events 0 2")
	c.ExpectCommand(0, "acl list", "User:alice", "secret")
	c.ExpectCommand(0, "quota list", "alice", "producer_byte_rate")
	c.ExpectCommand(0, "health")
}

func TestRestoreOfOneTopicFencesTheOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewClusterOnBucket(t, harness.NewBucket(), 1, harness.WithAuthorizer, "super.users=User:ANONYMOUS")
		defer a.Close()
		a.CreateTiered("events", 1, harness.UploadSoon)
		a.CreateTiered("other", 1, harness.UploadSoon)
		a.ExpectCommand(0, "acl create --deny-principal User:eve --operation read --topic ev --topic ot --resource-pattern-type prefixed")
		a.AppendRecords("events", "a=1")
		a.AwaitUploaded("events", 1)
		b := harness.NewClusterOnBucket(t, a.Bucket, 1, harness.WithAuthorizer, "super.users=User:ANONYMOUS")
		defer b.Close()

		// The original uploads between the restore's read of the manifest and its write.
		var raced atomic.Bool
		b.Nodes[1].Store.SetHook(func(r memstore.Request) memstore.Fault {
			if r.Op == objectstore.OpPut && strings.HasSuffix(r.Key, manifest.FileName) && !raced.Swap(true) {
				b.ExpectCommand(1, "tier restore other", "another restore is running")
				a.AppendRecords("events", "b=2")
				a.AwaitUploaded("events", 2)
			}
			return memstore.Fault{}
		})
		require.Equal(t, 1, b.Restore("events --as moved --force --from "+a.StoreOwner().String()).ACLs)
		b.ExpectCommand(0, "acl list --topic moved", "User:eve")

		a.RequireFenced("events")
		a.ExpectCommand(1, "tier restore moved --force --from "+b.StoreOwner().String(), "has an older state")
		a.ExpectCommand(0, "topic delete events")
		a.AppendRecords("other", "a=1")
		a.AwaitUploaded("other", 1)
		a.ExpectCommand(1, "tier restore moved --force --from "+b.StoreOwner().String(), "would delete what it takes over")
		b.AppendRecords("moved", "c=3")
		b.AwaitUploaded("moved", 3)
		require.Equal(t, []string{"0 a=1", "1 b=2", "2 c=3"}, b.CommittedRecords("moved"))
	})
}

// Each attempt loses the store one request later than the one before.
func TestRestoreEndsOpenTransactionsHoweverOftenItIsInterrupted(t *testing.T) {
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewClusterOnBucket(t, harness.NewBucket(), 1)
		defer a.Close()
		a.CreateTiered("events", 1)
		committed, aborted := a.TierProducer(kgo.TransactionalID("c")), a.TierProducer(kgo.TransactionalID("a"))
		for i, cl := range []*kgo.Client{committed, aborted} {
			require.NoError(t, cl.BeginTransaction())
			a.FillTierWith(cl, "events", i, i+1)
		}
		a.FillTier("events", 2, 11) // The markers come after the first segment.
		require.NoError(t, committed.EndTransaction(t.Context(), kgo.TryCommit))
		require.NoError(t, aborted.EndTransaction(t.Context(), kgo.TryAbort))
		committed.Close()
		aborted.Close()
		a.CommitOffset("g", "events", 13)
		a.AwaitUploaded("events", 10)
		from := a.LoseAfterBackup()

		for _, fault := range []memstore.Fault{{Err: objectstore.ErrUnavailable}, {LoseResponse: true}, {ArriveLate: true}} {
			b := harness.NewClusterOnBucket(t, a.Bucket.Clone(), 1, "remote.log.backup.interval.ms=-1")
			defer b.Close()
			b.ExpectCommand(0, "tier restore --all --dry-run"+from, "events 0 0 12", "ends within 2 transactions")
			require.Greater(t, restoreWithInterruptions(b, "--all --newest-offsets"+from, fault), 10)
			x := b.Txn("events")
			x.Write("100=new")
			x.End(kgo.TryCommit)
			x.Client.Close()
			require.NoError(t, b.Nodes[1].Stop())
			require.NoError(t, b.Nodes[1].Start())
			require.Equal(t, []int{0, 2, 3, 4, 5, 6, 7, 8, 9, 100}, tierKeys(b, "events", 10))
			require.EqualValues(t, 12, b.CommittedOffset("g", "events").At)
			b.Await("no orphan", func() bool { return len(b.Bucket.Keys(manifest.TopicsPrefix)) == 3 })
			b.ExpectCommand(0, "tier check")
			b.ExpectCommand(0, "tier leave events", harness.LeftTheTier)
			require.Equal(t, []int{0, 2, 3, 4, 5, 6, 7, 8, 9, 100}, tierKeys(b, "events", 10))
			b.Close()
		}
	})
}

func restoreWithInterruptions(c *harness.Cluster, arguments string, fault memstore.Fault) (attempts int) {
	n := c.Nodes[1]
	defer n.Store.SetHook(nil)
	for code := 1; code != 0; attempts++ {
		var left atomic.Int64
		left.Store(int64(attempts))
		n.Store.SetHook(func(r memstore.Request) memstore.Fault {
			isHolders := strings.HasPrefix(r.Key, "guard/") || r.Op == objectstore.OpHead
			switch {
			case isHolders || n.Node.Parts().Metadata.Image().Topic("events") != nil || left.Add(-1) >= 0:
				return memstore.Fault{}
			case r.Op == objectstore.OpPut:
				return fault
			}
			return memstore.Fault{Err: objectstore.ErrUnavailable}
		})
		var output string
		code, output = c.CommandLine("tier restore " + arguments)
		c.Bucket.DeliverLate()
		require.Less(c, attempts, 50, output)
	}
	return attempts
}

func TestDeletedTopicIsKeptAsLongAsOneOfItsBrokersAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewClusterOnBucket(t, harness.NewBucket(), 2)
		defer c.Close()
		c.Nodes[1].Restart("remote.log.delete.delay.ms=3600000") // The controller's file lacks the line.
		c.CreateTiered("events", 2, harness.UploadSoon)
		c.AppendRecords("events", "a=1", "b=2")
		time.Sleep(3 * time.Second)
		c.ExpectCommand(0, "topic delete events")
		time.Sleep(time.Minute)
		c.ExpectCommand(0, "tier backups", "KEPT-UNTIL events")
	})
}

// Dynamic keys: remote.log.delete.delay.ms
func TestRestoreOfADeletedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewClusterOnBucket(t, harness.NewBucket(), 2)
		defer c.Close()
		c.ExpectCommand(0, "config alter broker default --set remote.log.delete.delay.ms=2m")
		c.CreateTiered("events", 1, harness.UploadSoon, "retention.ms=123456789")
		c.AppendRecords("events", "a=1", "b=2")
		c.CommitOffset("g", "events", 1)
		time.Sleep(3 * time.Second)
		c.ExpectCommand(1, "tier restore events", "it exists")
		c.ExpectCommand(0, "topic delete events")
		c.CreateTopic("events", 1, 1)
		for i := range int64(7) { // No copy from before the deletion is left.
			c.CommitOffset("g", "events", 100+i)
			c.SetTopicConfigs("events", "retention.ms=1"+strings.Repeat("0", int(i)))
			time.Sleep(time.Second)
		}
		c.Each((*harness.Node).Stop)
		c.Each(func(n *harness.Node) error { return n.Start() })
		c.AwaitInSync()
		c.ExpectCommand(0, "tier backups", "KEPT-UNTIL events")
		c.ExpectCommand(1, "tier restore events", "choose another name with --as")

		// The coordinator cannot write the offsets at first, and the backup moves on before the second attempt.
		c.SetTopicConfigs(model.GroupMetadataTopic, "max.message.bytes=10")
		c.ExpectCommand(1, "tier restore events --as back", "back 0 0 2", "cannot restore the offsets of group g")
		c.SetTopicConfigs(model.GroupMetadataTopic, "max.message.bytes=1000000")
		time.Sleep(3 * time.Second)
		c.Restore("events --as back")
		require.EqualValues(t, 1, c.CommittedOffset("g", "back").At)
		require.EqualValues(t, 106, c.CommittedOffset("g", "events").At)
		require.NotContains(t, strings.Join(c.Bucket.Keys(""), " "), "restoring")

		time.Sleep(2 * time.Second)
		c.ExpectCommand(0, "topic delete back")
		c.Restore("back")
		require.Equal(t, "123456789", c.Nodes[1].Node.Parts().Metadata.Image().Config(metadata.ResourceTopic, "back")["retention.ms"])
		require.EqualValues(t, 1, c.CommittedOffset("g", "back").At)
		c.CreateTiered("gone", 1)
		c.ExpectCommand(0, "topic delete gone")
		time.Sleep(130 * time.Second)
		c.ExpectCommand(1, "tier restore gone", "keeps no deleted topic")
		require.Equal(t, []string{"0 a=1", "1 b=2"}, c.CommittedRecords("back"))
	})
}

func TestRestoreFromADamagedAndOutdatedBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewClusterOnBucket(t, harness.NewBucket(), 1)
		defer a.Close()
		stored := map[string]*manifest.Manifest{}
		fill := func(topic string) {
			a.CreateTiered(topic, 1, harness.UploadSoon)
			a.AppendRecords(topic, "a=1")
			a.AwaitUploaded(topic, 1)
			stored[topic] = a.StoredManifest(topic)
		}
		for _, topic := range []string{"grown", "erased", "replaced", "no-manifest", "no-object"} {
			fill(topic)
		}
		time.Sleep(2 * time.Second)
		a.SetTopicConfigs("grown", "retention.ms=123456789")
		time.Sleep(2 * time.Second)
		copies := a.Bucket.Keys(backup.MetadataPrefix(a.StoreOwner()))
		a.ExpectCommand(0, "config alter broker default --set remote.log.backup.interval.ms=-1")
		a.ExpectCommand(0, "topic alter grown --partitions 2")
		a.ExpectCommand(0, "produce grown --partition 1")
		a.ExpectCommand(0, "topic delete erased replaced")
		fill("replaced")
		fill("young")
		from := a.LoseAfterBackup()
		require.True(t, a.Bucket.Damage(copies[len(copies)-1], 30))
		m := stored["no-object"]
		require.NoError(t, a.Bucket.Delete(t.Context(), []string{m.Objects[0].Key(m.Partition), manifest.Key(stored["no-manifest"].Partition)}))

		b := harness.NewClusterOnBucket(t, a.Bucket, 1)
		defer b.Close()
		b.ExpectCommand(0, "tier backups", "it is damaged")
		b.ExpectCommand(1, "tier restore --all --from nobody", `no backup "nobody"`)
		b.ExpectCommand(1, "tier restore grown unknown"+from, `no topic "unknown"`)
		require.Zero(t, b.Nodes[1].Node.Parts().Metadata.Image().TopicCount())
		b.ExpectCommand(1, "tier restore --all"+from, "it is damaged", "is used instead", "grown 1 0 1", "topic erased is left out",
			"topic young is not in the saved metadata", "no-manifest-0 is rebuilt", "cannot restore topic no-object")
		img := b.Nodes[1].Node.Parts().Metadata.Image()
		require.Empty(t, img.Config(metadata.ResourceTopic, "grown")["retention.ms"])
		require.Equal(t, "-1", img.Config(metadata.ResourceTopic, "young")["retention.ms"])
		require.Equal(t, stored["replaced"].Partition.Topic, img.Topic("replaced").TierID)
		require.Equal(t, []string{"0 a=1"}, b.CommittedRecords("young"))
		require.Equal(t, []string{"0 a=1"}, b.CommittedRecords("no-manifest"))
	})
}

func TestRestoreNeedsAlterOnTheClusterAndIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewClusterOnBucket(t, harness.NewBucket(), 1, harness.WithAuthorizer, harness.OpenWithoutACLs, "remote.log.delete.delay.ms=60000")
		defer c.Close()
		core, logs := observer.New(zap.InfoLevel)
		c.AlsoLogTo(core)
		require.NoError(t, c.Nodes[1].Stop())
		require.NoError(t, c.Nodes[1].Start("audit.log.level=denied"))
		w := &harness.World{T: t, Observer: logs}
		c.CreateTiered("events", 1)
		c.ExpectCommand(0, "topic delete events")
		c.Restore("events --dry-run")
		require.NotContains(t, w.AuditLines(), "User:ANONYMOUS Restore(events) success")
		c.Restore("events")
		require.Contains(t, w.AuditLines(), "User:ANONYMOUS Restore(events) success")

		c.ExpectCommand(0, "topic delete events")
		c.ExpectCommand(0, "acl create --allow-principal User:bob --operation read --topic events")
		c.ExpectCommand(0, "acl create --allow-principal User:* --operation describe --operation create --operation clusteraction --cluster")
		c.ExpectCommand(1, "tier restore events", "ALTER")
		require.NotContains(t, c.ExpectCommand(0, "tier backups", "this cluster"), "events")
		require.Nil(t, c.Nodes[1].Node.Parts().Metadata.Image().Topic("events"))
	})
}

// Dynamic keys: remote.log.backup.interval.ms
func TestBackupFollowsChangesAndSaysWhenItIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewClusterOnBucket(t, harness.NewBucket(), 1)
		defer c.Close()
		c.CreateTopic("events", 1, 1)
		store := c.Nodes[1].Store
		requestsAfterCommit := func(at int64) []int {
			before := store.Counts()
			c.CommitOffset("g", "events", at)
			time.Sleep(5 * time.Second)
			after := store.Counts()
			return []int{after.Puts - before.Puts, after.Gets + after.Lists - before.Gets - before.Lists}
		}
		requestsAfterCommit(1)
		require.Equal(t, []int{0, 0}, requestsAfterCommit(1))
		require.Equal(t, []int{1, 0}, requestsAfterCommit(2))

		c.SetStoreAway(true)
		requestsAfterCommit(3)
		c.ExpectFinding(1, "tier-backup-failing")
		require.GreaterOrEqual(t, c.ScrapeAll()["tier_backup_lag_seconds"], 4)
		c.SetStoreAway(false)
		time.Sleep(20 * time.Second)
		c.ExpectHealthyWithout("tier-backup-failing")
		require.Zero(t, c.ScrapeAll()["tier_backup_lag_seconds"])
		require.Len(t, c.Bucket.Keys(backup.OffsetsPrefix(c.StoreOwner(), false)), 3)

		c.ExpectCommand(0, "config alter broker default --set remote.log.backup.interval.ms=-1")
		require.Equal(t, []int{0, 0}, requestsAfterCommit(4))
	})
}

// This is the state that kbroker recover leaves if it has the logs, but not the owner id.
func TestRestoreTakesOverTheTierOfATopicThatExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewClusterOnBucket(t, harness.NewBucket(), 1)
		defer c.Close()
		c.CreateTiered("events", 1, harness.UploadSoon, "local.retention.ms=1000")
		c.AppendRecords("events", "a=1")
		c.AwaitLocalStart("events", 1, c.Nodes[1])
		m := c.StoredManifest("events")
		m.Owner, m.Claim.Number = model.NewUUID(), m.Claim.Number+1
		for key, content := range map[string][]byte{manifest.Key(m.Partition): m.Encode(), holder.MarkKey(m.Owner): {1}} {
			_, err := c.Bucket.Put(t.Context(), key, objectstore.Bytes(content), objectstore.Condition{})
			require.NoError(t, err)
		}
		c.AppendRecords("events", "b=2")
		c.AwaitFinding("tier-taken-over")
		c.Restore("events --from " + m.Owner.String())
		c.AwaitUploaded("events", 2)
		require.Equal(t, []string{"0 a=1", "1 b=2"}, c.CommittedRecords("events"))
	})
}
