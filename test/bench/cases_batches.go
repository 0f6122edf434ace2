package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

const (
	batchPartitions, batchValueBytes = 120, 200
	// A round has batchTurns short turns for each cluster, so that both see the same state of a shared machine.
	batchTurns, requestsPerTurn = 6, 200
)

// batchCell is one idempotent producer with one request in flight. That fixes the batching, so the counts repeat.
// Each batch has one record.
type batchCell struct {
	perRequest, consumers int
	// These rows hold the targets. The ratios refer to release 0.4.0.
	cpu, reads, allocations, bytes row
}

var batchCells = []batchCell{
	{perRequest: 4, consumers: 1, cpu: row{target: 0.7}},
	{perRequest: 30, consumers: 1, cpu: row{target: 0.6}, reads: row{limit: 1.5}, allocations: row{target: 0.5}, bytes: row{target: 1.0 / 3}},
	// A consumer that is served from files adds one read call for each batch. Its requests alone add about 0.1.
	{perRequest: 30, consumers: 5, reads: row{limit: 1.5}},
}

func (c batchCell) name() string {
	return fmt.Sprintf("%d in a request, read by %d", c.perRequest, c.consumers)
}

// smallBatches measures what all three nodes together spend on a small batch.
func smallBatches(e *env) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	err = e.withSecuredClusters(func(on map[kind]*mixCluster) error {
		for _, cell := range batchCells {
			if !match.MatchString(cell.name()) {
				continue
			}
			rs, err := e.measureBatches(on, cell)
			if err != nil {
				return fmt.Errorf("%s: %w", cell.name(), err)
			}
			out = append(out, rs...)
		}
		return nil
	})
	return out, err
}

func (e *env) measureBatches(on map[kind]*mixCluster, cell batchCell) (rows, error) {
	loads := map[kind]*batchLoad{}
	for _, k := range e.brokers() {
		loads[k] = &batchLoad{batchCell: cell, on: on[k], requests: e.scaled(requestsPerTurn)}
		defer loads[k].close(e.ctx)
		if err := loads[k].start(e.ctx); err != nil {
			return nil, err
		}
	}
	for _, l := range loads {
		var err error
		if l.before, err = l.counters(e.ctx); err != nil {
			return nil, err
		}
	}
	var cpu, reads, allocations, bytes series
	turns := e.rounds * batchTurns
	err := (&env{rounds: turns}).inTurn(e.brokers(), func(k kind) error {
		l := loads[k]
		s, err := l.on.measure(func() (int64, error) { return 0, l.turn(e.ctx) })
		cpu.add(k, float64(s.cpu.Microseconds())/l.batches())
		return err
	})
	if err != nil {
		return nil, err
	}
	for k, l := range loads {
		after, err := l.counters(e.ctx)
		if err != nil {
			return nil, err
		}
		for i, s := range []*series{&allocations, &bytes, &reads} {
			s.add(k, (after[i]-l.before[i])/l.batches()/float64(turns))
		}
	}
	if e.profiles != "" {
		err = loads[kbrokers].profile(e.ctx, e.profiles)
	}
	named := func(s series, r row, what, unit string) row {
		r.id, r.what, r.unit, r.lower = "P1", fmt.Sprintf("a small batch, %s: %s", cell.name(), what), unit, true
		r.kbroker, r.yardstick = mean(s.ours), mean(s.theirs) // A median would leave out rare work, such as a garbage collection.
		return r
	}
	return rows{named(cpu, cell.cpu, "CPU", "µs"), named(reads, cell.reads, "read calls", ""),
		named(allocations, cell.allocations, "allocations", ""), named(bytes, cell.bytes, "allocated", "B")}, err
}

// batchLoad has the clients of a cell on one cluster.
type batchLoad struct {
	batchCell
	on *mixCluster
	// requests is the length of a turn.
	requests   int
	producer   *rawclient.Conn
	producerID int64
	// sent counts the batches, which go to the partitions in rotation.
	sent    int
	readers []*kgo.Client
	// before has the counters at the start of the measurement.
	before []float64
}

func (l *batchLoad) batches() float64 { return float64(l.requests * l.perRequest) }

