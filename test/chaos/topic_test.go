package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// topicKind describes a topic and its clients. All topics get the same mix of new keys, updates and tombstones.
type topicKind struct {
	name       string
	partitions int32
	// configs are key=value, separated by spaces, and policy is what they mean.
	configs string
	policy  policy
	// transactional makes each round a transaction over all partitions, and aborts every third.
	transactional bool
	// consumed adds a consumer that has to get every record once and in order, also during faults.
	consumed bool
	// age backdates the records.
	age time.Duration
}

const (
	compacted = "cleanup.policy=compact "
	tiered    = "remote.storage.enable=true local.retention.ms=2000 "
	synced    = "flush.messages=1 "
	// archiveAge is more than the default retention, and less than that of nodeSettings.
	archiveAge = 10 * 24 * time.Hour
	// maxRecordBytes is more than a record takes in a batch of its own.
	maxRecordBytes = 200
	holdingGroup   = "cache"
)

var topicKinds = []topicKind{
	{name: "plain", partitions: 2, consumed: true},
	{name: "archive", partitions: 1, age: archiveAge},
	{name: "sized", partitions: 1, configs: "retention.bytes=8000", policy: policy{minRecords: 8000 / maxRecordBytes}},
	// With large segments, the cleaner would keep merging new records into the first, which then never expires.
	{name: "windowed", partitions: 1, configs: "cleanup.policy=compact,delete retention.ms=15000 internal.segment.bytes=1500",
		policy: policy{compact: true, maxAge: 15 * time.Second}},
	{name: "held", partitions: 1, configs: compacted + "compaction.coordination.groups=" + holdingGroup, policy: policy{compact: true, held: true}},
	{name: "compacted", partitions: 2, configs: compacted, policy: policy{compact: true}, transactional: true},
	{name: "tiered", partitions: 1, configs: tiered, transactional: true, consumed: true},
	{name: "tiered-compacted", partitions: 1, configs: tiered + compacted, policy: policy{compact: true}},
	{name: "synced-compacted", partitions: 2, configs: synced + compacted, policy: policy{compact: true}, transactional: true},
	{name: "synced-tiered", partitions: 1, configs: synced + tiered, consumed: true},
}

// topic is the workload of one topicKind.
type topic struct {
	topicKind
	c                  *chaos
	id                 kadm.TopicID
	producer, consumer *kgo.Client
	// batches counts what was sent to each partition. It goes on in a recreated topic, so that no value occurs twice.
	batches int
	// mu guards the ledgers unless the workloads are paused.
	mu      sync.Mutex
	ledgers []*ledger
}

func (c *chaos) topic(name string) *topic {
	return c.topics[slices.IndexFunc(c.topics, func(t *topic) bool { return t.name == name })]
}

func parseConfigs(text string) map[string]*string {
	configs := map[string]*string{}
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		configs[key] = &value
	}
	return configs
}

// create makes the topic, and returns once every running node knows it.
func (t *topic) create() {
	c, old := t.c, t.id
	c.await("the creation of "+t.name, func(ctx context.Context) error {
		_, err := c.admin.CreateTopic(ctx, t.partitions, nodeCount, parseConfigs(t.configs), t.name)
		return ignore(err, kerr.TopicAlreadyExists)
	})
	for n := range c.up {
		c.await("the id of "+t.name, func(ctx context.Context) (err error) {
			if t.id, err = c.topicID(ctx, n, t.name); err == nil && t.id == old {
				return errors.New("it is that of the deleted topic")
			}
			return err
		})
	}
	t.ledgers = nil
	for range t.partitions {
		t.ledgers = append(t.ledgers, &ledger{givenUp: map[int64]bool{}})
	}
	t.advanceHold()
	c.must(errors.Join(t.connectProducer(), t.connectConsumer()))
}

// ignore drops an error which means that an earlier attempt has succeeded.
func ignore(err, done error) error {
	if errors.Is(err, done) {
		return nil
	}
	return err
}

// advanceHold moves the holding group halfway to the end, so that there are always held tombstones and released ones.
func (t *topic) advanceHold() {
	if !t.policy.held {
		return
	}
	var offsets kadm.Offsets
	t.mu.Lock()
	for p, l := range t.ledgers {
		l.groupAt = (l.groupAt + l.end) / 2
		offsets.AddOffset(t.name, int32(p), l.groupAt, -1)
	}
	t.mu.Unlock()
	t.c.await("the holding group", func(ctx context.Context) error { return t.c.admin.CommitAllOffsets(ctx, holdingGroup, offsets) })
}

func (t *topic) end(p int32) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ledgers[p].end
}

// read returns what one replica serves. It fails while the replica has not decided everything below an offset.
func (t *topic) read(ctx context.Context, n *kafka.Node, p int32, upTo int64) (view, error) {
	return t.readWith(ctx, t.c.client, n, p, upTo)
}

