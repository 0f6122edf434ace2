package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// batchesAt returns the base offsets of the batches in one response. An empty batch has a minus, and a marker an m.
func (n *clusterNode) batchesAt(offset int64, req FetchRequest) string {
	req.MinBytes, req.MaxBytes, req.MaxWait = 1, 1<<20, time.Second
	req.Partitions = []FetchPartition{{Topic: TopicRef{Name: "t"}, Offset: offset, MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}
	done := make(chan FetchedPartition, 1)
	n.b.Fetch(n.c.t.Context(), req, func(out []FetchedPartition) { done <- out[0] })
	got := <-done
	defer got.Read.Release()
	require.NoError(n.c.t, got.Err)
	content, err := got.Read.Records.ReadAll()
	require.NoError(n.c.t, err)
	var words []string
	for b, err := range record.Split(content) {
		require.NoError(n.c.t, err)
		word := fmt.Sprint(b.BaseOffset())
		if b.Count() == 0 {
			word = "-" + word
		} else if b.IsControl() {
			word = "m" + word
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

var (
	asKafkaGo = FetchRequest{ReplicaID: -1}
	asKafkaJS = FetchRequest{ReplicaID: -1, SkipsMarkers: true, ReadCommitted: true}
	asStored  = FetchRequest{ReplicaID: debugConsumer}
)

func TestAConsumerGetsPastTheEmptyBatchThatEndsAPass(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("t", []int32{1}, "cleanup.policy", "compact", "delete.retention.ms", "60000")
		for i, key := range []string{"a", "b"} {
			n.inTransaction("t", int32(i), key, "v")
			n.endTransaction("t", true)
		}
		n.replica("t").compaction.Force(4)
		time.Sleep(time.Hour)
		n.keyed("t", 0, "c", []byte("v"))
		time.Sleep(time.Hour)
		require.Equal(t, "-3", n.batchesAt(3, asStored))
		require.Equal(t, "4", n.batchesAt(3, asKafkaJS))
		require.Equal(t, "4", n.batchesAt(3, asKafkaGo))
	})
}

// plant appends a batch for each letter: r has a record, e is empty, and c is an empty control batch as Apache Kafka leaves it.
func (n *clusterNode) plant(letters string) {
	log := n.replica("t").Log()
	for _, letter := range letters {
		b := record.Batch(batchOf(n.c.t, "v"))
		if letter == 'c' {
			b = record.EndTxnMarker(7, 0, 0, true, time.Now().UnixMilli())
		}
		if letter != 'r' {
			b = record.AppendRemnant(nil, b, false)
		}
		b.SetBaseOffset(log.LogEndOffset())
		b.SetLeaderEpoch(0)
		log.LimitGaps(b.NextOffset())
		_, err := log.AppendAsFollower(b, 0)
		require.NoError(n.c.t, err)
	}
}

func TestEmptyBatchesThatAreOnTheDiskAlready(t *testing.T) {
	for _, tc := range []struct {
		letters, segmentBytes string
		offset                int64
		kafkaGo, kafkaJS      string
	}{
		{"reer", "9000", 0, "0 3", "0 -1 -2 3"},
		{"reer", "9000", 1, "3", "3"},
		{"rccr", "9000", 0, "0 3", "0 -1 -2 3"},
		{"rcr", "100", 1, "2", "2"},
		{"ree", "9000", 1, "", "m2"},
		{strings.Repeat("e", 30) + "r", "100", 0, "30", "30"},
	} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 1)
			n := c.nodes[1]
			c.createTopic("t", []int32{1}, "internal.segment.bytes", tc.segmentBytes)
			n.plant(tc.letters)
			n.shutDown(false)
			n.start()
			time.Sleep(time.Minute)
			n.scrub(false) // It finds no gap.
			require.Equal(t, tc.kafkaGo, n.batchesAt(tc.offset, asKafkaGo), "%+v", tc)
			require.Equal(t, tc.kafkaJS, n.batchesAt(tc.offset, asKafkaJS), "%+v", tc)
		})
	}
}

func TestALogWithoutEmptyBatchesIsSentFromItsFileWithoutAFurtherRead(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 1, noTailCache)
			n := c.nodes[1]
			var reads atomic.Int64
			n.onLogReads(func(string) { reads.Add(1) })
			c.createTopic("t", []int32{1}, "cleanup.policy", policy, "internal.segment.bytes", "100000")
			for i := range 120 {
				n.keyed("t", 0, fmt.Sprint(i/2), slices.Repeat([]byte("v"), 1000))
			}
			time.Sleep(time.Hour)
			require.Equal(t, policy == "compact", n.replica("t").Log().GapsBelow() > 0)
			addedReads := func(mode readfilter.Mode) int64 {
				view, req := consumerView{n.replica("t")}, partition.ReadRequest{MaxBytes: 1 << 20, UpTo: partition.HighWatermark}
				synctest.Wait()
				reads.Store(0)
				stored, err := view.ReadStored(req)
				require.NoError(t, err)
				stored.Release()
				usual := reads.Swap(0)
				res, from, err := view.read(unseen.next, req, mode)
				require.NoError(t, err)
				defer res.Release()
				require.False(t, from.filtered, "it is the same range of the same file")
				t.Logf("%s, mode %d: %d bytes take %d reads, and %d without the filter", policy, mode, res.Len(), reads.Load(), usual)
				return reads.Load() - usual
			}
			require.Zero(t, addedReads(readfilter.MarkEnd))
			require.Zero(t, addedReads(readfilter.WaitAtEnd))
			n.shutDown(false)
			n.start()
			time.Sleep(time.Minute)
			require.Zero(t, addedReads(readfilter.MarkEnd))
			require.Equal(t, policy == "compact", addedReads(readfilter.WaitAtEnd) > 0, "only the headers tell what an earlier run has left")
		})
	}
}
