package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
	"github.com/kbroker/kbroker/test/topicgen"
)

// produceTimed sends one batch at a time and returns how long each acknowledgement took.
func produceTimed(addr, topic string, records []byte, count int) ([]time.Duration, error) {
	c, err := rawclient.Dial(addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	steps := make([]time.Duration, 0, count)
	for range count {
		begin := time.Now()
		resp, err := c.RoundTrip(rawclient.ProduceRequest(topic, 0, records))
		if err != nil {
			return nil, err
		}
		if code := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
			return nil, fmt.Errorf("produce refused with error code %d", code)
		}
		steps = append(steps, time.Since(begin))
	}
	return steps, nil
}

// syncedProduce compares a topic that syncs every message with one on another kbroker, or else with a loop that writes and syncs the
// same batches.
func syncedProduce(e *env) (rows, error) {
	const count = 400
	small, large := rawclient.Batch(smallBatch, 1000), rawclient.Batch(largeBatch, 1000)
	var bulk, parallel, p50 series
	since := func(begin time.Time, bytes int) float64 { return float64(bytes) / 1e6 / time.Since(begin).Seconds() }
	measure := func(k kind, writeLarge func() error, writeSmall func() ([]time.Duration, error)) error {
		begin := time.Now()
		if err := writeLarge(); err != nil {
			return err
		}
		bulk.add(k, since(begin, count*len(large)))
		steps, err := writeSmall()
		if err == nil {
			p50.add(k, milliseconds(percentile(steps, 0.5)))
		}
		return err
	}
	err := e.inTurn([]kind{kbrokers, e.beside}, func(k kind) error {
		if k == prototypes {
			return measure(k, func() error { _, err := yardsticks.WriteAndSync(e.dir, large, count); return err },
				func() ([]time.Duration, error) { return yardsticks.WriteAndSync(e.dir, small, count) })
		}
		return e.withCluster(k, map[string]*string{"flush.messages": new("1")}, func(c *cluster) error {
			err := measure(k, func() error { _, err := produceRaw(c.leader.addr, c.topic, large, count, 4); return err },
				func() ([]time.Duration, error) { return produceTimed(c.leader.addr, c.topic, small, count) })
			if err != nil {
				return err
			}
			begin := time.Now()
			err = c.produceInParallel(small, 4*count)
			parallel.add(k, since(begin, smallConnections*4*count*len(small)))
			return err
		})
	})
	const what, loop = "acks=all, flush.messages=1, ", "write+fdatasync loop"
	out := rows{
		bulk.in(row{id: "T7", what: what + "1 MB batches", unit: "MB/s", yardstickName: loop, target: 0.5}),
		p50.in(row{id: "T7", what: what + "16 KB batches, p50", unit: "ms", yardstickName: loop, lower: true, target: 4}),
		parallel.in(row{id: "T7", what: what + "16 KB batches on 8 connections", unit: "MB/s"}),
	}
	if e.beside == baselines {
		for i := range out {
			out[i].yardstickName, out[i].target = "", 1
		}
	}
	return out, err
}

// recovery kills a broker and times the start that has to scan its log, beside a loop that reads and sums the files.
func recovery(e *env) (rows, error) {
	var speed series
	err := e.inTurn([]kind{kbrokers}, func(k kind) error {
		return e.withCluster(k, nil, func(c *cluster) error {
			took, err := startKilled(e.ctx, c)
			if err != nil {
				return err
			}
			files, err := filepath.Glob(filepath.Join(c.leader.data, c.topic+"-0", "*.log"))
			if err != nil {
				return err
			}
			total, loop, err := yardsticks.ReadAndSum(files)
			speed.ours = append(speed.ours, float64(total)/1e9/took.Seconds())
			speed.theirs = append(speed.theirs, float64(total)/1e9/loop.Seconds())
			return err
		})
	})
	return rows{speed.in(row{id: "T9", what: "start after kill -9, log in page cache", unit: "GB/s", yardstickName: "read+CRC loop", target: 0.5})}, err
}

// recoveryOfBoth times the same start for both brokers.
func recoveryOfBoth(e *env) (rows, error) {
	var s series
	err := e.inTurn(e.brokers(), func(k kind) error {
		return e.withCluster(k, nil, func(c *cluster) error {
			took, err := startKilled(e.ctx, c)
			s.add(k, took.Seconds())
			return err
		})
	})
	what := fmt.Sprintf("start after kill -9, %d GB in page cache, to a leader's name", produceSize/1_000_000_000)
	return rows{s.in(row{id: "T9", what: what, unit: "s", lower: true})}, err
}

