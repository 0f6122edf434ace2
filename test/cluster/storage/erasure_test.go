package storage

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/compaction"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// erasureOf asks for the erasure time of "t", or about the records below an offset.
func erasureOf(c *harness.Cluster, below ...int64) compaction.Erasure {
	c.Helper()
	cl := c.Client()
	defer cl.Close()
	if len(below) > 0 {
		e, err := compaction.Erased(c.Context(), admin.New(cl), "t", map[int32]int64{0: below[0]})
		require.NoError(c, err)
		return e
	}
	all, err := compaction.Erasures(c.Context(), admin.New(cl), "t")
	require.NoError(c, err)
	require.Len(c, all, 1)
	return all[0]
}

// awaitErasure searches for the marked value as soon as the brokers say that it is gone. It returns what was in the way.
func awaitErasure(c *harness.Cluster, within time.Duration, below ...int64) (obstacles string) {
	c.Helper()
	for began := time.Now(); ; time.Sleep(within / 30) {
		e := erasureOf(c, below...)
		if e.Done || e.Time.After(began) {
			require.Empty(c, c.PlacesOfMarked())
			return obstacles
		}
		require.Less(c, time.Since(began), within, "%v", e.Obstacles)
		obstacles += fmt.Sprintln(e.Obstacles)
	}
}

func requireInTheWay(c *harness.Cluster, what string) {
	c.Helper()
	e := erasureOf(c, 2)
	require.False(c, e.Done)
	require.Contains(c, fmt.Sprint(e.Obstacles), what)
}

// withMarkedValue runs a test on the topic "t", which has the marked value on the brokers 2 and 3.
func withMarkedValue(t *testing.T, test func(c *harness.Cluster), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, []string{harness.Combined, harness.BrokerOnly, harness.BrokerOnly}, slices.Concat(harness.RareHeartbeats, settings)...)
		defer c.Close()
		c.CreateCompacted(2, 3)
		c.SetTopicConfigs("t", "max.compaction.lag.ms=10000")
		c.PutAndWait(time.Second, "alice="+harness.MarkedValue)
		inJournal := func(place string) bool { return strings.HasSuffix(place, ".wal") }
		require.Len(c, slices.DeleteFunc(c.PlacesOfMarked(), inJournal), 2)
		test(c)
	})
}

func TestErasureTimeWaitsForDroppedFilesAndOutlastsRestarts(t *testing.T) {
	long.Test(t)
	withMarkedValue(t, func(c *harness.Cluster) {
		c.PutAndWait(0, "alice")
		obstacles := awaitErasure(c, 3*time.Minute)
		require.Contains(c, obstacles, "kbroker compaction run t")
		require.Contains(c, obstacles, ".log.deleted awaits its removal")
		c.ExpectCommand(0, "compaction describe t", "ERASURE TIME", "12m10s nothing")

		c.SetTopicConfigs("t", "max.compaction.lag.ms=86400000", "segment.ms=86400000")
		c.PutAndWait(2*time.Minute, "bob="+harness.MarkedValue, "bob")
		proven := erasureOf(c).Time
		require.NotZero(c, proven)
		require.Equal(c, int(proven.Unix()), c.ScrapeAll()["compaction_erasure_timestamp_seconds t"])
		for _, id := range []int32{3, 2, 1} {
			require.NoError(c, c.Nodes[id].Stop())
			require.NoError(c, c.Nodes[id].Start())
			c.AwaitInSync()
			time.Sleep(30 * time.Second) // until every broker has heard of it
		}
		require.Equal(c, proven, erasureOf(c).Time)

		c.SetTopicConfigs("t", "max.compaction.lag.ms=10000", "file.delete.delay.ms=86400000")
		awaitErasure(c, time.Minute, 4)
	})
}

