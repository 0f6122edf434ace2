package tiered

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
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestTieredReplicasDropWhatIsUploadedAndKeepTheLogStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.Combined, harness.Combined, harness.Combined})
		defer c.Close()
		c.CreateTiered("t", 3, "local.retention.bytes=1500000")
		c.FillTier("t", 0, 55)
		c.AwaitLocalStart("t", 40, c.Running()...)
		require.EqualValues(t, 50, c.StoredManifest("t").End)

		c.Nodes[1].Kill(1, 0)
		require.NoError(t, c.Nodes[1].Start())
		c.AwaitInSync()
		require.NoError(t, c.Nodes[2].Stop())
		require.NoError(t, c.Nodes[2].Start())
		c.AwaitInSync()
		time.Sleep(10 * time.Second)
		for _, n := range c.Running() {
			s := n.TierStatus("t")
			require.Equal(t, []int64{0, 40, 55}, []int64{s.LogStart, s.LocalStart, s.LogEnd}, "node %d", n.ID)
			require.False(t, s.Failing, s.Reason)
		}

		c.SetTopicConfigs("t", "local.retention.ms=1000")
		c.AwaitLocalStart("t", 55, c.Running()...)
		m := c.StoredManifest("t")
		require.Equal(t, []int64{0, 55}, []int64{m.LogStart, m.End})
	})
}

func TestReplacedBrokerCopiesOnlyWhatIsNotUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly})
		defer c.Close()
		c.CreateTiered("t", 2)
		c.FillTier("t", 0, 55)
		leader := c.Leader("t", 0)
		leader.AwaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 50 })

		follower := c.Nodes[5-leader.ID]
		follower.ReplaceDisk()
		began := time.Now()
		follower.AwaitTier("t", "the log end", func(s tier.Status) bool { return s.LogEnd == 55 })
		c.AwaitInSync()
		s := follower.TierStatus("t")
		require.Less(t, time.Since(began), 10*time.Second)
		require.Equal(t, []int64{0, 55, 0}, []int64{s.LogStart, s.LocalStart, s.LocalBytes})
		require.Zero(t, leader.TierStatus("t").LocalStart, "the leader had all of it on disk")
	})
}

// tierKeys reads n committed records from the start of a topic, and returns their numbers.
func tierKeys(c *harness.Cluster, topic string, n int) (keys []int) {
	c.Helper()
	cl := c.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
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
func produceWithSequence(n *harness.Node, topic string, sequence int32) int64 {
	n.Cluster.Helper()
	offset, err := trySequence(n, topic, sequence)
	require.NoError(n.Cluster, err)
	return offset
}

func trySequence(n *harness.Node, topic string, sequence int32) (int64, error) {
	n.Cluster.Helper()
	b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: 77, BaseSequence: sequence})
	b.Add(time.Now().UnixMilli(), []byte(strconv.Itoa(int(sequence))), nil)
	batch, err := b.Finish()
	require.NoError(n.Cluster, err)
	req := kmsg.NewPtrProduceRequest()
	req.TimeoutMillis = 10_000
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: n.Node.Parts().Metadata.Image().Topic(topic).ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	cl := n.Cluster.Client()
	defer cl.Close()
	resp, err := req.RequestWith(context.Background(), cl.Broker(int(n.ID)))
	require.NoError(n.Cluster, err)
	return resp.Topics[0].Partitions[0].BaseOffset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func TestReplacementNeedsNoStoreAndKnowsTheProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly})
		defer c.Close()
		c.CreateTiered("t", 2, "local.retention.ms=1000")
		leader := c.Leader("t", 0)
		follower := c.Nodes[5-leader.ID]
		produceWithSequence(leader, "t", 0)
		produceWithSequence(leader, "t", 1)
		c.AwaitLocalStart("t", 2, leader, follower)

		c.SetStoreAway(true)
		c.FillTier("t", 2, 15)
		follower.ReplaceDisk()
		follower.Store.SetAway(true)
		follower.AwaitTier("t", "the log end", func(s tier.Status) bool { return s.LogEnd == 15 })
		c.AwaitInSync()
		require.NoError(t, leader.Stop())
		follower.AwaitTier("t", "the leadership", func(s tier.Status) bool { return s.Leader })
		require.EqualValues(t, 1, produceWithSequence(follower, "t", 1), "a retry of a batch that is only in the tier")

		c.SetStoreAway(false)
		c.AwaitLocalStart("t", 15, follower)
		require.Equal(t, numbersFrom(0, 15), tierKeys(c, "t", 15))
	})
}

