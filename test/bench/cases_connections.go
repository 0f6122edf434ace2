package main

import (
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

// manyConnections compares a broker that has many idle connections with one that has none.
func manyConnections(e *env) (rows, error) {
	const otherFiles = 100
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return nil, err
	}
	idle := make([]net.Conn, min(uint64(max(10, e.scaled(20_000))), files.Cur-otherFiles))
	defer func() {
		for _, c := range idle {
			if c != nil {
				c.Close()
			}
		}
	}()
	r := &sizeReport{id: "S3"}
	err := e.withCluster(kbrokers, nil, func(crowded *cluster) error {
		return e.withCluster(kbrokers, nil, func(calm *cluster) error {
			return r.grow(len(idle), "idle connections", func(from, to int) error {
				if err := crowded.connect(idle[from:to]); err != nil {
					return err
				}
				return e.compareCrowded(crowded, calm, to, r)
			})
		})
	})
	return r.rows, err
}

// connect fills conns with connections that have been used like a client's, so that the broker's stacks and buffers have grown.
func (c *cluster) connect(conns []net.Conn) error {
	var g errgroup.Group
	g.SetLimit(32)
	records := rawclient.Batch(1000, 1000)
	for i := range conns {
		g.Go(func() (err error) {
			if conns[i], err = net.Dial("tcp", c.leader.addr); err != nil {
				return err
			}
			return useConnection(rawclient.Over(conns[i], 4096), c.topic, records)
		})
	}
	return g.Wait()
}

// useConnection sends a Metadata, a Produce, and a Fetch that has to wait.
func useConnection(c *rawclient.Conn, topic string, records []byte) error {
	if _, err := askLeaders(c, topic); err != nil {
		return err
	}
	resp, err := c.RoundTrip(rawclient.ProduceRequest(topic, 0, records))
	if err != nil {
		return err
	}
	written := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	_, err = c.RoundTrip(&kmsg.FetchRequest{Version: rawclient.FetchVersion, ReplicaID: -1, MaxWaitMillis: 1, MinBytes: fetchPiece, MaxBytes: fetchPiece, SessionEpoch: -1,
		Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: written.BaseOffset, CurrentLeaderEpoch: -1, PartitionMaxBytes: 1}}}}})
	return errors.Join(kerr.ErrorForCode(written.ErrorCode), err)
}

// compareCrowded loads both brokers in many short turns. It weighs them afterwards, when the collector's headroom is in use too.
func (e *env) compareCrowded(crowded, calm *cluster, conns int, r *sizeReport) error {
	const turns, requests = 10, 16_000
	records, took := rawclient.Batch(100, 100), map[kind]time.Duration{}
	for _, c := range []*cluster{crowded, calm} { // the first touch of the headroom would be counted as a loss
		if err := c.produceInParallel(records, max(requests, 10*conns)/smallConnections); err != nil {
			return err
		}
	}
	err := (&env{rounds: turns}).inTurn([]kind{kbrokers, baselines}, func(k kind) error {
		c, begin := calm, time.Now()
		if k == kbrokers {
			c = crowded
		}
		err := c.produceInParallel(records, requests/smallConnections)
		took[k] += time.Since(begin)
		return err
	})
	with, withErr := crowded.leader.rss()
	without, withoutErr := calm.leader.rss()
	r.cost("RSS for each", float64(with-without)/1e3/float64(conns), "KB", 20)
	r.add(row{what: "produce 100 B requests on 8 others", unit: "requests/s", yardstickName: "without them", target: 0.95,
		kbroker: turns * requests / took[kbrokers].Seconds(), yardstick: turns * requests / took[baselines].Seconds()})
	return errors.Join(err, withErr, withoutErr)
}
