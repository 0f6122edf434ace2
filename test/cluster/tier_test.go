package cluster

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestTieredReplicasDropWhatIsUploadedAndKeepTheLogStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{combined, combined, combined})
		defer c.close()
		c.createTiered("t", 3, "local.retention.bytes=1500000")
		c.fillTier("t", 0, 55)
		c.awaitLocalStart("t", 40, c.running()...)
		require.EqualValues(t, 50, c.storedManifest("t").End)

		c.nodes[1].kill(1, 0)
		require.NoError(t, c.nodes[1].start())
		c.awaitInSync()
		require.NoError(t, c.nodes[2].stop())
		require.NoError(t, c.nodes[2].start())
		c.awaitInSync()
		time.Sleep(10 * time.Second)
		for _, n := range c.running() {
			s := n.tierStatus("t")
			require.Equal(t, []int64{0, 40, 55}, []int64{s.LogStart, s.LocalStart, s.LogEnd}, "node %d", n.id)
			require.False(t, s.Failing, s.Reason)
		}

		c.setTopicConfigs("t", "local.retention.ms=1000")
		c.awaitLocalStart("t", 55, c.running()...)
		m := c.storedManifest("t")
		require.Equal(t, []int64{0, 55}, []int64{m.LogStart, m.End})
	})
}

// replaceDisk gives a broker an empty disk.
func (n *clusterNode) replaceDisk() {
	n.c.Helper()
	require.NoError(n.c, n.stop())
	n.disk = memfs.New()
	require.NoError(n.c, n.start())
}

func TestReplacedBrokerCopiesOnlyWhatIsNotUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{controllerOnly, brokerOnly, brokerOnly})
		defer c.close()
		c.createTiered("t", 2)
		c.fillTier("t", 0, 55)
		leader := c.leader("t", 0)
		leader.awaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 50 })

		follower := c.nodes[5-leader.id]
		follower.replaceDisk()
		began := time.Now()
		follower.awaitTier("t", "the log end", func(s tier.Status) bool { return s.LogEnd == 55 })
		c.awaitInSync()
		s := follower.tierStatus("t")
		require.Less(t, time.Since(began), 10*time.Second)
		require.Equal(t, []int64{0, 55, 0}, []int64{s.LogStart, s.LocalStart, s.LocalBytes})
		require.Zero(t, leader.tierStatus("t").LocalStart, "the leader had all of it on disk")
	})
}

// tierKeys reads n committed records from the start of a topic, and returns their numbers.
func (c *cluster) tierKeys(topic string, n int) (keys []int) {
	c.Helper()
	cl := c.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for len(keys) < n && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			number, _ := strconv.Atoi(string(r.Key))
			keys = append(keys, number)
		})
	}
	return keys
}

func numbersFrom(from, to int) (numbers []int) {
	for i := from; i < to; i++ {
		numbers = append(numbers, i)
	}
	return numbers
}

// produceWithSequence sends one batch of producer 77 to a broker, and returns its offset.
func (n *clusterNode) produceWithSequence(topic string, sequence int32) int64 {
	n.c.Helper()
	offset, err := n.trySequence(topic, sequence)
	require.NoError(n.c, err)
	return offset
}

func (n *clusterNode) trySequence(topic string, sequence int32) (int64, error) {
	n.c.Helper()
	b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: 77, BaseSequence: sequence})
	b.Add(time.Now().UnixMilli(), []byte(strconv.Itoa(int(sequence))), nil)
	batch, err := b.Finish()
	require.NoError(n.c, err)
	req := kmsg.NewPtrProduceRequest()
	req.TimeoutMillis = 10_000
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: n.node.Parts().Metadata.Image().Topic(topic).ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	cl := n.c.client()
	defer cl.Close()
	resp, err := req.RequestWith(context.Background(), cl.Broker(int(n.id)))
	require.NoError(n.c, err)
	return resp.Topics[0].Partitions[0].BaseOffset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func TestReplacementNeedsNoStoreAndKnowsTheProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{controllerOnly, brokerOnly, brokerOnly})
		defer c.close()
		c.createTiered("t", 2, "local.retention.ms=1000")
		leader := c.leader("t", 0)
		follower := c.nodes[5-leader.id]
		leader.produceWithSequence("t", 0)
		leader.produceWithSequence("t", 1)
		c.awaitLocalStart("t", 2, leader, follower)

		c.setStoreAway(true)
		c.fillTier("t", 2, 15)
		follower.replaceDisk()
		follower.store.SetAway(true)
		follower.awaitTier("t", "the log end", func(s tier.Status) bool { return s.LogEnd == 15 })
		c.awaitInSync()
		require.NoError(t, leader.stop())
		follower.awaitTier("t", "the leadership", func(s tier.Status) bool { return s.Leader })
		require.EqualValues(t, 1, follower.produceWithSequence("t", 1), "a retry of a batch that is only in the tier")

		c.setStoreAway(false)
		c.awaitLocalStart("t", 15, follower)
		require.Equal(t, numbersFrom(0, 15), c.tierKeys("t", 15))
	})
}

