package storage

import (
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

const (
	markedRecord = "bob=" + harness.MarkedValue
	// aroundMarked is what remains of putMarkedBetweenOthers.
	aroundMarked = "0 alice=1, 2 carol=1"
)

// putMarkedBetweenOthers writes one batch, which has the marked value at offset 1.
func putMarkedBetweenOthers(c *harness.Cluster) {
	cl := c.Client(kgo.DefaultProduceTopic("t"), kgo.ManualFlushing())
	defer cl.Close()
	var results kgo.FirstErrPromise
	for _, text := range []string{"alice=1", markedRecord, "carol=1"} {
		cl.Produce(c.Context(), harness.RecordOf(text), results.Promise())
	}
	require.NoError(c, cl.Flush(c.Context()))
	require.NoError(c, results.Err())
	require.NotEmpty(c, c.PlacesOfMarked())
}

func snapshotOfStopped(n *harness.Node) *memfs.FS {
	require.NoError(n.Cluster, n.Stop())
	snapshot := n.Disk.CrashClone(1, 0)
	require.NoError(n.Cluster, n.Start())
	n.Cluster.AwaitInSync()
	return snapshot
}

// electStoppedFollower stops broker 2, and lets broker 3 lead with whatever it has.
func electStoppedFollower(c *harness.Cluster) {
	require.NoError(c, c.Nodes[2].Stop())
	require.NoError(c, c.Nodes[3].Start())
	c.ExpectCommand(0, "leader elect t --unclean")
	require.EqualValues(c, 3, c.Leader("t", 0).ID)
}

func TestRecordReceiptCoversReplicasThatWereAwayNewOrReverted(t *testing.T) {
	withErasableTopic(t, func(c *harness.Cluster) {
		putMarkedBetweenOthers(c)
		n, epoch := c.Nodes[3], erasableTopic(c).Partitions[0].LeaderEpoch
		require.NoError(c, n.Stop())
		snapshot := n.Disk.CrashClone(1, 0)
		q := listWithEpoch(c, epoch, 1)
		beginReassignment(c, 2, 3, 1)
		time.Sleep(time.Minute)
		require.Contains(c, recordObstacles(c, q), "broker 3: it cannot be searched")
		require.Contains(c, recordObstacles(c, copies.RecordQuery{}), "broker 3", "a second run, which finds nothing")
		require.NoError(c, n.Start())
		awaitRecordReceipt(c, time.Minute, q)

		require.NoError(c, n.Stop())
		n.Disk = snapshot
		require.NotEmpty(c, c.PlacesOfMarked())
		require.NoError(c, n.Start())
		c.Await("an erasure that nobody asks for", func() bool { return len(c.PlacesOfMarked()) == 0 })
		q.Reread = "verification"
		awaitRecordReceipt(c, time.Minute, q)
		for _, n := range c.Nodes {
			require.Equal(c, aroundMarked, c.ServedBy(n), "broker %d", n.ID)
		}
	})
}

func TestRecordReceiptIsRefusedForAnotherHistory(t *testing.T) {
	long.Test(t)
	withErasableTopic(t, func(c *harness.Cluster) {
		c.PutAndWait(0, "alice=1")
		require.NoError(c, c.Nodes[3].Stop())
		c.PutAndWait(0, markedRecord)
		q := listAsErased(c, 1)
		electStoppedFollower(c)
		c.PutAndWait(0, "carol=1")
		require.NoError(c, c.Nodes[2].Start())
		c.AwaitInSync()
		time.Sleep(time.Minute)
		require.Contains(c, recordObstacles(c, q), "no longer the one that was searched")
		for _, n := range c.ReplicasOf("t") {
			require.Equal(c, "0 alice=1, 1 carol=1", c.ServedBy(n), "broker %d", n.ID)
		}
		for _, kept := range c.Nodes[2].PathsIn("/data", ".truncated.log") {
			require.Contains(c, recordObstacles(c, copies.RecordQuery{}), kept)
			require.NoError(c, c.Nodes[2].Disk.Remove(kept))
		}
		awaitRecordReceipt(c, time.Minute, copies.RecordQuery{})
	})
}

func TestRecordReceiptLeavesTransactionsAsTheyWere(t *testing.T) {
	long.Test(t)
	withErasableTopic(t, func(c *harness.Cluster) {
		x := c.Txn("t")
		defer x.Client.Close()
		for _, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			x.Write(markedRecord)
			require.NoError(c, x.Client.ProduceSync(c.Context(), harness.RecordOf("alice=1")).FirstErr())
			x.End(outcome)
		}
		x.Write("open=1")
		awaitRecordReceipt(c, time.Minute, listAsErased(c, 0, 3))
		c.Reorder(1, 2, 3)
		x.End(kgo.TryCommit)
		time.Sleep(20 * time.Second)
		for _, n := range c.Nodes {
			require.Equal(c, "1 alice=1, 2 COMMIT, 5 ABORT, 6 open=1, 7 COMMIT", c.ServedBy(n), "broker %d", n.ID)
		}
	})
}

