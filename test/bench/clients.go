package main

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/bench/javatool"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/compat/librdkafka"
)

// client generates load on partition 0 of a cluster's topic. Rates are records per second as the client reports them, without
// its start-up time.
type client struct {
	name string
	// records is the number of 1000-byte records that the client sends or reads in a few seconds.
	records int
	produce func(ctx context.Context, c *cluster, acks string, size, count int) (rate float64, err error)
	consume func(ctx context.Context, c *cluster, count int) (rate float64, err error)
}

var clients = []client{
	{"kgo", 1_000_000, kgoProduce, kgoConsume},
	{"librdkafka", 1_000_000, rdkafkaProduce, rdkafkaConsume},
	{"Java", 300_000, javaProduce, javaConsume},
}

func kgoProduce(ctx context.Context, c *cluster, acks string, size, count int) (float64, error) {
	var opts []kgo.Opt
	if acks == "1" {
		opts = append([]kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck())}, withoutIdempotence...)
	}
	begin := time.Now()
	_, err := produceWithKgo(ctx, c, size, count, opts...)
	return float64(count) / time.Since(begin).Seconds(), err
}

func kgoConsume(ctx context.Context, c *cluster, count int) (float64, error) {
	return consumeWithKgo(ctx, c, count)
}

// consumeWithKgo reads count records and returns records per second.
func consumeWithKgo(ctx context.Context, c *cluster, count int, opts ...kgo.Opt) (float64, error) {
	fromStart := kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.topic: {0: kgo.NewOffset().AtStart()}})
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.leader.addr), fromStart}, opts...)...)
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	begin := time.Now()
	for n := 0; n < count; {
		fs := cl.PollFetches(ctx)
		if err := fs.Err(); err != nil {
			return 0, err
		}
		n += fs.NumRecords()
	}
	return float64(count) / time.Since(begin).Seconds(), nil
}

// rdkafkaRate reads the final rate that rdkafka_performance prints.
var rdkafkaRate = regexp.MustCompile(`(?m)^% \d+ messages .* in (\d+)ms: (\d+) msgs/s`)

func rdkafkaProduce(ctx context.Context, c *cluster, acks string, size, count int) (float64, error) {
	if acks == "all" {
		acks = "-1"
	}
	return rdkafka(ctx, c, "-P", "-a", acks, "-s", fmt.Sprint(size), "-c", fmt.Sprint(count))
}

func rdkafkaConsume(ctx context.Context, c *cluster, count int) (float64, error) {
	return rdkafka(ctx, c, "-C", "-o", "beginning", "-c", fmt.Sprint(count))
}

func rdkafka(ctx context.Context, c *cluster, args ...string) (float64, error) {
	cmd, err := librdkafka.Performance(ctx, io.Discard, append([]string{"-b", c.leader.addr, "-t", c.topic, "-p", "0"}, args...)...)
	if err != nil {
		return 0, err
	}
	out, err := kafka.Output(cmd, io.Discard)
	if err != nil {
		return 0, err
	}
	return lastNumber(rdkafkaRate, out)
}

// lastNumber parses the last group of a pattern's last match.
func lastNumber(pattern *regexp.Regexp, out string) (float64, error) {
	all := pattern.FindAllStringSubmatch(out, -1)
	if len(all) == 0 {
		return 0, fmt.Errorf("no rate is printed: %s", out[max(0, len(out)-500):])
	}
	last := all[len(all)-1]
	return strconv.ParseFloat(last[len(last)-1], 64)
}

var javaRate = regexp.MustCompile(`(?m)^\d+ records sent, ([\d.]+) records/sec`)

func javaProduce(ctx context.Context, c *cluster, acks string, size, count int) (float64, error) {
	return javaPerformance(ctx, c, size, count, "--command-property", "acks="+acks)
}

// javaPerformance sends records as fast as Apache Kafka's producer can.
func javaPerformance(ctx context.Context, c *cluster, size, count int, more ...string) (float64, error) {
	more = append([]string{"--record-size", fmt.Sprint(size)}, more...)
	out, err := javatool.Run(ctx, "ProducerPerformance", producerArguments(c.leader.addr, c.topic, count, more)...)
	if err != nil {
		return 0, err
	}
	return lastNumber(javaRate, out)
}

// producerArguments make kafka-producer-perf-test send without a limit on its rate.
func producerArguments(address, topic string, count int, more []string) []string {
	return append([]string{"--bootstrap-server", address, "--topic", topic, "--num-records", fmt.Sprint(count), "--throughput", "-1"}, more...)
}

func javaConsume(ctx context.Context, c *cluster, count int) (float64, error) {
	out, err := javatool.Run(ctx, "ConsumerPerformance", "--bootstrap-server", c.leader.addr, "--topic", c.topic, "--num-records", fmt.Sprint(count))
	if err != nil {
		return 0, err
	}
	return javatool.ConsumerRate(out)
}
