package cluster

import (
	"bytes"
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
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

// markedValue does not compress, so a search of bytes finds it.
const markedValue = "Zq7xW3vK9pLm"

// placesOfMarked searches every byte of the log directories and the store.
func (c *cluster) placesOfMarked() (places []string) {
	var walk func(n *clusterNode, dir string)
	walk = func(n *clusterNode, dir string) {
		entries, _ := n.disk.ReadDir(dir)
		for _, e := range entries {
			if name := path.Join(dir, e.Name()); e.IsDir() {
				walk(n, name)
			} else if e.Name() != ".ballast" {
				if content, _ := vfs.ReadFile(n.disk, name); bytes.Contains(content, []byte(markedValue)) {
					places = append(places, fmt.Sprint(n.id, ":", name))
				}
			}
		}
	}
	for _, n := range c.nodes {
		walk(n, "/")
	}
	if c.bucket != nil {
		places = append(places, slices.DeleteFunc(c.bucket.Keys(""), func(key string) bool {
			return !bytes.Contains(c.bucket.Content(key), []byte(markedValue))
		})...)
	}
	return places
}

// erasureOf asks for the erasure time of "t", or about the records below an offset.
func (c *cluster) erasureOf(below ...int64) admin.Erasure {
	c.Helper()
	cl := c.client()
	defer cl.Close()
	if len(below) > 0 {
		e, err := admin.New(cl).Erased(c.Context(), "t", map[int32]int64{0: below[0]})
		require.NoError(c, err)
		return e
	}
	all, err := admin.New(cl).Erasures(c.Context(), "t")
	require.NoError(c, err)
	require.Len(c, all, 1)
	return all[0]
}

// awaitErasure searches for the marked value as soon as the brokers say that it is gone. It returns what was in the way.
func (c *cluster) awaitErasure(within time.Duration, below ...int64) (obstacles string) {
	c.Helper()
	for began := time.Now(); ; time.Sleep(within / 30) {
		e := c.erasureOf(below...)
		if e.Done || e.Time.After(began) {
			require.Empty(c, c.placesOfMarked())
			return obstacles
		}
		require.Less(c, time.Since(began), within, "%v", e.Obstacles)
		obstacles += fmt.Sprintln(e.Obstacles)
	}
}

func (c *cluster) requireInTheWay(what string) {
	c.Helper()
	e := c.erasureOf(2)
	require.False(c, e.Done)
	require.Contains(c, fmt.Sprint(e.Obstacles), what)
}

// withMarkedValue runs a test on the topic "t", which has the marked value on the brokers 2 and 3.
func withMarkedValue(t *testing.T, test func(c *cluster), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []string{combined, brokerOnly, brokerOnly}, slices.Concat(rare, settings)...)
		defer c.close()
		c.createCompacted(2, 3)
		c.setTopicConfigs("t", "max.compaction.lag.ms=10000")
		c.putAndWait(time.Second, "alice="+markedValue)
		require.Len(c, c.placesOfMarked(), 2)
		test(c)
	})
}

func TestErasureTimeWaitsForDroppedFilesAndOutlastsRestarts(t *testing.T) {
	withMarkedValue(t, func(c *cluster) {
		c.putAndWait(0, "alice")
		obstacles := c.awaitErasure(3 * time.Minute)
		require.Contains(c, obstacles, "kbroker compaction run t")
		require.Contains(c, obstacles, ".log.deleted awaits its removal")
		c.expectCommand(0, "compaction describe t", "ERASURE TIME", "12m10s nothing")

		c.setTopicConfigs("t", "max.compaction.lag.ms=86400000", "segment.ms=86400000")
		c.putAndWait(2*time.Minute, "bob="+markedValue, "bob")
		proven := c.erasureOf().Time
		require.NotZero(c, proven)
		require.Equal(c, int(proven.Unix()), c.scrapeAll()["compaction_erasure_timestamp_seconds t"])
		for _, id := range []int32{3, 2, 1} {
			require.NoError(c, c.nodes[id].stop())
			require.NoError(c, c.nodes[id].start())
			c.awaitInSync()
			time.Sleep(30 * time.Second) // until every broker has heard of it
		}
		require.Equal(c, proven, c.erasureOf().Time)

		c.setTopicConfigs("t", "max.compaction.lag.ms=10000", "file.delete.delay.ms=86400000")
		c.awaitErasure(time.Minute, 4)
	})
}

