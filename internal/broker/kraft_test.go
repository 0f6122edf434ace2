package broker

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// takeover is a cluster whose brokers see their images as those of Apache Kafka's controllers.
type takeover struct {
	*cluster
	handedOver atomic.Bool
	// kafka is the broker that is registered like one of Apache Kafka, or 0.
	kafka atomic.Int32
	logs  *observer.ObservedLogs
}

func newTakeover(t *testing.T, brokers int32) *takeover {
	core, logs := observer.New(zap.InfoLevel)
	c := &takeover{cluster: newClusterAt(t, metadata.OldestServedLevel, 0), logs: logs}
	c.log = zap.New(core)
	c.view = func(img *metadata.Image) *metadata.Image {
		b := metadata.NewBuilder(img)
		require.NoError(t, b.Apply(&metadata.KafkaOriginRecord{}))
		if !c.handedOver.Load() {
			b.SetUnderKRaft()
		}
		if k := img.Broker(c.kafka.Load()); k != nil {
			r := &metadata.RegisterBrokerRecord{ID: k.ID, Epoch: k.Epoch, Fenced: k.Fenced, LogDirs: k.LogDirs}
			require.NoError(t, b.PutBroker(r))
		}
		img, _ = b.Build()
		return img
	}
	for id := int32(1); id <= brokers; id++ {
		c.nodes[id] = &clusterNode{c: c.cluster, id: id, fs: memfs.New(), dirs: []string{"data"}}
		c.nodes[id].start()
	}
	return c
}

func (c *takeover) handOver() {
	c.handedOver.Store(true)
	c.createTopic("next-image", []int32{1})
}

func (c *takeover) await(what string, ok func() bool) {
	c.t.Helper()
	require.Eventually(c.t, ok, 10*time.Minute, time.Second, what)
}

func (c *takeover) awaitISR(topic string, id int32) {
	c.t.Helper()
	c.await("the replica joins the ISR", func() bool { return slices.Contains(c.nodes[id].b.Image().Topic(topic).Partition(0).ISR, id) })
}

var forgetful = append([]string{"delete.retention.ms", "1000"}, tiny...)

func (n *clusterNode) holds(topic, text string) bool {
	for _, s := range n.replica(topic).Log().Segments() {
		found := false
		_, err := s.Scan(0, nil, func(b record.Batch, _ int64) error { found = found || bytes.Contains(b, []byte(text)); return nil })
		if found || err != nil { // a pass has replaced the segment
			return true
		}
	}
	return false
}

func TestKafkaFollowerJoinsTheISRAndGetsNoPrivateRequest(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newTakeover(t, 2)
		c.setCut(1, 2, true)
		c.createTopic("plain", []int32{1, 2})
		c.nodes[1].must("plain", "a")
		untaggedFetch := func() error {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			req.ReplicaState.ID, p.FetchOffset = 2, 1
			req.Topics = []kmsg.FetchRequestTopic{{TopicID: c.quorum.Image().Topic("plain").ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			return kerr.ErrorForCode(serveFetch(t.Context(), c.nodes[1].b, req).Topics[0].Partitions[0].ErrorCode)
		}
		require.ErrorIs(t, untaggedFetch(), kerr.NotLeaderForPartition)
		c.kafka.Store(2)
		c.createTopic("t", []int32{1, 2}, slices.Concat(forgetful, []string{"max.compaction.lag.ms", "60000"})...)
		require.NoError(t, untaggedFetch())
		c.awaitISR("plain", 2)

		c.nodes[1].keyed("t", 0, "deleted", nil)
		c.nodes[1].keyed("t", 0, "next", []byte("v"))
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, 2, c.nodes[1].cleanUpTo("t"))
		require.Zero(t, c.exchanges.Load())
		require.Zero(t, c.nodes[1].limits("t"))

		c.kafka.Store(0)
		c.createTopic("next-image", []int32{1})
		c.setCut(1, 2, false)
		c.await("the tombstone goes with the last replica of Kafka", func() bool { return !c.nodes[1].holds("t", "deleted") })
	})
}

// A disk from a backup is a replica that the limits have passed, like one that a leader of Apache Kafka has not waited for.
func TestReplicaThatMissedATombstoneForgetsTheKey(t *testing.T) {
	for name, handOver := range map[string]bool{"under KRaft": false, "after the handover": true} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				c := newTakeover(t, 2)
				leader, away := c.nodes[1], c.nodes[2]
				c.createTopic("t", []int32{1, 2}, forgetful...)
				leader.keyed("t", 0, "deleted", []byte("v"))
				leader.keyed("t", 0, "kept", []byte("v"))
				c.await("the copy", func() bool { return away.replica("t").Log().LogEndOffset() == 2 })
				away.shutDown(true)
				backup := away.fs.CrashClone(1, 100)
				away.start()
				c.awaitISR("t", 2)
				leader.keyed("t", 0, "deleted", nil)
				leader.keyed("t", 0, "next", []byte("v"))
				c.await("the tombstone goes", func() bool { return !leader.holds("t", "deleted") })
				away.shutDown(true)
				if away.fs = backup; handOver {
					// The leader must forget the follower's progress. It would store that, and the disk would then count as one that went back.
					leader.shutDown(true)
					leader.start()
					c.handOver()
				}
				away.start()
				c.awaitISR("t", 2)
				require.False(t, away.holds("t", "deleted"))
				require.True(t, away.holds("t", "kept"))

				away.shutDown(true)
				for range 3 {
					leader.keyed("t", 0, "superseded", []byte("v"))
				}
				c.await("another gap", func() bool { return leader.cleanUpTo("t") >= 6 })
				away.start()
				c.awaitISR("t", 2)
				require.Equal(t, map[bool]int{false: 2, true: 1}[handOver], c.logs.FilterMessageSnippet("log was verified").Len())
			})
		})
	}
}