func TestUncleanElectionOfAnEmptyReplicaKeepsTheTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly}, "unclean.leader.election.enable=true")
		defer c.Close()
		c.CreateTiered("t", 2)
		old := c.Leader("t", 0)
		empty := c.Nodes[5-old.ID]
		require.NoError(t, empty.Stop())
		c.FillTier("t", 0, 25)
		old.AwaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 20 })
		old.Kill(1, 100)
		require.NoError(t, empty.Start())
		empty.Store.SetAway(true)
		c.Await("the election", func() bool { return empty.TierStatus("t").Leader })

		cl := c.TierProducer()
		defer cl.Close()
		written := make(chan error, 1)
		cl.Produce(t.Context(), harness.TierRecord("t", 20), func(_ *kgo.Record, err error) { written <- err })
		time.Sleep(20 * time.Second)
		require.Empty(t, written, "its offsets may be taken")
		waiting := empty.Node.Parts().Broker.TierProblems()[0]
		require.Equal(t, "tier-comparison-waiting", waiting.Code)
		require.Contains(t, waiting.Message, "takes no requests", "it refuses more than writes")
		empty.Store.SetAway(false)
		require.NoError(t, <-written)

		require.NoError(t, old.Start())
		c.AwaitInSync()
		require.EqualValues(t, 21, old.TierStatus("t").LogEnd)
		require.Equal(t, numbersFrom(0, 21), tierKeys(c, "t", 21))
	})
}

func TestOnlyReplicaThatHasLostItsFilesContinuesTheTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.Combined})
		defer c.Close()
		n := c.Nodes[1]
		c.CreateTiered("t", 1)
		c.FillTier("t", 0, 25)
		n.AwaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 20 })
		require.NoError(t, n.Stop())
		names, err := vfs.ReadNames(n.Disk, "/data/t-0")
		require.NoError(t, err)
		for _, name := range names {
			if slices.Contains([]string{".log", ".tmp", ".deleted"}, filepath.Ext(name)) {
				require.NoError(t, n.Disk.Remove("/data/t-0/"+name))
			}
		}
		require.NoError(t, n.Start())
		cl := c.TierProducer()
		defer cl.Close()
		written, err := cl.ProduceSync(t.Context(), harness.TierRecord("t", 20)).First()
		require.NoError(t, err)
		require.EqualValues(t, 20, written.Offset)
		require.Equal(t, numbersFrom(0, 21), tierKeys(c, "t", 21))
	})
}

func TestTieredLogMovesToAnotherDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.Combined}, "log.dirs=/a,/b")
		defer c.Close()
		n := c.Nodes[1]
		c.CreateTiered("t", 1, "local.retention.bytes=500000")
		produceWithSequence(n, "t", 0)
		c.FillTier("t", 1, 27)
		c.AwaitLocalStart("t", 21, n)
		for _, dir := range []string{"/b", "/a"} {
			require.NoError(t, n.Node.Parts().Broker.MoveReplica(model.TopicPartition{Topic: "t"}, dir))
			c.Await("the move", func() bool {
				tiered, _ := seglog.IsTiered(n.Disk, dir+"/t-0")
				return tiered
			})
		}
		n.Kill(1, 0)
		require.NoError(t, n.Start())
		require.Equal(t, numbersFrom(0, 27), tierKeys(c, "t", 27))
		require.EqualValues(t, 21, n.TierStatus("t").LocalStart)
		require.Zero(t, produceWithSequence(n, "t", 0), "the producer is known from the snapshot alone")
	})
}

func TestTierStandsInForALostSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.Combined})
		defer c.Close()
		n := c.Nodes[1]
		c.CreateTiered("t", 1)
		c.FillTier("t", 0, 35)
		n.AwaitTier("t", "the upload", func(s tier.Status) bool { return s.End == 30 })
		require.NoError(t, n.Stop())
		require.NoError(t, n.Disk.Remove("/data/t-0/"+segment.FileName(10, segment.LogSuffix)))
		require.NoError(t, n.Start())
		require.Equal(t, numbersFrom(0, 35), tierKeys(c, "t", 35))
		require.EqualValues(t, 20, n.TierStatus("t").LocalStart)
		time.Sleep(time.Minute)
		require.Empty(t, n.Node.Parts().Broker.DamageProblems())
	})
}

func TestDeleteRecordsAndRetentionReachTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewTieredCluster(t, []string{harness.ControllerOnly, harness.BrokerOnly, harness.BrokerOnly})
		defer c.Close()
		c.CreateTiered("t", 2, "local.retention.bytes=500000")
		c.FillTier("t", 0, 47)
		c.AwaitLocalStart("t", 40, c.Nodes[2], c.Nodes[3])
		c.SetStoreAway(true)
		c.Admin(func(ctx context.Context, a *kadm.Client) {
			resp, err := a.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 15}}})
			require.NoError(t, err)
			require.NoError(t, resp.Error())
		})
		c.SetStoreAway(false)
		c.Await("the new start in the manifest", func() bool { return c.StoredManifest("t").LogStart == 15 })
		c.SetTopicConfigs("t", "retention.bytes=1500000")
		prefix := manifest.Prefix(c.StoredManifest("t").Partition)
		c.Await("one object, the manifest and the log start", func() bool { return len(c.Bucket.Keys(prefix)) == 3 })
		require.Equal(t, []int64{30, 30}, []int64{c.Nodes[2].TierStatus("t").LogStart, c.Nodes[3].TierStatus("t").LogStart})
		require.Equal(t, numbersFrom(30, 47), tierKeys(c, "t", 17))
	})
}
