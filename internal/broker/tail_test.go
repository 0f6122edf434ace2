package broker

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
)

// noTailCache is for tests that recognize the work of a fetch by its file reads.
const noTailCache = "log.tail.cache.bytes=1"

// produceAll writes a record to each topic in one request, and calls before ahead of each append.
func (n *clusterNode) produceAll(topics []string, before func(i int)) {
	i, done := 0, make(chan []ProduceResult, 1)
	req := ProduceRequest{Acks: -1, Timeout: time.Hour, Version: 9, Convert: func(records []byte, _ *config.Topic) ([]byte, error) {
		before(i)
		i++
		return records, nil
	}}
	for _, name := range topics {
		req.Partitions = append(req.Partitions, ProducePartition{Topic: TopicRef{Name: name}, Records: batchOf(n.c.t, "x")})
	}
	n.b.Produce(n.c.t.Context(), req, func(results []ProduceResult) { done <- results })
	for _, res := range <-done {
		require.NoError(n.c.t, res.Err)
	}
}

// fetchesDuring counts the requests that followers send because of fn.
func (c *cluster) fetchesDuring(fn func()) int {
	var fetches atomic.Int32
	synctest.Wait()
	c.refused.Store(new(func(req kmsg.Request) bool {
		if req.Key() == kmsg.Fetch.Int16() {
			fetches.Add(1)
		}
		return false
	}))
	fn()
	synctest.Wait()
	return int(fetches.Load())
}

// consume fetches from an offset, and passes the records to send on the goroutine that would write them to the socket.
func (n *clusterNode) consume(topic string, offset int64, send func([]byte)) {
	req := FetchRequest{ReplicaID: -1, MinBytes: 1, MaxBytes: 1 << 20, MaxWait: time.Hour, Partitions: []FetchPartition{
		{Topic: TopicRef{Name: topic}, Offset: offset, MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}}
	n.b.Fetch(n.c.t.Context(), req, func(out []FetchedPartition) {
		records, _ := out[0].Read.Records.ReadAll()
		releaseAll(out)
		send(records)
	})
}

func TestReadersOfTheTailReadNoFile(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		n := c.nodes[1]
		var reads atomic.Int64
		n.onLogReads(func(string) { reads.Add(1) })
		c.createTopic("t", []int32{1, 2, 3})
		n.must("t", "first")
		reads.Store(0)
		for offset := int64(1); offset < 20; offset++ {
			n.must("t", "next")
			for range 3 {
				n.consume("t", offset, func(records []byte) { require.Contains(t, string(records), "next") })
			}
		}
		require.Zero(t, reads.Load())
		n.fetch("t", 19, func(r *FetchRequest) { r.ReplicaID = debugConsumer })
		require.Positive(t, reads.Load())
		require.Positive(t, n.metric("kbroker_tail_cache_bytes", "used"))
		require.Zero(t, c.nodes[2].metric("kbroker_tail_cache_bytes", "used"), "nobody reads there")
		time.Sleep(3 * time.Second)
		require.Zero(t, n.metric("kbroker_tail_cache_bytes", "used"))
	})
}

func TestAProduceRequestWakesEachFetchOnce(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, "num.replica.fetchers=1")
		n, topics := c.nodes[1], c.numberedTopics(10, []int32{1, 2, 3})
		time.Sleep(5 * time.Second)
		consumer := n.park(FetchRequest{ReplicaID: -1, MinBytes: 1, MaxWait: time.Hour}, true, topics...)
		require.Equal(t, 2, c.fetchesDuring(func() { n.produceAll(topics, func(int) { synctest.Wait() }) }))
		require.True(t, consumer.answered())
	})
}

// broker.W4
func TestAHangingProduceRequestHoldsUpNoOther(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "num.replica.fetchers=1")
		n, topics := c.nodes[1], c.numberedTopics(3, []int32{1, 2})
		time.Sleep(5 * time.Second)
		begin := time.Now()
		n.produceAll(topics[:2], func(i int) {
			if i == 1 { // The follower's wake-up for the first topic is held back.
				n.must(topics[2], "x")
				n.must(topics[0], "x")
			}
		})
		require.Equal(t, begin, time.Now())
	})
}