func TestRetryOfAnErasedBatchDoesNotBringItBack(t *testing.T) {
	long.Test(t)
	withErasableTopic(t, func(c *harness.Cluster) {
		cl := c.Client()
		defer cl.Close()
		id, epoch, err := cl.ProducerID(c.Context())
		require.NoError(c, err)
		b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: id, ProducerEpoch: epoch})
		b.Add(time.Now().UnixMilli(), nil, []byte(harness.MarkedValue))
		batch, err := b.Finish()
		require.NoError(c, err)
		send := func() {
			req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
				Topic: "t", TopicID: erasableTopic(c).ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
			}}}
			resp, err := req.RequestWith(c.Context(), cl.Broker(int(c.Leader("t", 0).ID)))
			require.NoError(c, err)
			require.Zero(c, resp.Topics[0].Partitions[0].ErrorCode)
			require.Zero(c, resp.Topics[0].Partitions[0].BaseOffset)
		}
		send()
		awaitRecordReceipt(c, time.Minute, listAsErased(c, 0))
		send()
		c.Reorder(1, 2, 3) // The new leader has only ever seen the empty batch.
		send()
		require.Empty(c, c.PlacesOfMarked())
	})
}

func TestRecordReceiptWaitsForTheJournal(t *testing.T) {
	long.Test(t)
	withErasableTopic(t, func(c *harness.Cluster) {
		c.SetTopicConfigs("t", "flush.messages=1")
		c.PutAndWait(time.Second, "alice=1")
		c.PutAndWait(0, markedRecord, "carol=1")
		require.Contains(c, fmt.Sprint(c.PlacesOfMarked()), "journal")
		awaitRecordReceipt(c, 20*time.Second, listAsErased(c, 1))
		for _, n := range c.ReplicasOf("t") {
			n.Kill(1, 0)
			require.Empty(c, c.PlacesOfMarked(), "after a power loss")
			require.NoError(c, n.Start())
			c.AwaitInSync()
		}
		require.Equal(c, aroundMarked, c.ServedBy(c.Leader("t", 0)))
	})
}

// putMarkedIntoCaches leaves the marked value only in the bucket, and in the caches of both brokers.
func putMarkedIntoCaches(c *harness.Cluster) {
	time.Sleep(2 * time.Minute) // the wait that follows a start
	putMarkedBetweenOthers(c)
	c.AwaitLocalStart("t", 3, c.Nodes[2], c.Nodes[3])
	c.RequireEverywhere("0 alice=1, 1 " + markedRecord + ", 2 carol=1")
	require.Equal(c, 2, strings.Count(fmt.Sprint(c.PlacesOfMarked()), "remote-log-index-cache"))
}

func TestRecordReceiptCoversTheTierAndItsCaches(t *testing.T) {
	withErasableTier(t, "local.retention.ms=1 segment.ms=10000", func(c *harness.Cluster) {
		putMarkedIntoCaches(c)
		c.SetStoreAway(true)
		q := listAsErased(c, 1)
		time.Sleep(5 * time.Second)
		require.Contains(c, recordObstacles(c, q), "tier")
		c.SetStoreAway(false)
		require.Contains(c, awaitRecordReceipt(c, 3*time.Minute, q), "awaits its deletion")
		c.RequireEverywhere(aroundMarked)
		q.Reread = "verification"
		awaitRecordReceipt(c, 10*time.Second, q)
	}, "remote.log.delete.grace.ms=900000")
}

func TestRecordReceiptWaitsForARunningUpload(t *testing.T) {
	long.Test(t)
	withErasableTier(t, "", func(c *harness.Cluster) {
		time.Sleep(2 * time.Minute)
		var uploading atomic.Bool
		c.Leader("t", 0).Store.SetHook(func(r memstore.Request) memstore.Fault {
			if _, isObject := manifest.ParseID(path.Base(r.Key)); isObject && r.Op == objectstore.OpPut && !uploading.Swap(true) {
				return memstore.Fault{Delay: 25 * time.Second}
			}
			return memstore.Fault{}
		})
		putMarkedBetweenOthers(c)
		c.Await("an upload", uploading.Load)
		began := time.Now()
		awaitRecordReceipt(c, 3*time.Minute, listAsErased(c, 1))
		require.Greater(c, time.Since(began), 20*time.Second)
		c.AwaitUploaded("t", 3)
		require.Empty(c, c.PlacesOfMarked())
		c.RequireEverywhere(aroundMarked)
	})
}