// start connects the clients, and takes a turn that fills the brokers' sessions and buffers.
func (l *batchLoad) start(ctx context.Context) (err error) {
	if err := l.on.createTopicAtFirstNode(ctx, batchPartitions); err != nil {
		return err
	}
	for range l.consumers {
		reader, err := l.on.newConsumer()
		if err != nil {
			return err
		}
		l.readers = append(l.readers, reader)
	}
	if l.producerID, _, err = l.readers[0].ProducerID(ctx); err != nil {
		return err
	}
	if l.producer, err = l.on.overTLS().dial(); err != nil {
		return err
	}
	return l.turn(ctx)
}

func (l *batchLoad) close(ctx context.Context) {
	for _, reader := range l.readers {
		reader.Close()
	}
	if l.producer != nil {
		l.producer.Close()
		l.on.deleteTopic(ctx) // The next cell's followers are to fetch only its own partitions.
	}
}

// turn returns when every consumer has read all that it wrote.
func (l *batchLoad) turn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, mixLimit)
	defer cancel()
	running, ctx := errgroup.WithContext(ctx)
	for _, reader := range l.readers {
		running.Go(func() error { return awaitRecords(ctx, reader, l.requests*l.perRequest) })
	}
	running.Go(func() (err error) {
		for i := 0; i < l.requests && err == nil; i++ {
			err = l.produce()
		}
		return err
	})
	return running.Wait()
}

func awaitRecords(ctx context.Context, consumer *kgo.Client, count int) error {
	for count > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		count -= fetches.NumRecords()
	}
	return nil
}

func (l *batchLoad) produce() error {
	req := rawclient.ProduceRequest(l.on.topic, 0, nil)
	partitions := make([]kmsg.ProduceRequestTopicPartition, l.perRequest)
	for i := range partitions {
		partitions[i].Partition, partitions[i].Records = int32(l.sent%batchPartitions), idempotentBatch(l.producerID, l.sent/batchPartitions)
		l.sent++
	}
	req.Topics[0].Partitions = partitions
	resp, err := l.producer.RoundTrip(req)
	if err != nil {
		return err
	}
	for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return err
}

// idempotentBatch returns a batch of one record with the present time, in the producer's first epoch.
func idempotentBatch(producerID int64, sequence int) []byte {
	const crcAt, attributesAt, firstTimeAt, maxTimeAt, producerAt, epochAt, sequenceAt = 17, 21, 27, 35, 43, 51, 53
	b, now := rawclient.BatchOf(1, batchValueBytes), uint64(time.Now().UnixMilli())
	binary.BigEndian.PutUint64(b[firstTimeAt:], now)
	binary.BigEndian.PutUint64(b[maxTimeAt:], now)
	binary.BigEndian.PutUint64(b[producerAt:], uint64(producerID))
	binary.BigEndian.PutUint16(b[epochAt:], 0)
	binary.BigEndian.PutUint32(b[sequenceAt:], uint32(sequence))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// counters returns the allocations, their bytes and the read calls of all nodes. Reading them allocates too, so it is done only
// before the first turn and after the last.
func (l *batchLoad) counters(ctx context.Context) ([]float64, error) {
	counts, err := l.on.metrics(ctx, "go_memstats_mallocs_total", "go_memstats_alloc_bytes_total")
	if err != nil {
		return nil, err
	}
	reads, err := sum(l.on.nodes, (*broker).readCalls)
	return append(counts, float64(reads)), err
}

// profile keeps the load up while each node takes a CPU profile. It then saves each node's allocations since its start.
func (l *batchLoad) profile(ctx context.Context, dir string) (err error) {
	var profiling errgroup.Group
	for i, b := range l.on.nodes {
		path := filepath.Join(dir, fmt.Sprintf("batches%d-readers%d-node%d.pprof", l.perRequest, l.consumers, i+1))
		profiling.Go(func() error { return b.profile(ctx, path) })
	}
	for begin := time.Now(); time.Since(begin).Seconds() < float64(*profileSeconds) && err == nil; {
		err = l.turn(ctx)
	}
	return errors.Join(err, profiling.Wait())
}
