package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	// coldBatches is the number of large batches in a cold topic.
	coldBatches = 1000
	// consumerFetch is the default of max.partition.fetch.bytes.
	consumerFetch = 1 << 20
	// coldReaders each read coldReaderRate bytes per second beside a producer.
	coldReaders, coldReaderRate = 20, 5e6
)

// withTier calls fn with the settings of a store in a new directory. They suit kbroker and Kafka's test plug-in alike.
func (e *env) withTier(fn func(settings []string) error) error {
	dir, err := e.fresh()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	settings := []string{
		"remote.log.storage.system.enable=true", "remote.log.storage.url=file://" + dir, "remote.log.manager.task.interval.ms=500",
		"log.retention.ms=-1", "log.retention.check.interval.ms=500", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=0",
	}
	if e.beside != apacheKafka {
		return fn(settings)
	}
	plugIn, err := kafka.TierPlugInSettings(e.ctx, dir)
	if err != nil {
		return err
	}
	return fn(append(settings, plugIn...))
}

// withTieredKbroker calls fn with a running cluster that has a store.
func (e *env) withTieredKbroker(fn func(*cluster) error) error {
	return e.withTier(func(settings []string) error {
		return e.withNewCluster(kbrokers, func(c *cluster) error {
			if err := c.start(e.ctx); err != nil {
				return err
			}
			return fn(c)
		}, settings...)
	})
}

func (c *cluster) withAdmin(fn func(*kadm.Client) error) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.leader.addr))
	if err != nil {
		return err
	}
	defer cl.Close()
	return fn(kadm.NewClient(cl))
}

// pollUntil repeats a question until it fails or its answer is yes.
func pollUntil(ctx context.Context, what string, done func() (bool, error)) error {
	for begin := time.Now(); time.Since(begin) < startLimit && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if ok, err := done(); ok || err != nil {
			return err
		}
	}
	return fmt.Errorf("gave up waiting for %s", what)
}

// coldTopic gives the cluster a new topic whose records are only in the tier, and returns its end offset.
func (e *env) coldTopic(c *cluster, batches int) (end int64, err error) {
	return e.uploadedTopic(c, batches, "local.retention.ms", (*kadm.Client).ListLocalLogStartOffsets, 0)
}

// warmTopic is coldTopic for records that are also on the disk.
func (e *env) warmTopic(c *cluster, batches int) (end int64, err error) {
	return e.uploadedTopic(c, batches, "remote.upload.interval.ms", (*kadm.Client).ListLatestRemoteOffsets, 1)
}

type listOffsets func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

// uploadedTopic fills a new topic, sets one of its delays to a second, and waits until an offset is at a distance from the end.
func (e *env) uploadedTopic(c *cluster, batches int, delay string, list listOffsets, distance int64) (end int64, err error) {
	e.n++
	c.topic = fmt.Sprint("cold-", e.n)
	if err := c.createTopic(e.ctx, map[string]*string{"remote.storage.enable": new("true"), "segment.bytes": new("268435456")}, 1); err != nil {
		return 0, err
	}
	if err := c.awaitWritable(); err != nil {
		return 0, err
	}
	if _, err := produceRaw(c.leader.addr, c.topic, rawclient.Batch(largeBatch, 1000), batches, rawclient.ClientWindow); err != nil {
		return 0, err
	}
	err = c.withAdmin(func(a *kadm.Client) error {
		if _, err := a.AlterTopicConfigs(e.ctx, []kadm.AlterConfig{{Name: delay, Value: new("1000")}}, c.topic); err != nil {
			return err
		}
		return pollUntil(e.ctx, "the effect of "+delay, func() (bool, error) {
			ends, endErr := a.ListEndOffsets(e.ctx, c.topic)
			reached, err := list(a, e.ctx, c.topic)
			end = ends[c.topic][0].Offset
			return reached[c.topic][0].Offset+distance == end, errors.Join(endErr, err, ends.Error(), reached.Error())
		})
	})
	return end, err
}

// readRangeOver reads the offsets from from up to to with a consumer's default limits. A rate of 0 is as fast as it can.
func readRangeOver(c *rawclient.Conn, topic string, from, to int64, bytesPerSecond float64) (bytes int64, err error) {
	req := rawclient.FetchRequest(topic, consumerFetch)
	at := &req.Topics[0].Partitions[0].FetchOffset
	*at = from
	for begin := time.Now(); *at < to; {
		if time.Since(begin) > startLimit {
			return bytes, fmt.Errorf("the read has not passed offset %d after %s", *at, startLimit)
		}
		if bytesPerSecond > 0 {
			time.Sleep(time.Duration(float64(bytes)/bytesPerSecond*1e9) - time.Since(begin))
		}
		if _, err := c.Write(c.Frame(req)); err != nil {
			return bytes, err
		}
		f, err := c.SkipFetch()
		if err != nil {
			return bytes, err
		}
		*at, bytes = max(*at, f.Next), bytes+int64(f.Bytes)
	}
	return bytes, nil
}

