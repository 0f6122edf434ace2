package main

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/javatool"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
	"github.com/kbroker/kbroker/test/kbrokertest"
)

func TestProcessCPUAgreesWithGetrusage(t *testing.T) {
	before := ownCPU()
	got, err := yardsticks.ProcessCPU(os.Getpid())
	require.NoError(t, err)
	require.GreaterOrEqual(t, got, before-time.Millisecond)
	require.LessOrEqual(t, got, ownCPU()+time.Millisecond)
}

func TestMedianAndPercentile(t *testing.T) {
	require.Zero(t, median(nil))
	require.Equal(t, 2.0, median([]float64{9, 1, 2}))
	var d []time.Duration
	for i := range 100 {
		d = append(d, time.Duration(99-i))
	}
	require.Equal(t, time.Duration(50), percentile(d, 0.5))
	require.Equal(t, time.Duration(99), percentile(d, 1))
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		row                  row
		ratio, goal, verdict string
	}{
		{row{kbroker: 13, yardstick: 10, lower: true, target: 1.3}, "1.30", "<= 1.30x", "met"},
		{row{kbroker: 14, yardstick: 10, lower: true, target: 1.3}, "1.40", "<= 1.30x", "MISSED"},
		{row{kbroker: 8, yardstick: 10, target: 0.8}, "0.80", ">= 0.80x", "met"},
		{row{kbroker: 7, yardstick: 10, target: 0.8}, "0.70", ">= 0.80x", "MISSED"},
		{row{kbroker: 7, yardstick: 10}, "0.70", "", ""},
		{row{kbroker: 50, unit: "ms", lower: true, limit: 50}, "-", "<= 50 ms", "met"},
		{row{kbroker: 51, unit: "ms", lower: true, limit: 50}, "-", "<= 50 ms", "MISSED"},
	} {
		require.Equal(t, []string{c.ratio, c.goal, c.verdict}, []string{c.row.ratio(), c.row.goal(), c.row.verdict()}, "%+v", c.row)
	}
}

func TestTables(t *testing.T) {
	rs := rows{
		{id: "T1", what: "produce", kbroker: 1.5, yardstick: 2, unit: "CPU-s/GB", yardstickName: "prototype", lower: true, target: 1.3},
		{id: "T12", what: "RSS", kbroker: 20, unit: "MB", lower: true, limit: 30},
	}
	var text bytes.Buffer
	require.NoError(t, rs.print(&text))
	require.Contains(t, text.String(), machine())
	require.Regexp(t, `T1 +produce +1.5 CPU-s/GB +2 \(prototype\) +0.75 +<= 1.30x +met`, text.String())
	for v, want := range map[float64]string{485300: "485300", 99.96: "100.0", 12.34: "12.3", 0.6267: "0.627", 0: "0"} {
		require.Equal(t, want, figure(v))
	}
	o := options{rounds: 2, match: "T1 ", beside: "kafka"}
	require.Equal(t, `go run ./test/bench -beside kafka -rounds 2 -run "T1 "`, o.command())
}

// A mix counts the records of its time exactly, and every kind of client takes part.
func TestAMixRunsAllItsClients(t *testing.T) {
	k := kbrokertest.Start(t, "node.id=1", "group.initial.rebalance.delay.ms=0")
	self := &broker{addr: k.Addr(), cmd: &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}}
	on := &mixCluster{cluster: &cluster{nodes: []*broker{self}, leader: self}, created: map[string]bool{}}
	m := varied(everything, func(m *mix) { m.writers, m.rate, m.partitions, m.batchers = 2, 200, 3, 1 })
	s, err := (&env{ctx: t.Context(), scale: 0.001}).runMix(on, m, time.Second/2)
	require.NoError(t, err)
	require.EqualValues(t, 100, s.records)
	require.Positive(t, s.writeP99)
	cl, err := kgo.NewClient(kgo.SeedBrokers(k.Addr()))
	require.NoError(t, err)
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(t.Context(), compactedTopic)
	require.NoError(t, err)
	require.Positive(t, ends[compactedTopic][0].Offset)
}

// Each yardstick has its own targets.
func TestRowsTakeTheTargetOfTheirYardstick(t *testing.T) {
	made := func() rows { return rows{{target: 1.3, kafkaTarget: 0.5}, {yardstickName: "loop", target: 2}} }
	require.Equal(t, rows{{target: 1.3, kafkaTarget: 0.5, yardstickName: "prototype"}, {yardstickName: "loop", target: 2}}, made().against(prototypes))
	require.Equal(t, rows{{target: 0.5, kafkaTarget: 0.5, yardstickName: string(apacheKafka)}, {yardstickName: "loop"}}, made().against(apacheKafka))
}