// Dynamic keys: erasure.wiped.brokers
func TestErasureNamesAbsentBrokersAndKeptCopies(t *testing.T) {
	withMarkedValue(t, func(c *cluster) {
		away := c.nodes[3]
		require.NoError(c, away.stop())
		c.beginReassignment(2)
		c.putAndWait(10*time.Minute, "alice")
		c.requireInTheWay("broker 3: it cannot be searched")
		require.Zero(c, c.scrapeAll()["compaction_erasure_overdue_seconds t"])
		time.Sleep(5 * time.Minute)
		require.Positive(c, c.scrapeAll()["compaction_erasure_overdue_seconds t"])
		_, health := c.commandLine("health")
		require.Contains(c, health, "deleted values of t may have outlived their deadline")

		c.unregister(away)
		time.Sleep(time.Second)
		c.requireInTheWay("erasure.wiped.brokers")
		c.expectCommand(0, "config alter broker default --set erasure.wiped.brokers=3")
		require.True(c, c.erasureOf(2).Done)

		require.NoError(c, away.start()) // its disk was not wiped after all
		time.Sleep(time.Second)
		stray := path.Dir(strings.TrimPrefix(c.placesOfMarked()[0], "3:"))
		c.requireInTheWay(stray)
		require.Zero(c, c.erasureOf().Time)
		require.NoError(c, away.disk.RemoveAll(stray))
		for _, name := range []string{"kbroker-removed-t-0-00000000000000000000-0123abcd.json", "kbroker-truncated-next",
			"00000000000000000000.t-0.0123456789abcdef.truncated.log"} {
			require.NoError(c, vfs.WriteFile(away.disk, "/data/"+name, []byte(markedValue)))
			c.requireInTheWay(name)
			require.NoError(c, away.disk.Remove("/data/"+name))
		}
		require.NoError(c, vfs.WriteFile(away.disk, "/data/kbroker-removed-t-1-0-00000000000000000000-0123abcd.json", []byte("of the topic t-1")))
		require.Empty(c, c.awaitErasure(time.Second))
		time.Sleep(2 * time.Minute)
		require.Zero(c, c.scrapeAll()["compaction_erasure_overdue_seconds t"])
	})
}

func TestErasureWaitsForTheDirectoriesThatMovesLeave(t *testing.T) {
	withMarkedValue(t, func(c *cluster) {
		c.beginReassignment(2, 1)
		c.moveTo(c.nodes[2], "/more")
		c.putAndWait(0, "alice")
		require.Contains(c, c.awaitErasure(3*time.Minute, 2), "-delete awaits its removal")
	}, "log.dirs=/data,/more")
}

func TestErasureCoversReplacedObjectsOrphansAndCaches(t *testing.T) {
	withCompactedTier(t, 2, "local.retention.ms=1 file.delete.delay.ms=0", func(c *cluster) {
		c.expectCommand(0, "config alter broker default --set remote.log.delete.grace.ms=900000")
		c.putAndWait(time.Minute, "alice="+markedValue)
		c.awaitLocalStart("t", 1, c.nodes[2], c.nodes[3])
		c.requireEverywhere("0 alice=" + markedValue)
		require.Equal(c, 2, strings.Count(fmt.Sprint(c.placesOfMarked()), "remote-log-index-cache"))
		c.putAndWait(2*time.Minute, "alice")
		require.NotContains(c, fmt.Sprint(c.placesOfMarked()), "remote-log-index-cache")
		require.False(c, c.erasureOf().Done)
		c.putAndWait(0, "carol=1") // newer records must not hide what is in the way
		require.Contains(c, c.erasureOf().Obstacles[0].Remedy, "remote.log.delete.grace.ms")
		c.setStoreAway(true)
		c.requireInTheWay("tier")
		c.setStoreAway(false)
		c.awaitErasure(time.Minute, 2)

		c.leader("t", 0).store.SetHook(memstore.Times(1, objectstore.OpPut, "", memstore.Fault{LoseResponse: true}))
		c.putAndWait(0, "bob="+markedValue, "bob")
		c.awaitErasure(time.Minute, 5)
	})
}

