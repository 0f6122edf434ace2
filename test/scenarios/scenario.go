package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// scenario is one way in which a replica or a consumer that was away may come to differ from the others.
type scenario struct {
	// name also names the scenario's topic, transactional id and consumer group.
	name string
	// title names the scenario in the demonstration, which plays only those that have one.
	title string
	// story is what happens, in a sentence.
	story string
	// topic is set if the scenario examines an internal topic. read then selects the relevant records.
	topic string
	read  reader
	// replicas are those that the topic begins with, all three unless set.
	replicas []int32
	// noDeadline is set if the topic has no max.compaction.lag.ms, so that kbroker keeps its tombstones for readers.
	noDeadline bool
	// The steps run in this order: before, with all brokers up; leaving, which starts work that the kill interrupts; while, with
	// one broker away; finally, once all scenarios have finished while; after, with all replicas in sync again.
	before, leaving, while, finally, after []step
	// superseded lines are removed even while a replica is away. needed lines must wait for that replica, unless it is released
	// and so starts empty when it returns.
	superseded, needed []string
	released           bool
	// right is what a read_committed consumer must find in the end. fault explains any other result.
	right values
	fault string
	// ask reads an internal topic's state through the API. Other topics are consumed.
	ask func(ctx context.Context, s *stage) (values, error)
	// since is the first major version of Apache Kafka that can run the scenario, empty for all.
	since string
}

func (s *scenario) topicName() string {
	if s.topic != "" {
		return s.topic
	}
	return s.name
}

// stage is the state of one scenario on a cluster.
type stage struct {
	*cluster
	*scenario
	// faulty marks brokers that remove tombstones and markers by time alone. On them every scenario must show its fault.
	faulty   bool
	narrator *play       // see tell
	skip     string      // why it is not played, empty when it is
	producer *kgo.Client // of its transactions, nil before the first one
	// began is the offset of the open transaction's first record, -1 when there is none; committed are those of committed ones.
	began     int64
	committed []int64
	settled   atomic.Bool        // the replicas that are there are as clean as they get while one is away
	seen      map[int32]*replica // what each replica serves after all are back
	led       map[int32]led      // what clients find while each of them leads
	cache     values             // what the scenario's consumer has stored, nil if it has none
	cachedTo  int64              // the next offset of a consumer without a group
	faults    []string           // the wrong data that replicas serve, described for a newcomer
	failures  []string           // what else did not go as it should have
}

// found notes faults, each once.
func (s *stage) found(faults ...string) {
	for _, f := range faults {
		if !slices.Contains(s.faults, f) {
			s.faults = append(s.faults, f)
		}
	}
}

func (s *stage) fail(format string, args ...any) {
	s.failures = append(s.failures, fmt.Sprintf(format, args...))
}

// readFrom reads the scenario's topic from one replica.
func (s *stage) readFrom(ctx context.Context, node int32) (*replica, error) {
	if s.mirror != nil && node == away {
		return s.mirror.readReplica(ctx, node, s.topicName(), s.read)
	}
	return s.readReplica(ctx, node, s.topicName(), s.read)
}

// awaitRead repeats readFrom until the replica answers. On a busy machine, a leader can change at any time.
func (s *stage) awaitRead(ctx context.Context, node int32) (r *replica, err error) {
	err = s.until(ctx, fmt.Sprintf("replica %d serves %s", node, s.topicName()), func() (err error) {
		r, err = s.readFrom(ctx, node)
		return err
	})
	return r, err
}
