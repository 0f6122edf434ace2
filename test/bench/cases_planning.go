package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/test/bench/kcat"
	"github.com/kbroker/kbroker/test/bench/prices"
	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
)

// This case measures the prices in docs/deploy/planning.md on three busy nodes, and checks them on loads from which they do not come.

const (
	planningID, planningTopic = "planning", "planned"
	planningPartitions        = 99
	// planningWriters clients write at the same time. They keep the nodes busy, because a request costs several times as much
	// when it has the followers' fetches to itself.
	planningWriters = 36
	// planningTurns is how often a cluster gets each load in a round.
	planningTurns = 3
	// planningTolerance is by how much the formula may miss a load.
	planningTolerance = 1.0 / 3
)

// plannedLoad is the work of one turn. It has count requests or transactions, each with so many parts of a size. A part is
// a batch in a request, and otherwise a record.
type plannedLoad struct {
	name               string
	prepare            func(context.Context, *mixCluster, plannedLoad) (write func() error, err error)
	count, parts, size int
	groups             int
	tls, transactional bool
}

// plannedLoads begins with the loads of prices.Fit. The others check the result.
var plannedLoads = []plannedLoad{
	{name: "1 batch of 1 KB", prepare: prepareRequests, count: 7200, parts: 1, size: 1000},
	{name: "8 batches of 1 KB", prepare: prepareRequests, count: 2160, parts: 8, size: 1000},
	{name: "8 batches of 16 KB", prepare: prepareRequests, count: 720, parts: 8, size: 16_000},
	{name: "1 batch of 1 KB, three groups", prepare: prepareRequests, count: 7200, parts: 1, size: 1000, groups: 3},
	{name: "8 batches of 1 KB, three groups", prepare: prepareRequests, count: 2160, parts: 8, size: 1000, groups: 3},
	{name: "8 batches of 16 KB, three groups", prepare: prepareRequests, count: 720, parts: 8, size: 16_000, groups: 3},
	{name: "8 batches of 16 KB, three groups, TLS", prepare: prepareRequests, count: 720, parts: 8, size: 16_000, groups: 3, tls: true},
	{name: "transactions of 1 record", prepare: prepareTransactions, count: 1080, parts: 1, size: 1000, transactional: true},
	{name: "transactions of 20 small records", prepare: prepareTransactions, count: 360, parts: 20, size: 200, transactional: true},
	{name: "idempotent librdkafka with keys, one group", prepare: prepareKcat, count: 36_000, parts: 1, size: 1000, groups: 1},
	{
		name: "transactions of 6 records of 10 KB, two groups, TLS", prepare: prepareTransactions,
		count: 360, parts: 6, size: 10_000, groups: 2, tls: true, transactional: true,
	},
}

// plannedWork is what the brokers have done in the turns of a load, by their own metrics.
type plannedWork struct {
	plannedLoad
	prices.Work
}

func formulaRows(work []plannedWork) (out rows) {
	var fitted [prices.Loads]prices.Work
	for i := range fitted {
		fitted[i] = work[i].Work
	}
	f := prices.Fit(fitted)
	add := func(what string, microseconds float64) {
		out = append(out, row{id: planningID, what: what, kbroker: microseconds, unit: "µs", lower: true})
	}
	for i, p := range []prices.Price{f.Writing, f.Group} {
		who := []string{"writing: ", "each group: "}[i]
		add(who+"a Produce request", p.Request)
		add(who+"a batch", p.Batch)
		add(who+"a megabyte", p.Megabyte)
	}
	add("TLS: a megabyte", f.TLS)
	add("a transaction", f.Transaction)
	add("a partition in a transaction", f.Partition)
	for _, w := range work[prices.Loads:] {
		predicted := f.Predict(w.Work)
		what := fmt.Sprintf("%s: the formula gives %.2f of the CPU time, so it is off by", w.name, predicted/w.CPU)
		out = append(out, row{id: planningID, what: what, kbroker: 100 * math.Abs(predicted/w.CPU-1), unit: "%", lower: true, limit: math.Floor(100 * planningTolerance)})
	}
	return out
}

