package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/topicgen"
)

// denseTrial measures three nodes that each have a replica of every partition. Every partition holds a record.
type denseTrial struct {
	*cluster
	sizeReport
	e      *env
	topics []string
}

func densePartitions(e *env) (rows, error) {
	t := &denseTrial{e: e, sizeReport: sizeReport{id: "S2"}}
	full := max(10*partitionsPerTopic, e.scaled(100_000))
	names := topicNames(full/partitionsPerTopic, topicgen.Random)
	e.nodes = 3
	err := e.withNewCluster(kbrokers, func(c *cluster) error {
		t.cluster = c
		if err := c.start(e.ctx); err != nil {
			return err
		}
		return t.grow(full, "partitions RF=3", func(from, to int) error {
			t.topics = names[:to/partitionsPerTopic]
			return inOrder(func() error { return t.fill(t.topics[from/partitionsPerTopic:]) }, t.idle, t.listAll, t.restart)
		})
	})
	return t.rows, err
}

func (t *denseTrial) fill(names []string) error {
	conn, err := rawclient.Dial(t.leader.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	s, err := t.e.measure(t.cluster, func() (int64, error) {
		for some := range slices.Chunk(names, partitionsPerRequest/partitionsPerTopic) {
			resp, err := conn.RoundTrip(createRequest(partitionsPerTopic, some...))
			if err != nil {
				return 0, err
			}
			if err := refusalIn(resp); err != nil {
				return 0, err
			}
			for _, b := range t.nodes {
				if err := t.awaitFullISR(b, some); err != nil {
					return 0, err
				}
			}
			if err := t.write(t.leader, some, partitionsPerTopic); err != nil {
				return 0, err
			}
		}
		return 0, nil
	})
	t.cost("create one and write to it, all nodes", milliseconds(s.cpu)/float64(len(names)*partitionsPerTopic), "CPU-ms", 0)
	return err
}

// write starts a client with idempotence and acks=all, and sends a record to the first partitions of each topic.
func (t *denseTrial) write(seed *broker, topics []string, partitions int32) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(seed.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	var records []*kgo.Record
	for _, topic := range topics {
		for p := range partitions {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, 100)})
		}
	}
	ctx, cancel := context.WithTimeout(t.e.ctx, startLimit)
	defer cancel()
	return cl.ProduceSync(ctx, records...).FirstErr()
}

// awaitFullISR asks for one topic at a time, because polling all of them would be a load of its own.
func (t *denseTrial) awaitFullISR(at *broker, topics []string) error {
	conn, err := rawclient.Dial(at.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	lags := func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(t.nodes) }
	return await(t.e.ctx, "all replicas are in sync", func() bool {
		for ; len(topics) > 0; topics = topics[1:] {
			resp, err := askMetadata(conn, topics[0])
			if err != nil || resp.Topics[0].ErrorCode != 0 || slices.ContainsFunc(resp.Topics[0].Partitions, lags) {
				return false
			}
		}
		return true
	})
}

// settling is the time in which a node saves its high watermarks and releases the memory of a burst.
const settling = 13 * time.Second

func (t *denseTrial) idle() error {
	const watching = 15 * time.Second // it includes a check of every ISR
	time.Sleep(settling)
	s, err := t.e.measure(t.cluster, func() (int64, error) { time.Sleep(watching); return 0, nil })
	if err != nil {
		return err
	}
	t.cost("idle, each node", s.percent()/float64(len(t.nodes)), "% of a core", 3)
	return t.weigh("RSS of the largest node at rest")
}

func (t *denseTrial) weigh(what string) error {
	var most int64
	for _, b := range t.nodes {
		rss, err := b.rss()
		if err != nil {
			return err
		}
		most = max(most, rss)
	}
	t.cost(what, float64(most)/1e6, "MB", 500)
	return nil
}

// listAll times the request with which some clients begin.
func (t *denseTrial) listAll() error {
	conn, err := rawclient.Dial(t.leader.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	begin := time.Now()
	resp, err := conn.RoundTrip(&kmsg.MetadataRequest{Version: 12})
	if err != nil {
		return err
	}
	t.cost("metadata of all topics", time.Since(begin).Seconds(), "s", 0)
	if n := len(resp.(*kmsg.MetadataResponse).Topics); n != len(t.topics) {
		return fmt.Errorf("%d of %d topics are listed", n, len(t.topics))
	}
	return nil
}

func (t *denseTrial) restart() error {
	victim := t.nodes[len(t.nodes)-1]
	victim.kill()
	begin := time.Now()
	took, err := victim.start(t.e.ctx, t.topics[0])
	if err != nil {
		return err
	}
	t.cost("start of a node after kill -9", took.Seconds(), "s", 10)
	if err := t.write(victim, t.topics[:1], 1); err != nil {
		return err
	}
	t.cost("first record of a client that starts at that moment", (time.Since(begin) - took).Seconds(), "s", 1)
	if err := t.awaitFullISR(victim, t.topics); err != nil {
		return err
	}
	t.cost("from that kill until all replicas are in sync", time.Since(begin).Seconds(), "s", 0)
	if err := t.weigh("RSS of the largest node at that moment"); err != nil {
		return err
	}
	_, err = t.e.measure(t.cluster, func() (int64, error) { return 0, nil }) // takes the profiles, if any are asked for
	return err
}
