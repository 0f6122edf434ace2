package broker

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// cleanUpTo is how far a broker has compacted a topic.
func (n *clusterNode) cleanUpTo(topic string) int64 {
	progress, _ := n.replica(topic).compaction.Offsets()
	return progress.CleanUpTo
}

// faulty starts a cluster of one broker whose disk can be interfered with.
func faulty(t *testing.T, log *zap.Logger) (*cluster, *clusterNode) {
	c := newCluster(t, 1)
	n := c.nodes[1]
	n.shutDown(false)
	if log != nil {
		c.log = log
	}
	n.faults = faultfs.New(n.fs, 1)
	n.start()
	return c, n
}

// A log that cannot be cleaned is retried with backoff and logged once. The other logs are cleaned meanwhile.
func TestALogThatCannotBeCleanedHoldsNoOtherUp(t *testing.T) {
	run(t, func(t *testing.T) {
		core, seen := observer.New(zapcore.ErrorLevel)
		c, n := faulty(t, zap.New(core))
		var tries atomic.Int64
		n.faults.SetHook(func(f faultfs.Call) error {
			if strings.Contains(f.Path, "bad-0") && f.Op == faultfs.OpCreate && strings.HasSuffix(f.Path, ".log.cleaned") {
				tries.Add(1)
				return errDisk
			}
			return nil
		})
		for _, topic := range []string{"bad", "good"} {
			c.createTopic(topic, []int32{1}, tiny...)
			for range 5 {
				n.keyed(topic, 0, "k", []byte("v"))
			}
		}
		time.Sleep(time.Minute)
		require.EqualValues(t, 4, n.cleanUpTo("good"))
		time.Sleep(2 * time.Hour)
		require.Zero(t, n.cleanUpTo("bad"))
		require.Greater(t, tries.Load(), int64(12))
		require.Less(t, tries.Load(), int64(30))
		require.Equal(t, 1, seen.FilterMessageSnippet("cannot be compacted").Len())
		require.Len(t, n.b.CompactionProblems(), 1)
		require.Equal(t, "compaction-failing", n.b.CompactionProblems()[0].Code)
		require.Regexp(t, "bad-0.*"+errDisk.Error(), n.b.CompactionProblems()[0].Message)
		n.faults.SetHook(nil)
		time.Sleep(10*time.Minute + time.Second) // the longest backoff
		require.EqualValues(t, 4, n.cleanUpTo("bad"))
		require.Empty(t, n.b.CompactionProblems())
	})
}

// While a pass waits for its disk for an hour, the partition is written to and read as ever.
func TestAPassHoldsNoWriterOrReaderUp(t *testing.T) {
	run(t, func(t *testing.T) {
		c, n := faulty(t, nil)
		var waiting atomic.Bool
		n.faults.SetHook(func(f faultfs.Call) error {
			if strings.Contains(f.Path, ".cleaned") && !waiting.Swap(true) {
				time.Sleep(time.Hour)
			}
			return nil
		})
		c.createTopic("t", []int32{1}, tiny...)
		for range 5 {
			n.keyed("t", 0, "k", []byte("v"))
		}
		time.Sleep(time.Minute)
		require.True(t, waiting.Load())
		begin := time.Now()
		for range 5 {
			n.keyed("t", 0, "k", []byte("v"))
		}
		done := make(chan []FetchedPartition, 1)
		n.b.Fetch(t.Context(), FetchRequest{ReplicaID: -1, MaxBytes: 1 << 20, Partitions: []FetchPartition{
			{Topic: TopicRef{Name: "t"}, MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}}, func(out []FetchedPartition) { done <- out })
		got := <-done
		require.NoError(t, got[0].Err)
		got[0].Read.Release()
		require.Zero(t, time.Since(begin))
		require.Zero(t, n.cleanUpTo("t"))
		time.Sleep(2 * time.Hour)
		require.EqualValues(t, 9, n.cleanUpTo("t"))
	})
}

// transactional opens a transaction with a value of the key k.
func (n *clusterNode) transactional(topic string, producer int64) {
	t := n.c.t
	b := record.NewBuilder(record.Options{Idempotent: true, Transactional: true, ProducerID: producer})
	b.Add(time.Now().UnixMilli(), []byte("k"), []byte("t"))
	batch, err := b.Finish()
	require.NoError(t, err)
	out := make(chan error, 1)
	n.b.Produce(t.Context(), ProduceRequest{Acks: 1, Timeout: time.Minute, Version: 9, Partitions: []ProducePartition{{Topic: TopicRef{Name: topic}, Records: batch}}},
		func(r []ProduceResult) { out <- r[0].Err })
	require.NoError(t, <-out)
}

// An open transaction is cleaned once it is decided, without another write. No further pass follows.
func TestADecidedTransactionIsCleanedWithoutAnotherWrite(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1}, tiny...)
		n.keyed("t", 0, "k", []byte("v"))
		n.transactional("t", 7)
		for range 3 {
			n.keyed("t", 0, "k", []byte("v"))
		}
		time.Sleep(time.Hour)
		require.EqualValues(t, 1, n.cleanUpTo("t"))
		errs := n.b.WriteMarkers(t.Context(), []MarkerRequest{{Marker: model.Marker{ProducerID: 7, Commit: true}, Partitions: []model.TopicPartition{{Topic: "t"}}}})
		require.NoError(t, errs[0][0])
		time.Sleep(time.Minute)
		require.EqualValues(t, 5, n.cleanUpTo("t"))
		passes := n.metric("kbroker_compaction_passes_total")
		time.Sleep(12 * time.Hour)
		require.Equal(t, passes, n.metric("kbroker_compaction_passes_total"))
	})
}

// compaction.K9
func TestAFollowerCompactsByItsDefaultOnlyIfTheLeaderDoes(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newClusterAt(t, metadata.LevelBrokerReports-1, 2) // From that level on, the brokers know each other's defaults.
		leader, follower := c.nodes[1], c.nodes[2]
		compactByDefault := func(broker string) {
			req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "log.cleanup.policy", Value: new("compact")}}}}}
			require.Zero(t, c.admin(req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
			time.Sleep(2 * time.Minute)
		}
		c.createTopic("t", []int32{1, 2}, "internal.segment.bytes", "1500")
		leader.overwrite("t", 5)
		compactByDefault("2")
		require.Equal(t, leader.replica("t").Log().Size(), follower.replica("t").Log().Size())
		require.Equal(t, "compaction-failing", follower.b.CompactionProblems()[0].Code)
		require.Contains(t, follower.b.CompactionProblems()[0].Message, "log.cleanup.policy")

		compactByDefault("1")
		require.EqualValues(t, 4, follower.cleanUpTo("t"))
		require.Empty(t, follower.b.CompactionProblems())

		leader.overwrite("t", 5)
		time.Sleep(time.Minute)
		c.configure("t", "min.cleanable.dirty.ratio", "0.1")
		leader.overwrite("t", 5)
		time.Sleep(time.Minute)
		require.EqualValues(t, 14, follower.cleanUpTo("t"), "the follower has asked again")
	})
}