// Dynamic keys: erasure.wiped.brokers
func TestErasureNamesAbsentBrokersAndKeptCopies(t *testing.T) {
	withMarkedValue(t, func(c *harness.Cluster) {
		away := c.Nodes[3]
		require.NoError(c, away.Stop())
		beginReassignment(c, 2)
		c.PutAndWait(10*time.Minute, "alice")
		requireInTheWay(c, "broker 3: it cannot be searched")
		require.Zero(c, c.ScrapeAll()["compaction_erasure_overdue_seconds t"])
		time.Sleep(5 * time.Minute)
		require.Positive(c, c.ScrapeAll()["compaction_erasure_overdue_seconds t"])
		c.RequireFinding("erasure-overdue", "values of t ")

		unregister(c, away)
		time.Sleep(time.Second)
		requireInTheWay(c, "erasure.wiped.brokers")
		c.ExpectCommand(0, "config alter broker default --set erasure.wiped.brokers=3")
		require.True(c, erasureOf(c, 2).Done)

		require.NoError(c, away.Start()) // its disk was not wiped after all
		time.Sleep(time.Second)
		stray := path.Dir(strings.TrimPrefix(c.PlacesOfMarked()[0], "3:"))
		requireInTheWay(c, stray)
		require.Zero(c, erasureOf(c).Time)
		require.NoError(c, away.Disk.RemoveAll(stray))
		for _, name := range []string{"kbroker-removed-t-0-00000000000000000000-0123abcd.json", "kbroker-truncated-next",
			"00000000000000000000.t-0.0123456789abcdef.truncated.log"} {
			require.NoError(c, vfs.WriteFile(away.Disk, "/data/"+name, []byte(harness.MarkedValue)))
			requireInTheWay(c, name)
			require.NoError(c, away.Disk.Remove("/data/"+name))
		}
		require.NoError(c, vfs.WriteFile(away.Disk, "/data/kbroker-removed-t-1-0-00000000000000000000-0123abcd.json", []byte("of the topic t-1")))
		require.Empty(c, awaitErasure(c, time.Second))
		time.Sleep(2 * time.Minute)
		require.Zero(c, c.ScrapeAll()["compaction_erasure_overdue_seconds t"])
	})
}

func TestErasureWaitsForTheDirectoriesThatMovesLeave(t *testing.T) {
	withMarkedValue(t, func(c *harness.Cluster) {
		beginReassignment(c, 2, 1)
		c.MoveTo(c.Nodes[2], "/more")
		c.PutAndWait(0, "alice")
		require.Contains(c, awaitErasure(c, 3*time.Minute, 2), "-delete awaits its removal")
	}, "log.dirs=/data,/more")
}

func TestErasureCoversReplacedObjectsOrphansAndCaches(t *testing.T) {
	harness.WithCompactedTier(t, 2, "local.retention.ms=1 file.delete.delay.ms=0", func(c *harness.Cluster) {
		c.ExpectCommand(0, "config alter broker default --set remote.log.delete.grace.ms=900000")
		c.PutAndWait(time.Minute, "alice="+harness.MarkedValue)
		c.AwaitLocalStart("t", 1, c.Nodes[2], c.Nodes[3])
		c.RequireEverywhere("0 alice=" + harness.MarkedValue)
		require.Equal(c, 2, strings.Count(fmt.Sprint(c.PlacesOfMarked()), "remote-log-index-cache"))
		c.PutAndWait(2*time.Minute, "alice")
		require.NotContains(c, fmt.Sprint(c.PlacesOfMarked()), "remote-log-index-cache")
		require.False(c, erasureOf(c).Done)
		c.PutAndWait(0, "carol=1") // newer records must not hide what is in the way
		require.Contains(c, erasureOf(c).Obstacles[0].Remedy, "remote.log.delete.grace.ms")
		c.SetStoreAway(true)
		requireInTheWay(c, "tier")
		c.SetStoreAway(false)
		awaitErasure(c, time.Minute, 2)

		c.Leader("t", 0).Store.SetHook(memstore.Times(1, objectstore.OpPut, "", memstore.Fault{LoseResponse: true}))
		c.PutAndWait(0, "bob="+harness.MarkedValue, "bob")
		awaitErasure(c, time.Minute, 5)
	})
}

func TestErasureCoversRecordsBelowTheLogStartInTheTier(t *testing.T) {
	harness.WithCompactedTier(t, 1, "cleanup.policy=compact,delete local.retention.ms=1", func(c *harness.Cluster) {
		c.PutAndWait(time.Minute, "alice="+harness.MarkedValue, "bob=1")
		moveLogStartTo(c, 1)
		c.PutAndWait(0, "alice")
		awaitErasure(c, time.Minute, 3)
	})
}