func TestUnverifiedMarkSurvivesAMoveAndACrashAndEndsWithAnUncleanElection(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newTakeover(t, 2)
		n := c.nodes[2]
		c.createTopic("t", []int32{1, 2})
		c.nodes[1].must("t", "a", "b")
		n.shutDown(true)
		n.dirs = append(n.dirs, "more")
		n.start()
		c.awaitISR("t", 2)
		c.setCut(1, 2, true)
		c.nodes[1].must("t", "c")
		n.replica("t").Stored.SetUnverifiedFrom(1, true)
		require.NoError(t, n.replica("t").Stored.SyncUnverified())
		require.NoError(t, n.b.MoveReplica(model.TopicPartition{Topic: "t"}, "more"))
		c.await("the move", func() bool { return n.replica("t").Stored.Dir().Path() == "more" })
		n.crash(1, 0)
		n.start()
		c.nodes[1].shutDown(true)
		time.Sleep(time.Minute)
		from, _ := n.replica("t").Stored.UnverifiedFrom()
		require.EqualValues(t, 1, from)
		c.elect("t")
		c.awaitISR("t", 2)
		require.EqualValues(t, 2, n.replica("t").Log().LogEndOffset(), "no leader has answered, so the records may be the last copy")
		_, unverified := n.replica("t").Stored.UnverifiedFrom()
		require.False(t, unverified)
		require.Equal(t, 1, c.logs.FilterMessageSnippet("was not verified").Len())
	})
}

func TestTransactionalBitsStayUntilTheHandover(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newTakeover(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1}, forgetful...)
		n.keyed("t", 0, "a", []byte("v"))
		n.transactional("t", 7)
		errs := n.b.WriteMarkers(t.Context(), []MarkerRequest{{Marker: model.Marker{ProducerID: 7, Commit: true}, Partitions: []model.TopicPartition{{Topic: "t"}}}})
		require.NoError(t, errs[0][0])
		n.keyed("t", 0, "next", []byte("v"))
		time.Sleep(2 * time.Minute)
		require.Equal(t, coord.Limits{TombstonesBelow: 3, MarkersBelow: 1}, n.limits("t"))
		require.EqualValues(t, 1, n.metric("kbroker_compaction_held", "markers"))
		c.handOver()
		c.await("the marker goes without a write", func() bool { return n.metric("kbroker_compaction_held", "markers") == 0 })
	})
}

func TestLostLogUnderKRaftBeginsAnewUnlessItIsTheLastCopy(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newTakeover(t, 2)
		n := c.nodes[2]
		c.createTopic("shared", []int32{1, 2})
		c.createTopic("eligible", []int32{1, 2}, "min.insync.replicas", "2")
		c.createTopic("only", []int32{2})
		c.createTopic("expendable", []int32{2}, "unclean.leader.election.enable", "true")
		c.nodes[1].must("shared", "a")
		c.nodes[1].must("eligible", "a")
		n.must("only", "a")
		n.shutDown(true)
		c.nodes[1].shutDown(true)
		for _, topic := range []string{"shared", "eligible", "only", "expendable"} {
			require.NoError(t, n.fs.RemoveAll("data/"+topic+"-0"))
		}
		n.start()
		c.awaitISR("expendable", 2)
		for _, topic := range []string{"shared", "eligible", "only"} {
			require.EqualValues(t, model.NoLeader, c.partition(topic).Leader, topic)
			require.Empty(t, n.folders(topic), topic)
		}

		c.setCut(1, 2, true)
		c.nodes[1].start()
		time.Sleep(10 * time.Second)
		c.nodes[1].shutDown(true)
		require.Contains(t, c.partition("eligible").ELR, n.id)
		require.EqualValues(t, model.NoLeader, c.partition("eligible").Leader, "the empty log must not be elected")

		c.setCut(1, 2, false)
		c.nodes[1].start()
		for _, topic := range []string{"shared", "eligible"} {
			c.awaitISR(topic, 2)
			require.EqualValues(t, 1, n.replica(topic).Log().LogEndOffset())
		}
		require.Empty(t, n.folders("only"))
	})
}