// producerOutput is real output of kafka-producer-perf-test.
const producerOutput = "94529 records sent, 18905.8 records/sec (18.03 MB/sec), 1203.5 ms avg latency, 1576.0 ms max latency.\n" +
	"500000 records sent, 32598.774286 records/sec (31.09 MB/sec), 927.11 ms avg latency, 1594.00 ms max latency, 862 ms 50th, 1505 ms 95th, 1568 ms 99th, 1585 ms 99.9th.\n"

// The samples are real output of the clients.
func TestRatesOfClients(t *testing.T) {
	const rdkafka = "% 0 messages (0 bytes) consumed in 0ms: 0 msgs/s (0.00 MB/s)\n" +
		"% 500000 messages (500000000 bytes) consumed in 531ms: 941265 msgs/s (941.27 MB/s)\n% Average application fetch latency: 2us\n"
	n, err := lastNumber(rdkafkaRate, rdkafka)
	require.NoError(t, err)
	require.Equal(t, 941265.0, n)
	const produced = "% 496990 messages produced (496990000 bytes), 397980 delivered (offset 897979, 0 failed) in 1002ms: 397107 msgs/s and 397.11 MB/s, 340 produce failures, 99010 in queue, no compression\n" +
		"% 500000 messages produced (500000000 bytes), 500000 delivered (offset 999999, 0 failed) in 2007ms: 249022 msgs/s and 249.02 MB/s, 343 produce failures, 0 in queue, no compression\n"
	n, err = lastNumber(rdkafkaRate, produced)
	require.NoError(t, err)
	require.Equal(t, 249022.0, n)
	n, err = lastNumber(javaRate, producerOutput)
	require.NoError(t, err)
	require.Equal(t, 32598.774286, n)
	n, err = javatool.ConsumerRate("start.time, end.time, fetch.MB.sec, fetch.nMsg.sec\n2026-12-17 09:30:53:109, 2026-12-17 09:30:58:746, 110.0986, 115446.7790\n")
	require.NoError(t, err)
	require.Equal(t, 115446.779, n)
	for _, bad := range []string{"", "no such topic\n", "start.time, fetch.nMsg.sec\n"} {
		_, err := lastNumber(rdkafkaRate, bad)
		require.Error(t, err)
		_, err = javatool.ConsumerRate(bad)
		require.Error(t, err)
	}
}

// When an interval returns, a committing producer's transaction is complete, and a flushing producer's records are
// acknowledged.
func TestIntervalsAreTransactions(t *testing.T) {
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	require.NoError(t, err)
	defer k.Close()
	c := &cluster{topic: "t", leader: &broker{addr: k.ListenAddrs()[0]}}
	var sent int64
	for _, w := range []way{streaming, flushing, committing} {
		p, err := newKgoProducer(c, w, time.Millisecond)
		require.NoError(t, err)
		for _, d := range []time.Duration{0, 2 * time.Millisecond} {
			n, err := p.interval(t.Context(), d)
			require.NoError(t, err)
			require.Positive(t, n)
			sent += int64(n)
			if w != streaming {
				require.Zero(t, p.BufferedProduceRecords())
			}
			if w == committing {
				sent++ // the marker
			}
		}
		require.NoError(t, p.Flush(t.Context()))
		require.NoError(t, p.failed.Err())
		ends, err := kadm.NewClient(p.Client).ListCommittedOffsets(t.Context(), "t")
		require.NoError(t, err)
		o, _ := ends.Lookup("t", 0)
		require.Equal(t, sent, o.Offset)
		p.Close()
	}
}

func TestServingMeansALeader(t *testing.T) {
	name := "bench"
	resp := kmsg.NewPtrMetadataResponse()
	refused := func(topic string) {
		t.Helper()
		_, err := leadersOf(resp, topic)
		require.ErrorIs(t, err, errNotServing)
	}
	refused(name)
	topic := kmsg.NewMetadataResponseTopic()
	topic.Topic = &name
	for i := range int32(2) {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition, p.Leader = 1-i, -1
		topic.Partitions = append(topic.Partitions, p)
	}
	resp.Topics = append(resp.Topics, topic)
	refused(name)
	resp.Topics[0].Partitions[0].Leader = 1
	refused(name)
	resp.Topics[0].Partitions[1].Leader = 3
	leaders, err := leadersOf(resp, name)
	require.NoError(t, err)
	require.Equal(t, []int32{3, 1}, leaders)
	refused("another")
	resp.Topics[0].Partitions[0].ErrorCode = 5
	refused(name)
}

// A process that only listens does not serve.
func TestListeningIsNotServing(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := l.Addr().String()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.Close() // no answer
		}
	}()
	require.ErrorIs(t, serves(addr, "", time.Now().Add(time.Minute)), errNotServing)
	require.NoError(t, l.Close())
	<-done
	require.ErrorIs(t, serves(addr, "", time.Now().Add(time.Minute)), errNotServing)
}
