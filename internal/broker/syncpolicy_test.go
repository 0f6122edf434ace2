package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/storage/journal"
)

func (n *clusterNode) durable(topic string) int64 { return n.replica(topic).Log().Durability().End() }

func TestCoordinatorsAndTransactionsSyncWhileSomeTopicDoes(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newClusterAt(t, metadata.OldestServedLevel, 2)
		n, offsets := c.nodes[1], model.GroupMetadataTopic
		c.createTopic(offsets, []int32{1, 2})
		c.createTopic(model.SchemasTopic, []int32{1}, "flush.messages", "1")
		c.createTopic("plain", []int32{1, 2})
		limits := func() flushLimits { time.Sleep(time.Second); return flushLimitsOf(n.replica(offsets).Log().Config()) }
		require.Equal(t, noFlush, limits())
		c.createTopic("timed", []int32{2}, "flush.ms", "5000")
		c.createTopic("synced", []int32{2}, "flush.messages", "1")
		require.Equal(t, flushLimits{1, 5 * time.Second}, limits(), "the topics are on another broker")

		n.must("plain", "a")
		require.Zero(t, n.durable("plain"))
		require.NoError(t, n.beginTransaction(func() {}, "plain"))
		require.EqualValues(t, 2, n.durable("plain"))
		n.must("plain", "b")
		require.GreaterOrEqual(t, c.nodes[2].durable("plain"), int64(2))

		c.admin(&kmsg.DeleteTopicsRequest{TopicNames: []string{"synced", "timed"}, TimeoutMillis: 1000})
		require.Equal(t, noFlush, limits())
		require.False(t, n.replica("plain").SyncsAppends())
	})
}

func (n *clusterNode) writeMarker(topic string, m model.Marker) {
	req := MarkerRequest{Marker: m, Partitions: []model.TopicPartition{{Topic: topic}}}
	require.NoError(n.c.t, n.b.WriteMarkers(n.c.t.Context(), []MarkerRequest{req})[0][0])
}

func (c *cluster) requireDurable(topic string, end int64) {
	c.t.Helper()
	for id, n := range c.nodes {
		require.Equal(c.t, end, n.durable(topic), "broker %d", id)
	}
}

func TestWhateverSyncsACoordinatorSyncsEveryTransaction(t *testing.T) {
	for name, cause := range map[string]func(*cluster){
		"every record":      func(c *cluster) { c.createTopic("other", []int32{2}, "flush.messages", "1") },
		"some records":      func(c *cluster) { c.createTopic("other", []int32{2}, "flush.messages", "100") },
		"an interval":       func(c *cluster) { c.createTopic("other", []int32{2}, "flush.ms", "3600000") },
		"the offsets topic": func(c *cluster) { c.createTopic(model.GroupMetadataTopic, []int32{2}, "flush.messages", "1") },
		"the state topic":   func(c *cluster) { c.configure(model.TransactionStateTopic, "flush.ms", "3600000") },
		"a default":         func(c *cluster) { c.setBrokers("log.flush.interval.messages", "100") },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newClusterAt(t, metadata.OldestServedLevel, 2)
				n := c.nodes[1]
				for _, topic := range []string{"earlier", "later", model.TransactionStateTopic} {
					c.createTopic(topic, []int32{1, 2})
				}
				require.NoError(t, n.beginTransaction(func() {}, "earlier"))
				time.Sleep(time.Second)
				c.requireDurable("earlier", 0)

				cause(c)
				time.Sleep(time.Second)
				c.requireDurable("earlier", 1)
				require.EqualValues(t, 1, n.replica(model.TransactionStateTopic).Log().Config().FlushMessages)
				require.NoError(t, n.beginTransaction(func() {}, "later"))
				require.EqualValues(t, 1, n.durable("later"))
				n.writeMarker("later", model.Marker{ProducerID: 7, Commit: true})
				c.requireDurable("later", 2)
				awaitJournals()
				n.must("later", "not transactional")
				c.requireDurable("later", 2)
			})
		})
	}
}