func (t *topic) readWith(ctx context.Context, client *kgo.Client, n *kafka.Node, p int32, upTo int64) (view, error) {
	replica := audit.Replica{Client: client, Topic: t.name, TopicID: t.id, Partition: p, Broker: n.ID}
	last, err := replica.Fetch(ctx, upTo)
	if errors.Is(err, audit.ErrOutOfRange) && t.transactional { // the log may start after the last marker
		last, err = replica.Fetch(ctx, upTo+1)
	}
	if err != nil {
		return view{}, err
	}
	if last.LastStable < upTo {
		return view{}, fmt.Errorf("partition %d has %+v, and records up to %d were acknowledged", p, last.Bounds, upTo)
	}
	v, decoder := view{start: last.LogStart}, record.NewDecoder(1<<20)
	defer decoder.Release()
	next, _, err := replica.Read(ctx, v.start, func(batch audit.Entry) error {
		if batch.Aborted || batch.IsControl() {
			return nil
		}
		for r, err := range batch.Records(decoder) {
			if err != nil {
				return err
			}
			if r.Offset >= v.start {
				v.entries = append(v.entries, entry{r.Offset, string(r.Key), string(r.Value), r.Timestamp})
			}
		}
		return nil
	})
	if v.at = time.Now(); err == nil && next < upTo {
		err = fmt.Errorf("partition %d ends at %d, and records up to %d were acknowledged", p, next, upTo)
	}
	return v, err
}

func (t *topic) check(ctx context.Context, n *kafka.Node) error {
	for p := range t.partitions {
		if _, err := t.judge(ctx, n, p, t.policy); err != nil {
			return err
		}
	}
	return t.checkLookups(ctx, n)
}

// judge compares a replica with its ledger. A reader that is slower than delete.retention.ms may get a value and miss its tombstone,
// so that verdict counts only if the next reading has it too.
func (t *topic) judge(ctx context.Context, n *kafka.Node, p int32, allowed policy) (view, error) {
	for previous := ""; ; {
		v, err := t.read(ctx, n, p, t.end(p))
		if err != nil {
			return v, err
		}
		if err = t.ledgers[p].judge(v, allowed); err == nil {
			return v, nil
		}
		if !errors.Is(err, errDeletedKey) || err.Error() == previous {
			return v, fmt.Errorf("partition %d: %w", p, err)
		}
		previous = err.Error()
	}
}

// judgeReplicas compares every replica of a topic that no workload writes with its ledger.
func (t *topic) judgeReplicas(when string) {
	t.c.awaitInSync()
	for _, n := range t.c.nodes {
		t.c.await("an answer", func(ctx context.Context) error {
			if _, err := t.judge(ctx, n, 0, t.policy); err != nil {
				return fmt.Errorf("topic %s on node %d %s: %w", t.name, n.ID, when, err)
			}
			return nil
		})
	}
}

// acceptRemovals gives up what the brokers have removed under a further policy that is no longer in force. The rest has to stay.
func (t *topic) acceptRemovals(further policy) {
	former := t.policy
	former.compact = former.compact || further.compact
	former.maxAge, former.minRecords = cmp.Or(former.maxAge, further.maxAge), cmp.Or(former.minRecords, further.minRecords)
	for _, n := range t.c.nodes {
		for p := range t.partitions {
			t.c.await("an answer", func(ctx context.Context) error {
				v, err := t.judge(ctx, n, p, former)
				if err != nil {
					return fmt.Errorf("topic %s on node %d: %w", t.name, n.ID, err)
				}
				t.ledgers[p].giveUp(v)
				return nil
			})
		}
	}
}

// awaitView waits until every replica of the first partition meets a condition.
func (t *topic) awaitView(what string, condition func(*ledger, view) error) {
	for _, n := range t.c.nodes {
		t.c.await(fmt.Sprintf("%s of %s on node %d", what, t.name, n.ID), func(ctx context.Context) error {
			t.advanceHold()
			v, err := t.read(ctx, n, 0, t.end(0))
			if err != nil {
				return err
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			return condition(t.ledgers[0], v)
		})
	}
}

// awaitCompaction waits until every replica has removed a tombstone at or above an offset.
func (t *topic) awaitCompaction(from int64) {
	t.awaitView("the compaction", func(l *ledger, v view) error { return l.compactedSince(v, from) })
}

// awaitFeatures waits until compaction, retention and the tier have each removed something that is written from now on. A cluster
// that has stopped them would pass every other check.
func (c *chaos) awaitFeatures() {
	c.notef("wait for compaction, retention and uploads")
	ends, began := map[*topic]int64{}, time.Now()
	for _, t := range c.topics {
		ends[t] = t.end(0)
	}
	for _, t := range c.topics {
		if t.policy.compact {
			t.awaitCompaction(ends[t])
		}
		if t.policy.maxAge > 0 || t.policy.minRecords > 0 {
			t.awaitView("the retention", func(_ *ledger, v view) error { return startsAbove(v.start, ends[t]) })
		}
		if strings.Contains(t.configs, tiered) {
			t.awaitLocalStartAbove(ends[t])
		}
	}
	c.awaitMerge("tiered")
	c.awaitErasure(began)
}

func (t *topic) awaitLocalStartAbove(offset int64) {
	t.c.await("the local retention of "+t.name, func(ctx context.Context) error {
		starts, err := t.c.admin.ListLocalLogStartOffsets(ctx, t.name)
		return errors.Join(err, starts.Error(), startsAbove(starts[t.name][0].Offset, offset))
	})
}

func startsAbove(start, offset int64) error {
	if start <= offset {
		return fmt.Errorf("it starts at %d, not above %d", start, offset)
	}
	return nil
}
