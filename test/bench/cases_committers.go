package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	// Each of committerCount producers writes a record to each of three partitions, commits, and pauses.
	committerCount = 50
	busyPause      = 100 * time.Millisecond
)

// committers are the transactional producers of one cluster. They use TLS.
type committers []*kgo.Client

// withCommitters calls fn with the producers of each cluster, after a warm-up.
func (e *env) withCommitters(on map[kind]*mixCluster, fn func(map[kind]committers) error) error {
	all := map[kind]committers{}
	for _, k := range e.brokers() {
		c := on[k]
		topic, err := e.ensureTopic(c, c.newName(), clusterNodes, nil)
		if err != nil {
			return err
		}
		for range committerCount {
			producer, err := newProducer(topic, append(c.overTLS().kgo(), quickRetries, kgo.TransactionalID(c.newName()))...)
			if err != nil {
				return err
			}
			defer producer.Close()
			all[k] = append(all[k], producer)
		}
		for _, length := range []time.Duration{0, e.warmUpTime(c)} { // The first transactions wait for the coordinators' topic.
			if _, err := all[k].run(e.ctx, busyPause, length); err != nil {
				return fmt.Errorf("warm %s up: %w", k, err)
			}
		}
	}
	return fn(all)
}

// run returns how long each transaction took. Every producer commits at least one.
func (producers committers) run(ctx context.Context, pause, length time.Duration) ([]time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, length+mixLimit)
	defer cancel()
	running, ctx := errgroup.WithContext(ctx)
	var took latencies
	end := time.Now().Add(length)
	for _, producer := range producers {
		running.Go(func() error {
			for time.Sleep(rand.N(pause)); ; time.Sleep(pause) {
				var records []*kgo.Record
				for p := range int32(clusterNodes) {
					records = append(records, &kgo.Record{Partition: p, Value: make([]byte, batchValueBytes)})
				}
				begin := time.Now()
				err := commit(ctx, producer, records)
				took.add(time.Since(begin))
				if err != nil || time.Until(end) < pause {
					return err
				}
			}
		})
	}
	err := running.Wait()
	return took.all, err
}

// round is run with a measurement of the cluster.
func (producers committers) round(e *env, c *mixCluster, pause, length time.Duration) (s sample, took []time.Duration, err error) {
	s, err = e.measure(c.cluster, func() (_ int64, err error) {
		took, err = producers.run(e.ctx, pause, length)
		return 0, err
	})
	return s, took, err
}

// commit runs one transaction. It waits for each write before it sends the next.
func commit(ctx context.Context, producer *kgo.Client, writes ...[]*kgo.Record) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	for _, records := range writes {
		if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}

// commitFigures has the rounds of the committers.
type commitFigures struct{ cpu, rate, p50, p99, busy series }

// measure adds a round, and returns the number of its transactions.
func (f *commitFigures) measure(e *env, c *mixCluster, producers committers, pause, length time.Duration) (float64, error) {
	s, took, err := producers.round(e, c, pause, length)
	if err != nil {
		return 0, err
	}
	count := float64(len(took))
	f.cpu.add(c.kind, float64(s.cpu.Microseconds())/count)
	f.rate.add(c.kind, count/s.wall.Seconds())
	f.p50.add(c.kind, milliseconds(percentile(took, 0.5)))
	f.p99.add(c.kind, milliseconds(percentile(took, 0.99)))
	f.busy.add(c.kind, s.busyPercent())
	return count, nil
}

func (f *commitFigures) costRows(id, cell string) rows {
	return rows{
		f.cpu.in(row{id: id, what: cell + ": CPU time per transaction", unit: "µs", lower: true}),
		f.rate.in(row{id: id, what: cell + ": throughput", unit: "transactions/s"}),
	}
}

func (f *commitFigures) latencyRows(id, cell string) rows {
	return rows{
		f.p50.in(row{id: id, what: cell + ": p50 transaction time", unit: "ms", lower: true}),
		f.p99.in(row{id: id, what: cell + ": p99 transaction time", unit: "ms", lower: true}),
	}
}

// busyTransactions counts the connections that the brokers open to each other once the load is steady.
func busyTransactions(e *env) (rows, error) {
	const opened = `kbroker_connections_opened_total{listener="` + brokerListener + `"}`
	length := time.Duration(e.scaled(2000)) * time.Millisecond
	var figures commitFigures
	var connections series
	round := func(c *mixCluster, producers committers) error {
		before, err := c.metrics(e.ctx, opened)
		if err != nil {
			return err
		}
		count, err := figures.measure(e, c, producers, busyPause, length)
		if err != nil {
			return err
		}
		after, err := c.metrics(e.ctx, opened)
		if err == nil {
			connections.add(c.kind, 100*(after[0]-before[0])/count)
		}
		return err
	}
	err := e.withSecuredClusters(func(on map[kind]*mixCluster) error {
		return e.withCommitters(on, func(all map[kind]committers) error {
			for _, producers := range all { // The pools grow until they have seen the most requests that overlap.
				if _, err := producers.run(e.ctx, busyPause, 2*length); err != nil {
					return err
				}
			}
			return e.inTurn(e.brokers(), func(k kind) error { return round(on[k], all[k]) })
		})
	})
	const id, cell = "P2", busyCell
	out := append(figures.costRows(id, cell), figures.latencyRows(id, cell)...)
	return append(out, connections.in(row{id: id, what: cell + ": new connections between brokers for 100 transactions", lower: true, none: true})), err
}
