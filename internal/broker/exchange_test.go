package broker

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/protocol/record"
)

// quiet reduces the traffic of idle brokers, for tests that span days.
var quiet = []string{"replica.fetch.wait.max.ms=20000", "broker.heartbeat.interval.ms=60000", "broker.session.timeout.ms=180000"}

// An unreachable broker is retried, a deleted topic is forgotten, and an idle cluster sends nothing.
func TestOffsetExchangeIsSilentWithoutNews(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, quiet...)
		c.createTopic("t", []int32{1, 2, 3}, "cleanup.policy", "compact")
		time.Sleep(time.Hour)
		require.Zero(t, c.exchangesIn(3*time.Hour))

		c.setCut(1, 3, true)
		c.createTopic("u", []int32{1, 2, 3}, "cleanup.policy", "compact")
		time.Sleep(time.Hour)
		require.InDelta(t, 12, c.exchangesIn(time.Hour), 1, "only broker 3 is asked, every five minutes")
		c.deleteTopic("u")
		require.Zero(t, c.exchangesIn(time.Hour))
	})
}

// keyed appends one record to a topic whose segments hold one batch each.
func (n *clusterNode) keyed(topic string, partition int32, key string, value []byte) {
	b := record.NewBuilder(record.Options{})
	b.Add(time.Now().UnixMilli(), []byte(key), value)
	n.produceBuilt(topic, partition, b)
}

func (n *clusterNode) produceBuilt(topic string, partition int32, b *record.Builder) {
	batch, err := b.Finish()
	require.NoError(n.c.t, err)
	out := make(chan error, 1)
	n.b.Produce(n.c.t.Context(), ProduceRequest{Acks: 1, Timeout: time.Minute, Version: 9, Partitions: []ProducePartition{
		{Topic: TopicRef{Name: topic}, Partition: partition, Records: batch}}}, func(r []ProduceResult) { out <- r[0].Err })
	require.NoError(n.c.t, <-out)
}

// tiny are the settings of compacted topics with a batch to a segment.
var tiny = []string{"cleanup.policy", "compact", "max.compaction.lag.ms", distantDeadline, "internal.segment.bytes", "100", "min.cleanable.dirty.ratio", "0.01"}

func (n *clusterNode) limits(topic string) coord.Limits {
	_, limits := n.replica(topic).compaction.Offsets()
	return limits
}

// exchangesIn counts the requests about compaction offsets during the next d.
func (c *cluster) exchangesIn(d time.Duration) int64 {
	before := c.exchanges.Load()
	time.Sleep(d)
	return c.exchanges.Load() - before
}

// After any restart all replicas learn the limits again without a write.
func TestLimitsAreKnownAgainAfterARestart(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 3, quiet...)
		c.createTopic("t", []int32{1, 2, 3}, tiny...)
		for _, k := range []string{"a", "a", "b", "c"} {
			c.nodes[1].keyed("t", 0, k, []byte("v"))
		}
		everywhere := func() {
			t.Helper()
			time.Sleep(10 * time.Minute)
			for _, n := range c.nodes {
				require.Equal(t, coord.Limits{TombstonesBelow: 3, MarkersBelow: 3}, n.limits("t"), "broker %d", n.id)
			}
		}
		everywhere()
		for id := int32(3); id > 0; id-- {
			c.nodes[id].shutDown(false)
			c.nodes[id].start()
			everywhere()
		}
		c.setCut(1, 2, true)
		c.setCut(1, 3, true)
		time.Sleep(20 * time.Minute)
		c.setCut(1, 2, false)
		c.setCut(1, 3, false)
		everywhere()
	})
}

// createTopics makes topics of many partitions, on brokers 1 and 2 if there are two.
func (c *cluster) createTopics(first, count int, partitions int32, configs ...string) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis = 7, 600_000
	for i := range count {
		rt := kmsg.NewCreateTopicsRequestTopic()
		rt.Topic, rt.NumPartitions, rt.ReplicationFactor = fmt.Sprintf("t%d", first+i), partitions, int16(min(2, len(c.nodes)))
		for j := 0; j+1 < len(configs); j += 2 {
			rc := kmsg.NewCreateTopicsRequestTopicConfig()
			rc.Name, rc.Value = configs[j], &configs[j+1]
			rt.Configs = append(rt.Configs, rc)
		}
		req.Topics = append(req.Topics, rt)
	}
	for _, t := range c.admin(req).(*kmsg.CreateTopicsResponse).Topics {
		require.NoError(c.t, kerr.ErrorForCode(t.ErrorCode))
	}
}

// cpu is the processor time of this process so far.
func cpu(t testing.TB) time.Duration {
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkIdlePair measures two brokers that share 100,000 idle compacted partitions. One operation is one second. Replication is
// stopped, because its idle cost depends on fetch sessions, which this cluster lacks.
func BenchmarkIdlePair(b *testing.B) {
	c := newCluster(b, 2, "replica.lag.time.max.ms=3600000", "compaction.coordination.interval.ms=1000")
	for i := range 10 { // no more fit into a request
		c.createTopics(10*i, 10, 1000, tiny...)
	}
	for c.exchangesIn(5*time.Second) > 0 {
	}
	for _, n := range c.nodes {
		n.b.fetchers.Close()
	}
	was, said := heapInUse(), c.exchanges.Load()
	begin, used := time.Now(), cpu(b)
	for b.Loop() {
		time.Sleep(time.Second)
	}
	b.ReportMetric(100*(cpu(b)-used).Seconds()/time.Since(begin).Seconds(), "%core")
	b.ReportMetric(float64(c.exchanges.Load()-said), "exchanges")
	b.ReportMetric((heapInUse()-was)/1e6, "MB-grown")
}

// heapInUse is what is in use of the memory.
func heapInUse() float64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// BenchmarkIdlePartitions starts a broker with 10,000 partitions and tells how much memory it needs for each as long as nothing happens
// there. The cluster's metadata are not counted: this cluster keeps them outside of its brokers.
func BenchmarkIdlePartitions(b *testing.B) {
	const topics, partitions = 10, 1000
	c := newCluster(b, 1)
	c.createTopics(0, topics, partitions)
	n := c.nodes[1]
	for b.Loop() {
		b.StopTimer()
		n.shutDown(false)
		without := heapInUse()
		b.StartTimer()
		n.start()
		b.StopTimer()
		time.Sleep(2 * time.Second) // what only a start needs is gone by then
		b.ReportMetric((heapInUse()-without)/topics/partitions, "B/partition")
		b.StartTimer()
	}
}

// distantDeadline is a max.compaction.lag.ms of one year. It causes no pass, but tombstones then go as soon as no replica needs them.
const distantDeadline = "31536000000"