func TestErasureCoversRecordsBelowTheLogStartInTheTier(t *testing.T) {
	withCompactedTier(t, 1, "cleanup.policy=compact,delete local.retention.ms=1", func(c *cluster) {
		c.putAndWait(time.Minute, "alice="+markedValue, "bob=1")
		c.moveLogStartTo(1)
		c.putAndWait(0, "alice")
		c.awaitErasure(time.Minute, 3)
	})
}

func TestErasureCoversRecordsBelowTheLogStartOnDisks(t *testing.T) {
	withMarkedValue(t, func(c *cluster) {
		c.setTopicConfigs("t", "cleanup.policy=compact,delete")
		c.putAndWait(0, "alice", "bob=1")
		c.moveLogStartTo(2)
		c.awaitErasure(time.Minute, 2)
	})
}

// deleteInsideABatch leaves the marked value below the log start of a log that is compacted up to its end.
func (c *cluster) deleteInsideABatch(configs ...string) {
	cl := c.client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(time.Second))
	defer cl.Close()
	stays := recordOf("carol=1")
	require.NoError(c, cl.ProduceSync(c.Context(), recordOf("bob="+markedValue), stays).FirstErr())
	time.Sleep(3 * time.Minute)
	c.setTopicConfigs("t", append(configs, "cleanup.policy=compact,delete")...)
	time.Sleep(time.Second)
	c.moveLogStartTo(stays.Offset)
}

func TestErasureTimeWaitsForDeleteRecords(t *testing.T) {
	test := func(c *cluster) {
		c.deleteInsideABatch("max.compaction.lag.ms=86400000")
		deleted := time.Now()
		time.Sleep(time.Minute)
		e := c.erasureOf()
		require.False(c, e.Time.After(deleted))
		require.Contains(c, fmt.Sprint(e.Obstacles), "below the log start")
		c.expectCommand(0, "compaction run t --wait")
		c.awaitErasure(3 * time.Minute)
		c.expectCommand(0, "key get t carol")

		c.setTopicConfigs("t", "max.compaction.lag.ms=10000")
		c.deleteInsideABatch()
		c.awaitErasure(3 * time.Minute)
		c.expectCommand(0, "key get t carol")

		c.putAndWait(0, "dave="+markedValue)
		c.moveLogStartTo(-1)
		c.expectCommand(0, "compaction run t --wait")
		c.awaitErasure(10 * time.Minute)
	}
	t.Run("disks", func(t *testing.T) { withMarkedValue(t, test) })
	t.Run("tier", func(t *testing.T) { withCompactedTier(t, 2, "", test) })
}

func TestErasureNamesAnOpenTransaction(t *testing.T) {
	withMarkedValue(t, func(c *cluster) {
		cl := c.client(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("open"))
		defer cl.Close()
		require.NoError(c, cl.BeginTransaction())
		require.NoError(c, cl.ProduceSync(c.Context(), recordOf("alice")).FirstErr())
		time.Sleep(15 * time.Second)
		c.requireInTheWay("open transaction at offset 1")
		require.NotContains(c, fmt.Sprint(c.erasureOf(2).Obstacles), "compaction run")
	})
}

func TestForcedCompactionGetsItsTurnOnABusyCleaner(t *testing.T) {
	withMarkedValue(t, func(c *cluster) {
		c.setTopicConfigs("t", "max.compaction.lag.ms=86400000")
		c.expectCommand(0, "topic create busy -p 4 -r 3 -c cleanup.policy=compact -c max.compaction.lag.ms=100")
		cl := c.client(kgo.DefaultProduceTopic("busy"), kgo.DisableIdempotentWrite())
		defer cl.Close()
		run := &admin.CompactionRun{Topic: "t", UpTo: map[int32]int64{0: 1}}
		for second := 0; !run.Done; second++ {
			require.Less(c, second, 90, "%v", run.Obstacles)
			for key := range 20 {
				cl.Produce(c.Context(), recordOf(fmt.Sprint(key, "=1")), nil)
			}
			if time.Sleep(time.Second); second >= 10 {
				require.NoError(c, admin.New(cl).Compact(c.Context(), run))
			}
		}
	}, "log.cleaner.io.max.bytes.per.second=500", "log.cleaner.backoff.ms=100", "log.cleaner.threads=1")
}

func (c *cluster) moveLogStartTo(offset int64) {
	c.admin(func(ctx context.Context, a *kadm.Client) {
		resp, err := a.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
		require.NoError(c, err)
		require.NoError(c, resp.Error())
	})
}