func TestANewReplicaSyncsOnceBeforeItJoinsAndDelaysNoOtherTopic(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, unsynced)
		leader, follower := withPlainAndSyncedTopics(c)
		c.createTopic("moved", []int32{1})
		leader.must("moved", "a", "b")
		release := follower.stall(faultfs.OpSync, "data/moved-0/00000000000000000000.log")
		c.reassign("moved", 1, 2)
		time.Sleep(5 * time.Second)
		plain, synced := leader.produce("plain", "b", -1, time.Minute), leader.produce("t", "b", -1, time.Minute)
		time.Sleep(time.Second)
		answered, copied, isr := len(plain)+len(synced), follower.replica("moved").Log().LogEndOffset(), c.partition("moved").ISR
		release()
		require.Equal(t, 2, answered)
		require.EqualValues(t, 2, copied)
		require.Equal(t, []int32{1}, isr)

		c.settles("moved")
		leader.must("moved", "c")
		require.EqualValues(t, 2, follower.durable("moved"))
	})
}

// A large copy takes long to sync on a healthy disk too. A disk that is slow or hangs has findings of its own.
func TestALongFirstSyncOfANewReplicaIsNoFinding(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, unsynced)
		leader, follower := withPlainAndSyncedTopics(c)
		c.createTopic("moved", []int32{1})
		leader.must("moved", "a", "b")
		release := follower.stall(faultfs.OpSync, "data/moved-0/00000000000000000000.log")
		c.reassign("moved", 1, 2)
		time.Sleep(20 * time.Second)
		waiting, problems := follower.replica("moved").AwaitsFirstSync(), follower.b.fetchers.Problems()
		release()
		require.True(t, waiting)
		require.Empty(t, problems)
		c.settles("moved")
	})
}

func TestAReplicaThatRestartsInItsCopyOfACompactedLogStillSyncs(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, unsynced)
		c.createTopic("synced", []int32{1}, "flush.messages", "1")
		c.createTopic("t", []int32{1, 2}, tiny...)
		c.stopInTurn(2)
		for _, key := range []string{"alice", "bob", "carol", "alice"} {
			c.nodes[1].keyed("t", 0, key, []byte("v"))
		}
		c.compactAway()
		c.configure("t", "min.compaction.lag.ms", "86400000") // Otherwise the cleaner or a roll would sync the copy.
		c.configure("t", "internal.segment.bytes", "1000000")
		c.stallCopiesAt(2)
		c.startInTurn(2)
		require.EqualValues(t, 2, c.nodes[2].replica("t").Log().LogEndOffset())
		require.EqualValues(t, 7, c.nodes[2].replica("t").Log().GapsBelow())
		c.stopInTurn(2)
		c.refused.Store(nil)
		c.startInTurn(2)
		c.settles("t")
		require.EqualValues(t, 7, c.nodes[2].durable("t"))
	})
}

func TestANewReplicaDoesNotSyncWithoutASyncedTopic(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, unsynced)
		c.createTopic("moved", []int32{1})
		c.nodes[1].must("moved", "a")
		c.reassign("moved", 1, 2)
		c.settles("moved")
		c.requireDurable("moved", 0)
	})
}

func TestAnOldAbortMakesNoWriteWaitForTheSyncsOfOtherTopics(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, unsynced)
		leader, follower := withPlainAndSyncedTopics(c)
		require.NoError(t, leader.beginTransaction(func() {}, "plain"))
		leader.writeMarker("plain", model.Marker{ProducerID: 7})
		require.True(t, follower.replica("plain").SyncsAppends(), "frequent aborts must not move it between the fetchers each time")
		time.Sleep(2 * time.Minute)
		leader.must("plain", "a")
		requireOnlyTheSyncedTopicWaits(t, leader, follower, ".wal")
	})
}

// awaitJournals lets new logs finish joining the journal. Until then they sync their own files, which may cover the next write too.
func awaitJournals() { time.Sleep(100 * time.Millisecond) }

