package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

// produceClients measures each client with small and large records, and with acks=1 and acks=all.
func produceClients(e *env) (rows, error) {
	var out rows
	for _, cl := range clients {
		for _, size := range []int{100, 1000} {
			for _, acks := range []string{"1", "all"} {
				if size == 100 && acks == "1" {
					continue // see produceSmall
				}
				rs, err := e.produceClient(cl, size, acks)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", cl.name, err)
				}
				out = append(out, rs...)
			}
		}
	}
	return out, nil
}

func (e *env) produceClient(cl client, size int, acks string) (rows, error) {
	count := cl.records
	if size < 1000 {
		count *= 2
	}
	var rate float64
	var batches int
	load := func(c *cluster) (n int64, err error) {
		if rate, err = cl.produce(e.ctx, c, acks, size, count); err == nil {
			batches, err = c.countBatches()
		}
		return int64(size) * int64(count), err
	}
	s, err := e.pair(load, nil, func(sample) float64 { return rate }, sample.cpuPerGB, func(sample) float64 { return float64(count) / float64(batches) })
	if err != nil {
		return nil, err
	}
	what := fmt.Sprintf("produce, %s, %d B records, acks=%s", cl.name, size, acks)
	return rows{
		s[0].in(row{id: "T2", what: what, unit: "records/s", kafkaTarget: 1}),
		s[1].in(row{id: "T2", what: what, unit: "CPU-s/GB", lower: true}),
		s[2].in(row{id: "T2", what: what, unit: "records/batch"}),
	}, nil
}

// countBatches reads the leader's files. A client that is answered sooner may send smaller batches, which costs it more.
func (c *cluster) countBatches() (n int, err error) {
	names, err := filepath.Glob(filepath.Join(c.leader.data, c.topic+"-0", "*.log*"))
	for _, name := range names {
		f, err := os.Open(name)
		var head [rawclient.BatchOverhead]byte
		for at := int64(0); err == nil; at += rawclient.BatchOverhead + int64(binary.BigEndian.Uint32(head[8:])) {
			if _, err = f.ReadAt(head[:], at); err == nil {
				n++
			}
		}
		f.Close()
		if !errors.Is(err, io.EOF) {
			return 0, err
		}
	}
	return n, err
}

// produceSmall is the load in which the client is the limit. The brokers differ by less than two rounds do, so it takes five times as many.
func produceSmall(cl client) benchCase {
	return benchCase{"T2 small records of " + cl.name, func(e *env) (rows, error) {
		e.rounds *= 5
		return e.produceClient(cl, 100, "1")
	}}
}

// consumeClients has each client read a log from the page cache, in batches as producers make them.
func consumeClients(e *env) (rows, error) {
	const size = 1000
	var out rows
	for _, cl := range clients {
		fill := func(c *cluster) error {
			_, err := produceWithKgo(e.ctx, c, size, cl.records)
			return err
		}
		var rate float64
		load := func(c *cluster) (n int64, err error) {
			rate, err = cl.consume(e.ctx, c, cl.records)
			return size * int64(cl.records), err
		}
		s, err := e.pair(load, fill, func(sample) float64 { return rate }, sample.cpuPerGB)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", cl.name, err)
		}
		what := fmt.Sprintf("consume, %s, %d B records", cl.name, size)
		out = append(out,
			s[0].in(row{id: "T5", what: what, unit: "records/s"}),
			s[1].in(row{id: "T5", what: what, unit: "CPU-s/GB", lower: true}))
	}
	return out, nil
}