// planning gives the loads many short turns, so that all see the same states of a shared machine. The formula needs all of them.
func planning(e *env) (out rows, err error) {
	match, err := regexp.Compile(*onlyCells)
	if err != nil {
		return nil, fmt.Errorf("-cells: %w", err)
	}
	var work []plannedWork
	for _, l := range plannedLoads {
		if match.MatchString(l.name) {
			l.count = e.scaled(l.count/planningWriters) * planningWriters
			work = append(work, plannedWork{l, prices.Work{Groups: float64(l.groups), TLS: l.tls}})
		}
	}
	if len(work) == 0 {
		return nil, nil
	}
	client, err := e.addTLSListener()
	if err == nil {
		err = kcat.Install(e.ctx)
	}
	if err != nil {
		return nil, err
	}
	e.nodes, e.metrics = clusterNodes, true
	spent := make([]series, len(work))
	err = e.withBothClusters(func(both map[kind]*cluster) error { return e.takePlannedTurns(forMixes(both, client), work, spent) })
	if err != nil {
		return nil, err
	}
	for i, w := range work {
		r := row{id: planningID, what: w.name, kbroker: mean(spent[i].ours), yardstick: mean(spent[i].theirs), unit: "µs", lower: true}
		if r.yardstick > 0 {
			r.what += fmt.Sprintf(" (standard error %.3f)", spent[i].ratioError())
		}
		out = append(out, r)
	}
	if len(work) == len(plannedLoads) {
		out = append(out, formulaRows(work)...)
	}
	return out, nil
}

// takePlannedTurns adds kbroker's turns to work, and the cost of a request or transaction in every turn to spent.
func (e *env) takePlannedTurns(on map[kind]*mixCluster, work []plannedWork, spent []series) error {
	kinds := e.brokers()
	for turn := range 1 + planningTurns*e.rounds {
		slices.Reverse(kinds)
		for i := range work {
			for _, k := range kinds {
				sum := work[i]
				cpu, err := e.plannedTurn(on[k], &sum)
				if err != nil {
					return fmt.Errorf("%s: %s: %w", k, sum.name, err)
				}
				fmt.Fprintf(os.Stderr, "%s, %s, turn %d: %.0f µs\n", sum.name, k, turn, cpu/float64(sum.count))
				if turn == 0 { // Buffers, connections and the topic of transactions are new.
					continue
				}
				spent[i].add(k, cpu/float64(sum.count))
				if k == kbrokers {
					work[i] = sum
				}
			}
		}
	}
	return nil
}

// plannedTurn runs a load once, adds that to its work, and returns its microseconds of CPU time.
func (e *env) plannedTurn(on *mixCluster, w *plannedWork) (float64, error) {
	ctx, cancel := context.WithTimeout(e.ctx, startLimit)
	defer cancel()
	c, err := e.topicWithRecords(on, planningTopic, planningPartitions)
	if err == nil {
		err = yardsticks.TouchMemory(e.dir, int64(w.count*w.parts*w.size*clusterNodes))
	}
	if err != nil {
		return 0, err
	}
	write, err := w.prepare(ctx, on, w.plannedLoad)
	if err != nil {
		return 0, err
	}
	const ofTopic = `{topic="` + planningTopic + `"}`
	names := []string{`kbroker_request_seconds_count{api="Produce"}`, "kbroker_topic_appends_total" + ofTopic, "kbroker_topic_bytes_in_total" + ofTopic}
	before, err := c.metrics(ctx, names...)
	if err != nil {
		return 0, err
	}
	readers, err := startReadersAtEnd(ctx, on, w.plannedLoad)
	for _, r := range readers {
		defer r.Close()
	}
	if err != nil {
		return 0, err
	}
	s, err := e.measure(c, func() (int64, error) { return 0, w.run(write, readers) })
	if err != nil {
		return 0, err
	}
	after, err := c.metrics(ctx, names...)
	if err != nil {
		return 0, err
	}
	w.CPU += s.microsecondsFor(1)
	w.Requests += after[0] - before[0]
	w.Batches += after[1] - before[1]
	w.Megabytes += (after[2] - before[2]) / 1e6
	if w.transactional {
		w.Transactions += float64(w.count)
	}
	return s.microsecondsFor(1), nil
}

// recordsOfPart returns how many records a part has. A batch consists of records of 1 KB.
func (l plannedLoad) recordsOfPart() int {
	if l.transactional {
		return 1
	}
	return l.size / 1000
}

// run writes the load, and waits until each reader has all of it.
func (l plannedLoad) run(write func() error, readers []topicReader) error {
	var reading errgroup.Group
	for _, r := range readers {
		reading.Go(func() error { return r.Await(l.count * l.parts * l.recordsOfPart()) })
	}
	err := write()
	if err != nil {
		return err // The readers end with their context.
	}
	return reading.Wait()
}

func (l plannedLoad) routeTo(on *mixCluster, node int) route {
	if l.tls {
		return route{on.nodes[node].tlsAddr, on.tls}
	}
	return route{addr: on.nodes[node].addr}
}