// startKilled fills a log, kills its broker and times the next start.
func startKilled(ctx context.Context, c *cluster) (time.Duration, error) {
	if _, err := produceRaw(c.leader.addr, c.topic, rawclient.Batch(largeBatch, 1000), produceSize/largeBatch, 8); err != nil {
		return 0, err
	}
	if err := c.leader.kill(); err != nil {
		return 0, err
	}
	return c.leader.start(ctx, c.topic)
}

const (
	idlePartitions = 10_000
	idlePerTopic   = 100
	idleTime       = 2 * time.Second
)

const (
	idleRSS       = "RSS idle"
	idleAnonymous = "anonymous memory idle"
)

// startEmpty times starts on an empty directory and measures the idle process.
func startEmpty(e *env) (rows, error) {
	var start, rss, anonymous, busy series
	err := e.inTurn(e.brokers(), func(k kind) error {
		return e.withNewCluster(k, func(c *cluster) error {
			took, err := c.leader.start(e.ctx, "")
			if err != nil {
				return err
			}
			start.add(k, milliseconds(took))
			idle, err := c.leader.rest()
			rss.add(k, idle.megabytes())
			anonymous.add(k, idle.anonymousMegabytes())
			busy.add(k, idle.percent())
			return err
		})
	})
	return rows{
		start.in(row{id: "T11", what: "start on an empty directory, to the first answer", unit: "ms", lower: true, limit: 50}),
		rss.in(row{id: "T12", what: idleRSS, unit: "MB", lower: true, limit: 30}),
		anonymous.in(row{id: "T12", what: idleAnonymous, unit: "MB", lower: true}),
		busy.in(row{id: "T12", what: "CPU idle", unit: "% of a core", lower: true}),
	}, err
}

// weights are the figures of a broker with many idle partitions.
type weights struct{ create, stop, start, rss, perPartition, busy series }

// startFull times starts with many partitions and measures the idle process.
func startFull(e *env) (rows, error) {
	e.once()
	var w weights
	err := e.inTurn(e.brokers(), func(k kind) error {
		return e.withNewCluster(k, func(c *cluster) error { return e.weigh(c, &w) })
	})
	return rows{
		w.start.in(row{id: "T11", what: "start with 10,000 partitions, clean, to a leader's name", unit: "ms", lower: true, limit: 2000}),
		w.rss.in(row{id: "T10", what: "RSS with 10,000 idle partitions", unit: "MB", lower: true}),
		w.perPartition.in(row{id: "T10", what: "of it for each partition", unit: "KiB", lower: true, limit: 2}),
		w.busy.in(row{id: "T10", what: "CPU idle with 10,000 partitions", unit: "% of a core", lower: true}),
		w.create.in(row{id: "T11", what: "create a topic of 100 partitions", unit: "ms", lower: true}),
		w.stop.in(row{id: "T11", what: "stop with 10,000 partitions", unit: "ms", lower: true}),
	}, err
}

func (e *env) weigh(c *cluster, w *weights) error {
	b := c.leader
	if _, err := b.start(e.ctx, ""); err != nil {
		return err
	}
	bare, err := b.rss()
	if err != nil {
		return err
	}
	begin := time.Now()
	for _, name := range idleTopics() {
		if err := createTopics(e.ctx, b.addr, idlePerTopic, 1, nil, name); err != nil {
			return err
		}
	}
	w.create.add(c.kind, milliseconds(time.Since(begin))/(idlePartitions/idlePerTopic))
	if err := b.stop(); err != nil {
		return err
	}
	took, err := b.start(e.ctx, slices.Max(idleTopics()))
	if err != nil {
		return err
	}
	w.start.add(c.kind, milliseconds(took))
	idle, err := b.rest()
	if err != nil {
		return err
	}
	w.busy.add(c.kind, idle.percent())
	w.rss.add(c.kind, idle.megabytes())
	w.perPartition.add(c.kind, float64(idle.rss-bare)/1024/idlePartitions)
	begin = time.Now()
	err = b.stop()
	w.stop.add(c.kind, milliseconds(time.Since(begin)))
	return err
}

func idleTopics() []string { return topicNames(idlePartitions/idlePerTopic, topicgen.Random) }

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }

// rest leaves the process alone for a while and returns what it used meanwhile.
func (b *broker) rest() (s sample, err error) {
	before, err := b.cpu()
	if err != nil {
		return s, err
	}
	time.Sleep(idleTime) // the idle time is the measurement
	after, err := b.cpu()
	if err != nil {
		return s, err
	}
	s.wall, s.cpu = idleTime, after-before
	if s.anonymous, err = b.anonymous(); err != nil {
		return s, err
	}
	s.rss, err = b.rss()
	return s, err
}