// withPlainAndSyncedTopics creates the topics "plain" and "t", and gives their follower a disk that takes faults.
func withPlainAndSyncedTopics(c *cluster) (leader, follower *clusterNode) {
	leader, follower = c.nodes[1], c.nodes[2]
	follower.shutDown(true)
	follower.faults = faultfs.New(follower.fs, 1)
	follower.start()
	c.createTopic("plain", []int32{1, 2})
	c.createTopic("t", []int32{1, 2}, "flush.messages", "1")
	leader.must("t", "a")
	return leader, follower
}

// requireOnlyTheSyncedTopicWaits writes to the topics "t" and "plain" while the follower's syncs of a kind of file hang.
func requireOnlyTheSyncedTopicWaits(t *testing.T, leader, follower *clusterNode, file string) {
	awaitJournals()
	slow := make(chan struct{})
	follower.faults.SetHook(func(call faultfs.Call) error {
		if call.Op == faultfs.OpSync && strings.HasSuffix(call.Path, file) {
			<-slow
		}
		return nil
	})
	synced := leader.produce("t", "b", -1, time.Minute)
	time.Sleep(time.Second)
	plain := leader.produce("plain", "b", -1, time.Minute)
	time.Sleep(time.Second)
	answered := []int{len(synced), len(plain)}
	durable := follower.durable("t")
	close(slow)
	require.Equal(t, []int{0, 1}, answered, "the follower has synced %d records while its %s files hang", durable, file)
	require.NoError(t, (<-synced).err)
}

func TestAFollowerAcknowledgesOnlyAfterItsSyncAndDelaysNoOtherTopic(t *testing.T) {
	for file, build := range map[string]func(*testing.T) *cluster{
		".wal": func(t *testing.T) *cluster { return newClusterAt(t, metadata.OldestServedLevel, 2) },
		".log": func(t *testing.T) *cluster { return newTakeover(t, 2).cluster }, // Apache Kafka would not replay a journal.
	} {
		run(t, func(t *testing.T) {
			c := build(t)
			leader, follower := withPlainAndSyncedTopics(c)
			requireOnlyTheSyncedTopicWaits(t, leader, follower, file)

			for _, n := range c.nodes {
				n.crash(1, 0)
			}
			follower.faults = nil
			time.Sleep(time.Minute)
			follower.start()
			require.EqualValues(t, 2, follower.replica("t").Log().LogEndOffset())
		})
	}
}

func TestLostJournalsAreReportedUnlessAReplicaHasTheRecords(t *testing.T) {
	for lost, want := range map[int32][]dataloss.Kind{1: nil, 2: {dataloss.DamagedJournal}} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 2)
			c.createTopic("t", []int32{1, 2}, "flush.messages", "1", "min.insync.replicas", "2")
			time.Sleep(time.Second)
			c.nodes[1].must("t", "a")
			for id, n := range c.nodes {
				if n.crash(1, 0); id <= lost {
					files, _ := journal.List(n.fs, "data")
					require.NoError(t, n.fs.Remove(files[0].Path()))
				}
			}
			time.Sleep(time.Minute)
			c.nodes[1].start()
			c.nodes[2].start()
			time.Sleep(10 * time.Minute) // the preferred replica leads again
			c.settles("t")
			require.Equal(t, want, c.lossKinds())
			require.EqualValues(t, 2-lost, c.nodes[1].replica("t").Log().LogEndOffset())
		})
	}
}

func TestAnIntactReplicaIsElectedBeforeAnEqualOneWithALostJournal(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("t", []int32{1, 2}, "flush.messages", "1", "min.insync.replicas", "2")
		time.Sleep(time.Second)
		c.nodes[1].must("t", "a")
		for _, n := range c.nodes {
			n.crash(1, 100)
		}
		files, _ := journal.List(c.nodes[1].fs, "data")
		require.NoError(t, c.nodes[1].fs.Remove(files[0].Path()))
		time.Sleep(time.Minute)
		c.nodes[1].start()
		c.nodes[2].start()
		time.Sleep(10 * time.Minute)
		c.settles("t")
		require.Empty(t, c.lossKinds())
		require.True(t, c.nodes[1].replica("t").Leads())
	})
}