func startReadersAtEnd(ctx context.Context, on *mixCluster, l plannedLoad) (readers []topicReader, err error) {
	way := l.routeTo(on, 0).kgo()
	cl, err := kgo.NewClient(way...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, planningTopic)
	if err == nil {
		err = ends.Error()
	}
	for err == nil && len(readers) < l.groups {
		var r topicReader
		r, err = newKgoReader(ctx, append(slices.Clone(way), kgo.ConsumePartitions(ends.KOffsets()))...)
		if err == nil {
			readers = append(readers, r)
		}
	}
	return readers, err
}

// prepareRequests gives each writer a connection to one node.
func prepareRequests(ctx context.Context, on *mixCluster, l plannedLoad) (func() error, error) {
	leaders, err := on.leader.leaders(planningTopic)
	if err != nil {
		return nil, err
	}
	led := make([][]int32, len(on.nodes))
	for p, id := range leaders {
		led[id-1] = append(led[id-1], int32(p))
	}
	var conns []*rawclient.Conn
	for writer := range planningWriters {
		c, err := l.routeTo(on, writer%len(led)).dial()
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { c.Close() })
		conns = append(conns, c)
	}
	return func() error {
		return withEachWriter(func(writer int) error { return l.sendRequests(conns[writer], led[writer%len(led)], writer) })
	}, nil
}

func withEachWriter(write func(writer int) error) error {
	var writers errgroup.Group
	for writer := range planningWriters {
		writers.Go(func() error { return write(writer) })
	}
	return writers.Wait()
}

// sendRequests sends one writer's share of the requests to some partitions in turn, with rawclient.ClientWindow of them in flight.
func (l plannedLoad) sendRequests(c *rawclient.Conn, partitions []int32, writer int) error {
	req := rawclient.ProduceRequest(planningTopic, 0, rawclient.BatchOf(l.recordsOfPart(), 1000))
	batches := slices.Repeat(req.Topics[0].Partitions, l.parts)
	req.Topics[0].Partitions = batches
	count := l.count / planningWriters
	for sent, answered := 0, 0; answered < count; {
		var err error
		if sent < count && sent-answered < rawclient.ClientWindow {
			for i := range batches {
				batches[i].Partition = partitions[((writer+sent)*l.parts+i)%len(partitions)]
			}
			_, err = c.Write(c.Frame(req))
			sent++
		} else {
			var answer []byte
			answer, err = c.Answer()
			err = cmp.Or(err, rawclient.Acknowledged(answer))
			answered++
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prepareKcat offers the whole load within a second, so that the nodes are busy. Idempotent producers have five requests in flight,
// as those of the other loads do.
func prepareKcat(ctx context.Context, on *mixCluster, l plannedLoad) (func() error, error) {
	each := l.count / planningWriters
	return func() error {
		return withEachWriter(func(int) error {
			return kcat.Produce(ctx, on.leader.addr, planningTopic, l.size, each, each, "enable.idempotence=true")
		})
	}, nil
}

// prepareTransactions lets each writer commit once, so that it has its producer id and its connections.
func prepareTransactions(ctx context.Context, on *mixCluster, l plannedLoad) (func() error, error) {
	var keys atomic.Int64
	commit := func(cl *kgo.Client, count int) error {
		var records []*kgo.Record
		for range count {
			records = append(records, &kgo.Record{Key: fmt.Append(nil, keys.Add(1)), Value: make([]byte, l.size)})
		}
		return commitRecords(ctx, cl, records)
	}
	var producers []*kgo.Client
	for writer := range planningWriters {
		cl, err := kgo.NewClient(append(l.routeTo(on, 0).kgo(), quickRetries, kgo.TransactionalID(fmt.Sprint("planned-", writer)),
			kgo.DefaultProduceTopic(planningTopic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableClientMetrics())...)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, cl.Close)
		producers = append(producers, cl)
	}
	write := func() error {
		return withEachWriter(func(writer int) (err error) {
			for i := 0; i < l.count/planningWriters && err == nil; i++ {
				err = commit(producers[writer], l.parts)
			}
			return err
		})
	}
	const recordsForAllNodes = 10
	return write, withEachWriter(func(writer int) error { return commit(producers[writer], recordsForAllNodes) })
}

func commitRecords(ctx context.Context, cl *kgo.Client, records []*kgo.Record) error {
	err := cl.BeginTransaction()
	if err == nil {
		err = cl.ProduceSync(ctx, records...).FirstErr()
	}
	if err == nil {
		err = cl.EndTransaction(ctx, kgo.TryCommit)
	}
	return err
}