func TestErasureCoversRecordsBelowTheLogStartOnDisks(t *testing.T) {
	withMarkedValue(t, func(c *harness.Cluster) {
		c.SetTopicConfigs("t", "cleanup.policy=compact,delete")
		c.PutAndWait(0, "alice", "bob=1")
		moveLogStartTo(c, 2)
		awaitErasure(c, time.Minute, 2)
	})
}

// deleteInsideABatch leaves the marked value below the log start of a log that is compacted up to its end.
func deleteInsideABatch(c *harness.Cluster, configs ...string) {
	cl := c.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
	defer cl.Close()
	stays := harness.RecordOf("carol=1")
	require.NoError(c, cl.ProduceSync(c.Context(), harness.RecordOf("bob="+harness.MarkedValue), stays).FirstErr())
	time.Sleep(3 * time.Minute)
	c.SetTopicConfigs("t", append(configs, "cleanup.policy=compact,delete")...)
	time.Sleep(time.Second)
	moveLogStartTo(c, stays.Offset)
}

func TestErasureTimeWaitsForDeleteRecords(t *testing.T) {
	long.Test(t)
	test := func(c *harness.Cluster) {
		deleteInsideABatch(c, "max.compaction.lag.ms=86400000")
		deleted := time.Now()
		time.Sleep(time.Minute)
		e := erasureOf(c)
		require.False(c, e.Time.After(deleted))
		require.Contains(c, fmt.Sprint(e.Obstacles), "below the log start")
		c.ExpectCommand(0, "compaction run t --wait")
		awaitErasure(c, 3*time.Minute)
		c.ExpectCommand(0, "key get t carol")

		c.SetTopicConfigs("t", "max.compaction.lag.ms=10000")
		deleteInsideABatch(c)
		awaitErasure(c, 3*time.Minute)
		c.ExpectCommand(0, "key get t carol")

		c.PutAndWait(0, "dave="+harness.MarkedValue)
		moveLogStartTo(c, -1)
		c.ExpectCommand(0, "compaction run t --wait")
		awaitErasure(c, 10*time.Minute)
	}
	t.Run("disks", func(t *testing.T) { withMarkedValue(t, test) })
	t.Run("tier", func(t *testing.T) { harness.WithCompactedTier(t, 2, "", test) })
}

func TestErasureNamesAnOpenTransaction(t *testing.T) {
	long.Test(t)
	withMarkedValue(t, func(c *harness.Cluster) {
		cl := c.Client(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("open"))
		defer cl.Close()
		require.NoError(c, cl.BeginTransaction())
		require.NoError(c, cl.ProduceSync(c.Context(), harness.RecordOf("alice")).FirstErr())
		time.Sleep(15 * time.Second)
		requireInTheWay(c, "open transaction at offset 1")
		require.NotContains(c, fmt.Sprint(erasureOf(c, 2).Obstacles), "compaction run")
	})
}

func TestForcedCompactionGetsItsTurnOnABusyCleaner(t *testing.T) {
	long.Test(t)
	withMarkedValue(t, func(c *harness.Cluster) {
		c.SetTopicConfigs("t", "max.compaction.lag.ms=86400000")
		c.ExpectCommand(0, "topic create busy -p 4 -r 3 -c cleanup.policy=compact -c max.compaction.lag.ms=100")
		cl := c.Client(kgo.DefaultProduceTopic("busy"), kgo.DisableIdempotentWrite())
		defer cl.Close()
		run := &compaction.Run{Topic: "t", UpTo: map[int32]int64{0: 1}}
		for second := 0; !run.Done; second++ {
			require.Less(c, second, 90, "%v", run.Obstacles)
			for key := range 20 {
				cl.Produce(c.Context(), harness.RecordOf(fmt.Sprint(key, "=1")), nil)
			}
			if time.Sleep(time.Second); second >= 10 {
				require.NoError(c, compaction.Compact(c.Context(), admin.New(cl), run))
			}
		}
	}, "log.cleaner.io.max.bytes.per.second=500", "log.cleaner.backoff.ms=100", "log.cleaner.threads=1")
}

func moveLogStartTo(c *harness.Cluster, offset int64) {
	c.Admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
		require.NoError(c, err)
		require.NoError(c, resp.Error())
	})
}