func (c *cluster) readRange(topic string, from, to int64, bytesPerSecond float64) error {
	_, err := route{addr: c.leader.addr}.raw(func(conn *rawclient.Conn) (int64, error) { return readRangeOver(conn, topic, from, to, bytesPerSecond) })
	return err
}

// coldInOrder reads a new topic in each round, so that no cache of a broker has its records. The store's files are in the page
// cache, so the figures show the brokers and not the disk.
func coldInOrder(e *env) (rows, error) {
	var rate, cpu series
	batches := e.scaled(coldBatches)
	e.writes = int64(batches) * largeBatch
	turn := func(c *cluster) (sample, error) {
		end, err := e.coldTopic(c, batches)
		if err = errors.Join(err, yardsticks.TouchMemory(e.dir, e.writes)); err != nil {
			return sample{}, err
		}
		// The bytes on the wire would include the parts of batches that are sent twice.
		return e.measure(c, func() (int64, error) { return e.writes + largeBatch, c.readRange(c.topic, 0, end, 0) })
	}
	err := e.withTier(func(settings []string) error {
		return e.withBothClusters(func(both map[kind]*cluster) error {
			for _, c := range both {
				if err := e.warmColdReads(c); err != nil {
					return fmt.Errorf("%s: %w\n%s", c.kind, err, c.leader.logTail())
				}
			}
			return e.inTurn(e.brokers(), func(k kind) error {
				s, err := turn(both[k])
				if err == nil {
					rate.add(k, s.mbPerSecond())
					cpu.add(k, s.cpuPerGB())
				}
				return err
			})
		}, settings...)
	})
	const what = "cold read in order from a directory, 1 MB batches"
	return rows{
		rate.in(row{id: "tier", what: what, unit: "MB/s", kafkaTarget: 2}),
		cpu.in(row{id: "tier", what: what, unit: "CPU-s/GB", lower: true}),
	}, err
}

// warmColdReads sends enough fetches to the tier that the JVM has compiled their code.
func (e *env) warmColdReads(c *cluster) error {
	const batches, passes = 100, 100
	end, err := e.coldTopic(c, batches)
	for pass := 0; pass < passes && err == nil; pass++ {
		err = c.readRange(c.topic, 0, end, 0)
	}
	return err
}

// coldLatency fetches single batches backwards, so that each is a download and nothing is read ahead. The directory has
// next to no latency, so the time is what the broker adds to that of a store.
func coldLatency(e *env) (out rows, err error) {
	err = e.withTieredKbroker(func(c *cluster) error {
		const apart = 3 // batches; a block of an object holds at most two
		batches := e.scaled(coldBatches)
		end, err := e.coldTopic(c, batches)
		if err != nil {
			return err
		}
		var took []time.Duration
		for at := end - 1; at > 0; at -= apart * end / int64(batches) {
			begin := time.Now()
			if err := c.readRange(c.topic, at, at+1, 0); err != nil {
				return err
			}
			took = append(took, time.Since(begin))
		}
		for _, goal := range [][2]float64{{50, 5}, {99, 20}} {
			out = append(out, row{id: "tier", what: fmt.Sprintf("connect and fetch one cold batch of 1 MB, p%g", goal[0]), unit: "ms",
				kbroker: percentile(took, goal[0]/100).Seconds() * 1000, lower: true, limit: goal[1]})
		}
		return nil
	})
	return out, err
}