func TestUncleanElectionOfAnEmptyReplicaKeepsTheTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{controllerOnly, brokerOnly, brokerOnly}, "unclean.leader.election.enable=true")
		defer c.close()
		c.createTiered("t", 2)
		old := c.leader("t", 0)
		empty := c.nodes[5-old.id]
		require.NoError(t, empty.stop())
		c.fillTier("t", 0, 25)
		old.awaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 20 })
		old.kill(1, 100)
		require.NoError(t, empty.start())
		empty.store.SetAway(true)
		c.await("the election", func() bool { return empty.tierStatus("t").Leader })

		cl := c.tierProducer()
		defer cl.Close()
		written := make(chan error, 1)
		cl.Produce(t.Context(), tierRecord("t", 20), func(_ *kgo.Record, err error) { written <- err })
		time.Sleep(20 * time.Second)
		require.Empty(t, written, "its offsets may be taken")
		require.Contains(t, empty.node.Parts().Broker.TierProblems()[0].Message, "takes no requests")
		empty.store.SetAway(false)
		require.NoError(t, <-written)

		require.NoError(t, old.start())
		c.awaitInSync()
		require.EqualValues(t, 21, old.tierStatus("t").LogEnd)
		require.Equal(t, numbersFrom(0, 21), c.tierKeys("t", 21))
	})
}

func TestOnlyReplicaThatHasLostItsFilesContinuesTheTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{combined})
		defer c.close()
		n := c.nodes[1]
		c.createTiered("t", 1)
		c.fillTier("t", 0, 25)
		n.awaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 20 })
		require.NoError(t, n.stop())
		names, err := vfs.ReadNames(n.disk, "/data/t-0")
		require.NoError(t, err)
		for _, name := range names {
			if slices.Contains([]string{".log", ".tmp", ".deleted"}, filepath.Ext(name)) {
				require.NoError(t, n.disk.Remove("/data/t-0/"+name))
			}
		}
		require.NoError(t, n.start())
		cl := c.tierProducer()
		defer cl.Close()
		written, err := cl.ProduceSync(t.Context(), tierRecord("t", 20)).First()
		require.NoError(t, err)
		require.EqualValues(t, 20, written.Offset)
		require.Equal(t, numbersFrom(0, 21), c.tierKeys("t", 21))
	})
}

func TestTieredLogMovesToAnotherDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{combined}, "log.dirs=/a,/b")
		defer c.close()
		n := c.nodes[1]
		c.createTiered("t", 1, "local.retention.bytes=500000")
		n.produceWithSequence("t", 0)
		c.fillTier("t", 1, 27)
		c.awaitLocalStart("t", 21, n)
		for _, dir := range []string{"/b", "/a"} {
			require.NoError(t, n.node.Parts().Broker.MoveReplica(model.TopicPartition{Topic: "t"}, dir))
			c.await("the move", func() bool {
				tiered, _ := seglog.IsTiered(n.disk, dir+"/t-0")
				return tiered
			})
		}
		n.kill(1, 0)
		require.NoError(t, n.start())
		require.Equal(t, numbersFrom(0, 27), c.tierKeys("t", 27))
		require.EqualValues(t, 21, n.tierStatus("t").LocalStart)
		require.Zero(t, n.produceWithSequence("t", 0), "the producer is known from the snapshot alone")
	})
}

func TestTierStandsInForALostSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{combined})
		defer c.close()
		n := c.nodes[1]
		c.createTiered("t", 1)
		c.fillTier("t", 0, 35)
		n.awaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 30 })
		require.NoError(t, n.stop())
		require.NoError(t, n.disk.Remove("/data/t-0/"+segment.FileName(10, segment.LogSuffix)))
		require.NoError(t, n.start())
		require.Equal(t, numbersFrom(0, 35), c.tierKeys("t", 35))
		require.EqualValues(t, 20, n.tierStatus("t").LocalStart)
		time.Sleep(time.Minute)
		require.Empty(t, n.node.Parts().Broker.DamageProblems())
	})
}

func TestDeleteRecordsAndRetentionReachTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTieredCluster(t, []string{controllerOnly, brokerOnly, brokerOnly})
		defer c.close()
		c.createTiered("t", 2, "local.retention.bytes=500000")
		c.fillTier("t", 0, 47)
		c.awaitLocalStart("t", 40, c.nodes[2], c.nodes[3])
		c.setStoreAway(true)
		c.admin(func(ctx context.Context, a *kadm.Client) {
			resp, err := a.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 15}}})
			require.NoError(t, err)
			require.NoError(t, resp.Error())
		})
		c.setStoreAway(false)
		c.await("the new start in the manifest", func() bool { return c.storedManifest("t").LogStart == 15 })
		c.setTopicConfigs("t", "retention.bytes=1500000")
		prefix := manifest.Prefix(c.storedManifest("t").Partition)
		c.await("one object, the manifest and the log start", func() bool { return len(c.bucket.Keys(prefix)) == 3 })
		require.Equal(t, []int64{30, 30}, []int64{c.nodes[2].tierStatus("t").LogStart, c.nodes[3].tierStatus("t").LogStart})
		require.Equal(t, numbersFrom(30, 47), c.tierKeys("t", 17))
	})
}
