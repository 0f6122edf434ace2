package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/test/bench/javatool"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
)

// These cases measure what consumers cost one node: kafka-consumer-perf-test on a backlog, and many consumers at the end of the log.

const (
	readSideID = "read side"
	// readBytes is the size of the values in a backlog. Its batches have the default size of the Java producer.
	readBytes      = 2_000_000_000
	readBatchBytes = 16 << 10

	tailingConsumers = 1000
	// tailersPerPartition consumers get each record, and one record is written every tailingPause.
	tailersPerPartition = 10
	tailingPause        = 10 * time.Millisecond
	tailingRecordBytes  = 1000
)

var readCases = []benchCase{{readSideID, readSide}}

// readCell is one load. size is that of a record in bytes.
type readCell struct {
	name               string
	size, groups       int
	tls, cold, tailing bool
}

var readCells = []readCell{
	{name: "100 B", size: 100, groups: 1},
	{name: "1 KB", size: 1000, groups: 1},
	{name: "1 KB, TLS", size: 1000, groups: 1, tls: true},
	{name: "1 KB, four groups", size: 1000, groups: 4},
	{name: "1 KB, cold cache", size: 1000, groups: 1, cold: true},
	{name: "tailing consumers", tailing: true},
}

// readTrial measures cells on a node of each kind.
type readTrial struct {
	env *env
	on  map[kind]*mixCluster
	// tools has a JVM for each group.
	tools []*javatool.Repeated
}

func readSide(e *env) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	client, err := e.addTLSListener()
	if err != nil {
		return nil, err
	}
	t := &readTrial{env: e}
	defer func() {
		for _, tool := range t.tools {
			tool.Stop()
		}
	}()
	err = e.withBothClusters(func(both map[kind]*cluster) error {
		t.on = forMixes(both, client)
		for _, c := range readCells {
			if !match.MatchString(c.name) || leftOut(c.name) {
				continue
			}
			measured, err := t.run(c)
			if err == nil && e.store != nil {
				err = e.store(rows{measured}.against(e.beside))
			}
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			out = append(out, measured)
		}
		return nil
	})
	return out, err
}

func (t *readTrial) run(c readCell) (row, error) {
	e := t.env
	result := row{id: readSideID, what: c.name + cpuMeasure, unit: "CPU-s/GB", lower: true, kafkaTarget: shareOfKafka}
	for len(t.tools) < c.groups {
		tool, err := javatool.Start(e.ctx, e.dir, "ConsumerPerformance")
		if err != nil {
			return result, err
		}
		t.tools = append(t.tools, tool)
	}
	for _, k := range e.brokers() {
		_, err := t.round(c, k, "first")
		warm := true
		if err == nil && k == apacheKafka {
			warm, err = e.repeatUntilWarm(t.on[k], func() (speedRound, error) { return t.round(c, k, "warm-up") })
		}
		if err != nil {
			return result, err
		}
		if !warm { // A lead over a JVM that is still compiling proves nothing.
			result.what += stillWarming
			result.kafkaTarget = 0
		}
	}
	var spent series
	err := e.inTurn(e.brokers(), func(k kind) error {
		r, err := t.round(c, k, "measured")
		spent.add(k, r.cpuPerGB)
		if err != nil || k != kbrokers || c.tls || c.tailing {
			return err
		}
		bare, err := t.sendBare(c)
		result.bare = append(result.bare, bare.cpuPerGB())
		result.bareTarget = shareOfBare
		return err
	})
	return spent.in(result), err
}

func (t *readTrial) round(c readCell, k kind, purpose string) (r speedRound, err error) {
	var s sample
	if c.tailing {
		s, err = t.tail(t.on[k])
	} else {
		s, err = t.readBacklog(c, t.on[k])
	}
	r.cpuPerGB = s.cpuPerGB()
	fmt.Fprintf(os.Stderr, "%s, %s, %s: %.3f CPU-s/GB in %.1fs\n", c.name, k, purpose, r.cpuPerGB, s.wall.Seconds())
	return r, err
}

func (c readCell) topic() string { return fmt.Sprint("read-", c.size) }

func (c readCell) folder(on *mixCluster, partition int) string {
	return filepath.Join(on.leader.data, fmt.Sprint(c.topic(), "-", partition))
}

// records returns the number of records in a cell's backlog. Each partition has enough for the bare program's pieces.
func (t *readTrial) records(c readCell) int {
	return max(t.env.scaled(readBytes), 2*fetchPiece*fullSpeedPartitions) / c.size
}