// produceBesideColdReaders compares readers of different parts of a cold topic with readers of the disk: their cost, and what
// they do to a producer's latency.
func produceBesideColdReaders(e *env) (rows, error) {
	var alone, p99, cpu series
	batches := e.scaled(coldBatches)
	bytes := int64(batches) * largeBatch
	records := int(float64(bytes) / coldReaders / coldReaderRate * 1000) // one each millisecond while they read
	err := e.withTieredKbroker(func(c *cluster) error {
		hot := c.topic
		if err := errors.Join(c.createTopic(e.ctx, nil, 1), c.awaitWritable()); err != nil {
			return err
		}
		produce := func(into *series, k kind) error {
			took, err := rawclient.ProduceSteadily(c.leader.addr, hot, records, time.Millisecond)
			if err == nil {
				into.add(k, percentile(took, 0.99).Seconds()*1000)
			}
			return err
		}
		read := func(k kind, beside func() error) (sample, error) {
			newTopic := e.warmTopic
			if k == kbrokers {
				newTopic = e.coldTopic
			}
			end, err := newTopic(c, batches)
			if err = errors.Join(err, yardsticks.TouchMemory(e.dir, bytes)); err != nil {
				return sample{}, err
			}
			return e.measure(c, func() (int64, error) { return bytes, c.readInParts(end, beside) })
		}
		return e.inTurn([]kind{kbrokers, baselines}, func(k kind) error {
			s, err := read(k, func() error { return nil }) // The producer's CPU time would hide the difference.
			if err != nil {
				return err
			}
			cpu.add(k, s.cpuPerGB())
			if _, err := read(k, func() error { return produce(&p99, k) }); err != nil || k == kbrokers {
				return err
			}
			return produce(&alone, k)
		})
	})
	alone.ours = p99.ours
	const what, local = "20 cold readers of 5 MB/s each", "readers of the disk"
	return rows{
		cpu.in(row{id: "tier", what: what, unit: "CPU-s/GB", lower: true, target: 2, yardstickName: local}),
		p99.in(row{id: "tier", what: "produce p99 beside " + what, unit: "ms", lower: true, yardstickName: local}),
		alone.in(row{id: "tier", what: "produce p99 beside " + what, unit: "ms", lower: true, target: 1.2, yardstickName: "without them"}),
	}, err
}

// readInParts has each of coldReaders read its part of the topic, and runs another load meanwhile.
func (c *cluster) readInParts(end int64, beside func() error) error {
	var all errgroup.Group
	for i := range int64(coldReaders) {
		all.Go(func() error {
			time.Sleep(time.Duration(i) * time.Second * largeBatch / coldReaderRate / coldReaders) // not in step
			return c.readRange(c.topic, end*i/coldReaders, end*(i+1)/coldReaders, coldReaderRate)
		})
	}
	all.Go(beside)
	return all.Wait()
}

// newTieredReplicas adds a second replica to 100 partitions, whose leader has all records on its disk and not all in the tier.
func newTieredReplicas(e *env) (out rows, err error) {
	const partitions = 100
	e.nodes = 2
	err = e.withTieredKbroker(func(c *cluster) error {
		if err := c.fillFirstNode(e.ctx, partitions, e.scaled(10)); err != nil {
			return err
		}
		return c.withAdmin(func(a *kadm.Client) error {
			var moves kadm.AlterPartitionAssignmentsReq
			for p := range int32(partitions) {
				moves.Assign(c.topic, p, []int32{1, 2})
			}
			begin := time.Now()
			if answer, err := a.AlterPartitionAssignments(e.ctx, moves); errors.Join(err, answer.Error()) != nil {
				return errors.Join(err, answer.Error())
			}
			if err := pollUntil(e.ctx, "the new replicas", c.allInSync); err != nil {
				return err
			}
			took := time.Since(begin)
			dirs, err := a.DescribeAllLogDirs(e.ctx, nil)
			if err != nil {
				return err
			}
			what := fmt.Sprintf("new replicas of %d partitions of %d MB", partitions, e.scaled(10))
			out = rows{
				{id: "tier", what: what + " in sync", kbroker: took.Seconds(), unit: "s", lower: true, limit: 10},
				{id: "tier", what: what + " copy", kbroker: 100 * float64(dirs[2].Size()) / float64(dirs[1].Size()), unit: "%", lower: true, limit: 1},
			}
			return out[1].binding()
		})
	})
	return out, err
}

// fillFirstNode creates the topic with a tier and one replica, and writes large batches to each partition.
func (c *cluster) fillFirstNode(ctx context.Context, partitions int32, batches int) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: c.topic, NumPartitions: -1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "remote.storage.enable", Value: new("true")}, {Name: "segment.bytes", Value: new("4194304")},
	}}
	var records []*kgo.Record
	value := make([]byte, largeBatch)
	for p := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1}})
		for range batches {
			records = append(records, &kgo.Record{Partition: p, Value: value})
		}
	}
	cl, err := newProducer(c)
	if err != nil {
		return err
	}
	defer cl.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		return err
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}

// allInSync reports whether every node is in sync for every partition of the topic.
func (c *cluster) allInSync() (bool, error) {
	conn, err := rawclient.Dial(c.leader.addr)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	resp, err := askMetadata(conn, c.topic)
	if err != nil {
		return false, err
	}
	behind := func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(c.nodes) }
	return !slices.ContainsFunc(resp.Topics[0].Partitions, behind), kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}
