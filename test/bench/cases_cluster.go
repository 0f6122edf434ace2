package main

import (
	"fmt"
	"time"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

const (
	clusterNodes     = 3
	replicatedCount  = 600_000
	replicatedRecord = rawclient.SteadyRecordBytes
)

// produceReplicated writes to a partition with three replicas, as fast as acks=all lets a client.
func produceReplicated(e *env) (rows, error) {
	e.nodes, e.writes = clusterNodes, clusterNodes*replicatedCount*(replicatedRecord+20)
	load := func(c *cluster) (int64, error) {
		return produceWithKgo(e.ctx, c, replicatedRecord, replicatedCount, withoutIdempotence...)
	}
	s, err := e.pair(load, nil, sample.cpuPerGB, sample.mbPerSecond)
	if err != nil {
		return nil, err
	}
	const what = "produce RF=3 acks=all, kgo, 1000 B records"
	return rows{
		s[0].in(row{id: "T3", what: what + ", all brokers", unit: "CPU-s/GB", lower: true, target: 1.5, kafkaTarget: 0.5}),
		s[1].in(row{id: "T3", what: what, unit: "MB/s", target: 0.75, kafkaTarget: 1.8}),
	}, nil
}

const (
	steadyRate  = 500 // per second
	steadyCount = 3000
	steadyWarm  = 200 // not counted: they set up connections, sessions and pools
)

// acknowledgeReplicated times acknowledgements of three replicas at a steady rate.
func acknowledgeReplicated(e *env) (rows, error) {
	e.nodes = clusterNodes
	return acknowledge(e)
}

// acknowledge times acknowledgements at a steady rate.
func acknowledge(e *env) (rows, error) {
	var steps []time.Duration
	load := func(c *cluster) (n int64, err error) {
		steps, err = rawclient.ProduceSteadily(c.leader.addr, c.topic, steadyCount, time.Second/steadyRate)
		return replicatedRecord * steadyCount, err
	}
	at := func(p float64) func(sample) float64 {
		return func(sample) float64 { return milliseconds(percentile(steps[steadyWarm:], p)) }
	}
	s, err := e.pair(load, nil, at(0.5), at(0.99), sample.percent)
	if err != nil {
		return nil, err
	}
	what := fmt.Sprintf("acks=all RF=%d, 1 KB at %d/s, ", max(1, e.nodes), steadyRate)
	p50 := row{id: "T4", what: what + "p50", unit: "ms", lower: true}
	p99 := row{id: "T4", what: what + "p99", unit: "ms", lower: true}
	if e.nodes == clusterNodes { // a single replica waits for no follower
		p50.target, p50.kafkaTarget = 1.5, 0.2
		p99.target, p99.kafkaTarget = 3, 0.2
	}
	return rows{s[0].in(p50), s[1].in(p99), s[2].in(row{id: "T4", what: what + "all brokers", unit: "% of a core", lower: true})}, nil
}