// prepareBacklog writes the cell's topic if it is new, and takes it out of the page cache if the cell is cold.
func (t *readTrial) prepareBacklog(c readCell, on *mixCluster) error {
	created, err := t.env.ensureTopic(on, c.topic(), fullSpeedPartitions, nil)
	if created != nil && err == nil {
		_, err = produceWithKgo(t.env.ctx, created, c.size, t.records(c), quickRetries,
			kgo.ProducerBatchMaxBytes(readBatchBytes), kgo.ProducerLinger(time.Second), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	}
	for p := 0; c.cold && err == nil && p < fullSpeedPartitions; p++ {
		err = evictLogs(c.folder(on, p))
	}
	return err
}

// readBacklog has new groups read the whole backlog at the same time.
func (t *readTrial) readBacklog(c readCell, on *mixCluster) (sample, error) {
	if err := t.prepareBacklog(c, on); err != nil {
		return sample{}, err
	}
	records := t.records(c)
	connection := []string{"--bootstrap-server", on.leader.addr}
	if c.tls {
		connection = []string{"--bootstrap-server", on.leader.tlsAddr, "--command-property", "security.protocol=SSL",
			"--command-property", "ssl.truststore.type=PEM", "--command-property", "ssl.truststore.location=" + t.env.trustStore()}
	}
	return t.env.measure(on.cluster, func() (int64, error) {
		var groups errgroup.Group
		for _, tool := range t.tools[:c.groups] {
			args := []string{"--topic", c.topic(), "--group", on.newName(), "--num-records", fmt.Sprint(records), "--timeout", "120000"}
			groups.Go(func() error {
				printed, err := tool.Run(append(args, connection...))
				if err != nil {
					return err
				}
				return checkConsumed(printed, records)
			})
		}
		return int64(c.groups) * int64(records) * int64(c.size), groups.Wait()
	})
}

// checkConsumed fails unless the tool has read all records, because it also prints a summary after a timeout.
func checkConsumed(printed string, records int) error {
	const recordsColumn = 4
	for line := range strings.Lines(printed) {
		if columns := strings.Split(line, ", "); len(columns) > recordsColumn && columns[recordsColumn] == strconv.Itoa(records) {
			return nil
		}
	}
	return fmt.Errorf("the consumer tool has not read all %d records: %s", records, printed)
}

// sendBare has the sendfile loop send kbroker's segments once.
func (t *readTrial) sendBare(c readCell) (sample, error) {
	s := sample{bytes: int64(t.records(c)) * int64(c.size)}
	for p := range fullSpeedPartitions {
		segments, err := filepath.Glob(filepath.Join(c.folder(t.on[kbrokers], p), "*.log"))
		if err != nil {
			return s, err
		}
		for _, segment := range segments {
			cpu, err := costOfSending(t.env.ctx, segment, c.cold)
			if err != nil {
				return s, err
			}
			s.cpu += cpu
		}
	}
	return s, nil
}

func costOfSending(ctx context.Context, file string, cold bool) (cpu time.Duration, err error) {
	info, err := os.Stat(file)
	if err != nil || info.Size() < fetchPiece {
		return 0, err
	}
	loop, err := yardsticks.StartSendfile(ctx, file)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, loop.Stop()) }()
	_, err = yardsticks.ReceivePieces(loop.Addr, fetchPiece) // The start of the process is not measured.
	if err == nil && cold {
		err = evictLogs(filepath.Dir(file))
	}
	before, beforeErr := yardsticks.ProcessCPU(loop.Cmd.Process.Pid)
	_, sendErr := yardsticks.ReceivePieces(loop.Addr, info.Size())
	after, afterErr := yardsticks.ProcessCPU(loop.Cmd.Process.Pid)
	return after - before, errors.Join(err, beforeErr, sendErr, afterErr)
}

// tail writes single records at a steady rate to a new topic, whose consumers have connected before.
func (t *readTrial) tail(on *mixCluster) (sample, error) {
	e := t.env
	ctx, cancel := context.WithTimeout(e.ctx, startLimit)
	defer cancel()
	partitions := e.scaled(tailingConsumers / tailersPerPartition)
	c, err := e.ensureTopic(on, on.newName(), partitions, nil)
	if err == nil {
		err = c.writeToEachPartition(ctx, int32(partitions))
	}
	if err != nil {
		return sample{}, err
	}
	producer, err := newProducer(c)
	if err != nil {
		return sample{}, err
	}
	defer producer.Close()
	var consumers []*kgo.Client
	for i := range partitions * tailersPerPartition {
		from := map[string]map[int32]kgo.Offset{c.topic: {int32(i % partitions): kgo.NewOffset().At(0)}}
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.leader.addr), kgo.ConsumePartitions(from), kgo.FetchMaxWait(tailWait), kgo.DisableClientMetrics())
		if err != nil {
			return sample{}, err
		}
		defer cl.Close()
		consumers = append(consumers, cl)
	}
	if err := pollEach(ctx, consumers, 1).Wait(); err != nil {
		return sample{}, err
	}
	const recordsPerPartition = 10
	return e.measure(c, func() (int64, error) {
		polls := pollEach(ctx, consumers, recordsPerPartition)
		tick := time.Tick(tailingPause)
		for i := range partitions * recordsPerPartition {
			<-tick
			r := &kgo.Record{Partition: int32(i % partitions), Value: make([]byte, tailingRecordBytes)}
			if err := producer.ProduceSync(ctx, r).FirstErr(); err != nil {
				return 0, err
			}
		}
		return int64(len(consumers) * recordsPerPartition * tailingRecordBytes), polls.Wait()
	})
}

// pollEach begins to read so many records with each consumer.
func pollEach(ctx context.Context, consumers []*kgo.Client, records int) *errgroup.Group {
	var polls errgroup.Group
	for _, cl := range consumers {
		polls.Go(func() error {
			for left := records; left > 0; {
				fetches := cl.PollFetches(ctx)
				if err := fetches.Err(); err != nil {
					return err
				}
				left -= fetches.NumRecords()
			}
			return nil
		})
	}
	return &polls
}
