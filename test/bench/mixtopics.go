package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/bench/rawclient"
)

const (
	// maxTopicPartitions stays below what Apache Kafka creates in one request.
	maxTopicPartitions = 1000
	compactedTopic     = "mixed-compacted"
	// The backlog has backlogBytes at full scale, in batches of backlogBatch with records of backlogRecord bytes.
	backlogBytes, backlogBatch, backlogRecord = 1_000_000_000, 100_000, 1000
	// minSegmentBytes is the least that segment.bytes can be.
	minSegmentBytes = 1 << 20
)

// mixCluster is a cluster that runs one mix after the other. It keeps their topics for the next ones.
type mixCluster struct {
	*cluster
	// tls configures the clients of the TLS listener.
	tls     *tls.Config
	created map[string]bool
	// ends has the end of each partition of the writers before the current run.
	ends  map[string]map[int32]kgo.Offset
	names int
	// warm is set by warmUpTime.
	warm bool
}

// newName returns a name for a group or a transactional producer.
func (c *mixCluster) newName() string {
	c.names++
	return fmt.Sprint("mixed-", c.names)
}

// endsOf returns a copy of the ends of some topics.
func (c *mixCluster) endsOf(topics []string) map[string]map[int32]kgo.Offset {
	out := map[string]map[int32]kgo.Offset{}
	for _, t := range topics {
		out[t] = maps.Clone(c.ends[t])
	}
	return out
}

// topic names one of the writers' topics. Mixes with the same number of partitions share them.
func (m mix) topic(i int) string {
	return fmt.Sprintf("mixed-%d-%d", min(m.partitions, maxTopicPartitions), i)
}

func (m mix) topics() (names []string) {
	for i := 0; i*maxTopicPartitions < m.partitions; i++ {
		names = append(names, m.topic(i))
	}
	return names
}

func (m mix) backlogTopic() string { return fmt.Sprint("mixed-backlog-", m.segments) }

// prepareTopics creates what a mix needs and the cluster lacks, and finds the ends of the writers' partitions.
func (e *env) prepareTopics(c *mixCluster, m mix) error {
	configs := map[string]*string{}
	if m.synced {
		configs["flush.messages"] = new("1")
	}
	for _, name := range m.topics() {
		if _, err := e.ensureTopic(c, name, min(m.partitions, maxTopicPartitions), configs); err != nil {
			return err
		}
	}
	if m.compacting {
		configs := map[string]*string{
			"cleanup.policy": new("compact"), "segment.bytes": new(fmt.Sprint(minSegmentBytes)), "min.cleanable.dirty.ratio": new("0.1"),
		}
		if _, err := e.ensureTopic(c, compactedTopic, 1, configs); err != nil {
			return err
		}
	}
	if m.backfill != 0 {
		if err := e.ensureBacklog(c, m); err != nil {
			return err
		}
	}
	return e.findEnds(c, m)
}

// ensureTopic returns a topic that it has created, and nil for one that was there.
func (e *env) ensureTopic(c *mixCluster, name string, partitions int, configs map[string]*string) (*cluster, error) {
	if c.created[name] {
		return nil, nil
	}
	c.created[name] = true
	on := *c.cluster
	on.topic = name
	return &on, on.createTopic(e.ctx, configs, int32(partitions))
}

// ensureBacklog writes the backlog, which then lies in the page cache.
func (e *env) ensureBacklog(c *mixCluster, m mix) error {
	size := e.scaled(backlogBytes)
	segmentBytes := max(minSegmentBytes, size/m.segments+size/20/m.segments) // with room for the batches' overhead
	configs := map[string]*string{"retention.ms": new("-1"), "segment.bytes": new(fmt.Sprint(segmentBytes))}
	on, err := e.ensureTopic(c, m.backlogTopic(), 1, configs)
	if on == nil || err != nil {
		return err
	}
	if err := on.awaitWritable(); err != nil {
		return err
	}
	_, err = produceRaw(on.leader.addr, on.topic, rawclient.Batch(backlogBatch, backlogRecord), size/backlogBatch, rawclient.ClientWindow)
	syscall.Sync() // the disk would otherwise be busy with the backlog during the measurement
	return err
}

// findEnds waits until every partition of the writers answers.
func (e *env) findEnds(c *mixCluster, m mix) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].addr), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	return every(200*time.Millisecond).For(e.ctx, "the ends of the partitions", func(ctx context.Context) error {
		listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, m.topics()...)
		if err = cmp.Or(err, listed.Error()); err != nil {
			return err
		}
		c.ends = map[string]map[int32]kgo.Offset{}
		for _, topic := range m.topics() {
			c.ends[topic] = map[int32]kgo.Offset{}
		}
		listed.Each(func(o kadm.ListedOffset) { c.ends[o.Topic][o.Partition] = kgo.NewOffset().At(o.Offset) })
		return nil
	})
}