func TestRecordReceiptCoversWhatLiesBelowTheLogStart(t *testing.T) {
	long.Test(t)
	test := func(put func(*harness.Cluster)) func(*harness.Cluster) {
		return func(c *harness.Cluster) {
			put(c)
			moveLogStartTo(c, 2)
			require.NotEmpty(c, c.PlacesOfMarked())
			searched := copies.Searched{Start: 2, End: 3, Epoch: erasableTopic(c).Partitions[0].LeaderEpoch}
			awaitRecordReceipt(c, time.Minute, copies.RecordQuery{Searched: map[int32]copies.Searched{0: searched}})
			require.Equal(c, []string{"2 carol=1"}, c.ServesFrom(c.Leader("t", 0), "t", kgo.ReadCommitted(), 2).Records)
		}
	}
	t.Run("disks", func(t *testing.T) { withErasableTopic(t, test(putMarkedBetweenOthers)) })
	t.Run("tier", func(t *testing.T) {
		withErasableTier(t, "local.retention.ms=1 segment.ms=10000", test(putMarkedIntoCaches))
	})
}

// Uploads, merges and retention go on all the time, and the leftovers of each stay for longer than the pause between two of them.
func TestBusyTopicGetsARecordReceipt(t *testing.T) {
	long.Test(t)
	for name, retention := range map[string]string{
		"no retention": "", "the record would stay": "retention.ms=120000", "retention overtakes": "retention.ms=8000",
	} {
		t.Run(name, func(t *testing.T) {
			configs := "remote.upload.interval.ms=2000 segment.ms=2000 local.retention.ms=4000 flush.messages=1 " + retention
			withErasableTier(t, configs, func(c *harness.Cluster) {
				load := c.ProduceEvery("t", 500*time.Millisecond)
				defer func() {
					load.Stop()
					time.Sleep(time.Second)
				}()
				time.Sleep(150 * time.Second)
				c.PutAndWait(5*time.Second, markedRecord)
				require.Equal(c, retention != "", c.StoredManifest("t").LogStart > 0)
				began := time.Now()
				c.ExpectCommand(0, "record erase t --contains "+harness.MarkedValue+" --yes --wait --timeout 1m")
				require.Empty(c, c.PlacesOfMarked())
				c.Logf("the receipt took %s", time.Since(began))
			}, "log.retention.check.interval.ms=1000")
		})
	}
}

func TestDroppedEntriesStillCoverARevertedDisk(t *testing.T) {
	long.Test(t)
	withErasableTopic(t, func(c *harness.Cluster) {
		putMarkedBetweenOthers(c)
		n, epoch := c.Nodes[3], erasableTopic(c).Partitions[0].LeaderEpoch
		snapshot := snapshotOfStopped(n)
		awaitRecordReceipt(c, time.Minute, listWithEpoch(c, epoch, 1))
		time.Sleep(11 * time.Minute)
		require.EqualValues(c, 1, erasableTopic(c).Erased(0).Count(), "the log still has the offset")
		c.PutAndWait(0, "dave=1")
		moveLogStartTo(c, 3)
		time.Sleep(21 * time.Minute)
		require.Zero(c, erasableTopic(c).Erased(0).Count())

		require.NoError(c, n.Stop())
		n.Disk = snapshot
		c.PutAndWait(0, "erin=1")
		electStoppedFollower(c)
		c.PutAndWait(0, "frank=1")
		require.Equal(c, "2 carol=1, 3 frank=1", c.ServedBy(n), "the log start has gone back to 0")
		c.Await("the erasure", func() bool { return len(c.PlacesOfMarked()) == 0 })
	})
}

func TestOnlyAProvenRecordReceiptIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := harness.NewWorld(t, "audit.log.level=changes", harness.Unsynced) // No journal is in the way.
		w.Start()
		defer w.Stop()
		w.Create("t", 1, nil)
		w.Produce("t", "value")
		cl := w.Client()
		defer cl.Close()
		for _, epoch := range []int32{5, 0} {
			q := copies.RecordQuery{Searched: map[int32]copies.Searched{0: {End: 1, Epoch: epoch}}, Receipt: &copies.RecordReceipt{ID: "r"}}
			state, err := compaction.ConfirmRecordErasure(t.Context(), admin.New(cl), "t", q)
			require.NoError(t, err)
			require.Equal(t, epoch == 0, state.Done, "%v", state.Obstacles)
			require.Equal(t, state.Done, w.AuditLines()["User:ANONYMOUS ConfirmEraseRecords(t) success"])
		}
	})
}