// broker.W4
func TestAFullSocketHoldsUpNoProducer(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2}} {
		run(t, func(t *testing.T) {
			c := newCluster(t, 2)
			n := c.nodes[1]
			c.createTopic("t", replicas)
			n.must("t", "first")
			socket, client := net.Pipe()
			defer client.Close()
			n.consume("t", 1, func(records []byte) { socket.Write(records) })
			begin := time.Now()
			n.must("t", "a", "b", "c")
			require.Equal(t, begin, time.Now())
			_, err := client.Read(make([]byte, 1))
			require.NoError(t, err, "the consumer's response was waiting")
		})
	}
}

// A follower's request acknowledges all its partitions before it reads any.
func TestAHangingReadHoldsUpNoAcknowledgement(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, noTailCache)
		n := c.nodes[1]
		disk := make(chan struct{})
		var hangs atomic.Bool
		n.onLogReads(func(path string) {
			if hangs.Load() && strings.Contains(path, "t0-0") {
				<-disk
			}
		})
		topics := c.numberedTopics(2, []int32{1, 2})
		time.Sleep(time.Second)
		c.setCut(2, 1, true)
		time.Sleep(time.Second)
		require.NoError(t, (<-n.produce("t0", "x", 1, time.Minute)).err)
		written := n.produce("t1", "x", -1, time.Minute)
		synctest.Wait() // The journal reads both writes back.
		consumer := n.park(FetchRequest{ReplicaID: -1, MinBytes: 1, MaxWait: time.Hour}, true, "t1")
		follower := n.watcher(asFollower, topics...)
		for offset, name := range topics {
			follower.parts[name].Offset, follower.parts[name].FollowerIncarnation = int64(offset), c.partition(name).Incarnations[1]
		}
		hangs.Store(true)
		answer := make(chan func() []FetchedPartition, 1)
		go func() { answer <- follower.begin(0) }()
		require.True(t, consumer.answered())
		require.Len(t, written, 1)
		require.Empty(t, answer)
		close(disk)
		require.Positive(t, (<-answer)()[0].size)
	})
}

// replication.F16
func TestAConsumerAtAFollowerDoesNotWaitForTheNextWrite(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.createTopic("t", []int32{1, 2, 3})
		time.Sleep(5 * time.Second)
		write := func() { c.nodes[c.partition("t").Leader].must("t", "x") }
		require.Equal(t, 2, c.fetchesDuring(write), "without consumers, each follower only acknowledges")
		consumer := c.nodes[3].watcher(asConsumer, "t")
		fetchesForARecord := func() int {
			time.Sleep(time.Second)
			consumer.settle()
			answer := consumer.begin(time.Hour)
			time.Sleep(2 * consumerMemory)
			begin, fetches := time.Now(), c.fetchesDuring(write)
			require.Positive(t, answer()[0].size)
			require.Equal(t, begin, time.Now())
			return fetches
		}
		require.Equal(t, 3, fetchesForARecord())
		c.nodes[1].shutDown(true)
		require.EqualValues(t, 2, c.partition("t").Leader)
		require.Equal(t, 2, fetchesForARecord())
		consumer.watch.Remove(&consumer.parts["t"].place)
		time.Sleep(2 * consumerMemory)
		require.Equal(t, 1, c.fetchesDuring(write), "the consumer has gone")
	})
}

func TestFollowersDoNotWaitForTheHighWatermarkDuringATakeover(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newTakeover(t, 2)
		c.createTopic("t", []int32{1, 2})
		time.Sleep(5 * time.Second)
		answer := c.nodes[2].watcher(asConsumer, "t").begin(time.Hour)
		require.Equal(t, 1, c.fetchesDuring(func() { c.nodes[1].must("t", "x") }))
		require.Positive(t, answer()[0].size)
	})
}
