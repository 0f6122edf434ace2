package rig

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

// TopicKind describes a topic and its clients. All topics get the same mix of new keys, updates and tombstones.
type TopicKind struct {
	Name       string
	Partitions int32
	// Configs are key=value, separated by spaces, and Policy is what they mean.
	Configs string
	Policy  Policy
	// Transactional makes each round a transaction over all partitions, and aborts every third.
	Transactional bool
	// Consumed adds a consumer that has to get every record once and in order, also during faults.
	Consumed bool
	// Age backdates the records.
	Age time.Duration
}

// Configs that topics combine.
const (
	Compacted = "cleanup.policy=compact "
	Tiered    = "remote.storage.enable=true local.retention.ms=2000 "
	// onTime is a deadline of one year. Without it, tombstones stay for readers for half a minute, and hide most faults of replicas.
	onTime = "max.compaction.lag.ms=31536000000 "
	// synced makes acks=1 wait for the sync too. Unsynced opts out of syncs, which two of the topics do so that faults and transactions
	// also meet a cluster with both kinds.
	synced   = "flush.messages=1 "
	Unsynced = "flush.messages=9223372036854775807 "
	// archiveAge is more than the default retention, and less than that of nodeSettings.
	archiveAge = 10 * 24 * time.Hour
	// MaxRecordBytes is more than a record takes in a batch of its own.
	MaxRecordBytes = 200
	holdingGroup   = "cache"
)

var topicKinds = []TopicKind{
	{Name: "plain", Partitions: 2, Consumed: true},
	{Name: "archive", Partitions: 1, Age: archiveAge},
	{Name: "sized", Partitions: 1, Configs: "retention.bytes=8000", Policy: Policy{MinRecords: 8000 / MaxRecordBytes}},
	// With large segments, the cleaner would keep merging new records into the first, which then never expires.
	{Name: "windowed", Partitions: 1, Configs: "cleanup.policy=compact,delete retention.ms=15000 internal.segment.bytes=1500",
		Policy: Policy{Compact: true, MaxAge: 15 * time.Second}},
	{Name: "held", Partitions: 1, Configs: Unsynced + Compacted + onTime + "compaction.coordination.groups=" + holdingGroup, Policy: Policy{Compact: true, Held: true}},
	{Name: "compacted", Partitions: 2, Configs: Compacted + onTime, Policy: Policy{Compact: true}, Transactional: true},
	{Name: "tiered", Partitions: 1, Configs: Unsynced + Tiered, Transactional: true, Consumed: true},
	{Name: "tiered-compacted", Partitions: 1, Configs: Tiered + Compacted + onTime, Policy: Policy{Compact: true}},
	{Name: "synced-compacted", Partitions: 2, Configs: synced + Compacted, Policy: Policy{Compact: true}, Transactional: true},
	{Name: "synced-tiered", Partitions: 1, Configs: synced + Tiered, Consumed: true},
}

// Topic is the workload of one TopicKind.
type Topic struct {
	TopicKind
	c                  *Cluster
	id                 kadm.TopicID
	Producer, consumer *kgo.Client
	// batches counts what was sent to each partition. It goes on in a recreated topic, so that no value occurs twice.
	batches int
	// mu guards the ledgers unless the workloads are paused.
	mu      sync.Mutex
	Ledgers []*Ledger
}

// Topic returns one of Topics, or a mirrored topic, by its name.
func (c *Cluster) Topic(name string) *Topic {
	all := c.allTopics()
	return all[slices.IndexFunc(all, func(t *Topic) bool { return t.Name == name })]
}

func (c *Cluster) allTopics() []*Topic { return slices.Concat(c.Topics, c.mirrored) }

// ParseConfigs reads pairs of key=value that are separated by spaces.
func ParseConfigs(text string) map[string]*string {
	configs := map[string]*string{}
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		configs[key] = &value
	}
	return configs
}

// CreateTopic creates a topic with a replica on every node. Nothing writes to it or checks it until the caller does.
func (c *Cluster) CreateTopic(kind TopicKind) *Topic {
	t := &Topic{TopicKind: kind, c: c}
	t.Create()
	return t
}

// Create makes the topic, and returns once every running node knows it.
func (t *Topic) Create() {
	c := t.c
	c.Await("the creation of "+t.Name, func(ctx context.Context) error {
		_, err := c.Admin.CreateTopic(ctx, t.Partitions, int16(len(c.Nodes)), ParseConfigs(t.Configs), t.Name)
		return Ignore(err, kerr.TopicAlreadyExists)
	})
	t.open()
}

// open waits until every running node knows the new topic, and connects its clients.
func (t *Topic) open() {
	c, old := t.c, t.id
	for n := range c.Up {
		c.Await("the id of "+t.Name, func(ctx context.Context) (err error) {
			if t.id, err = c.topicID(ctx, n, t.Name); err == nil && t.id == old {
				return errors.New("it is that of the deleted topic")
			}
			return err
		})
	}
	t.Ledgers = nil
	for range t.Partitions {
		t.Ledgers = append(t.Ledgers, &Ledger{givenUp: map[int64]bool{}})
	}
	t.advanceHold()
	c.Must(errors.Join(t.ConnectProducer(), t.connectConsumer()))
}

// Ignore drops an error which means that an earlier attempt has succeeded.
func Ignore(err, done error) error {
	if errors.Is(err, done) {
		return nil
	}
	return err
}

// advanceHold moves the holding group halfway to the end, so that there are always held tombstones and released ones.
func (t *Topic) advanceHold() {
	if !t.Policy.Held {
		return
	}
	var offsets kadm.Offsets
	t.mu.Lock()
	for p, l := range t.Ledgers {
		l.groupAt = (l.groupAt + l.End) / 2
		offsets.AddOffset(t.Name, int32(p), l.groupAt, -1)
	}
	t.mu.Unlock()
	t.c.Await("the holding group", func(ctx context.Context) error { return t.c.Admin.CommitAllOffsets(ctx, holdingGroup, offsets) })
}

// End returns the offset after the last acknowledged record of a partition.
func (t *Topic) End(p int32) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.Ledgers[p].End
}

// read returns what one replica serves. It fails while the replica has not decided everything below an offset.
func (t *Topic) read(ctx context.Context, n *kafka.Node, p int32, upTo int64) (view, error) {
	return t.readWith(ctx, t.c.Client, n, p, upTo)
}

func (t *Topic) readWith(ctx context.Context, client *kgo.Client, n *kafka.Node, p int32, upTo int64) (view, error) {
	replica := audit.Replica{Client: client, Topic: t.Name, TopicID: t.id, Partition: p, Broker: n.ID}
	last, err := replica.Fetch(ctx, upTo)
	if errors.Is(err, audit.ErrOutOfRange) && t.Transactional { // the log may start after the last marker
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
				v.entries = append(v.entries, Entry{r.Offset, string(r.Key), string(r.Value), r.Timestamp})
			}
		}
		return nil
	})
	if v.at = time.Now(); err == nil && next < upTo {
		err = fmt.Errorf("partition %d ends at %d, and records up to %d were acknowledged", p, next, upTo)
	}
	return v, err
}

// Check implements Workload. It compares the node's replicas, and some key lookups, with the ledgers.
func (t *Topic) Check(ctx context.Context, n *kafka.Node) error {
	for p := range t.Partitions {
		if _, err := t.judge(ctx, n, p, t.Policy); err != nil {
			return err
		}
	}
	return t.checkLookups(ctx, n)
}

// judge compares a replica with its ledger. A reader that is slower than delete.retention.ms may get a value and miss its tombstone,
// so that verdict counts only if the next reading has it too.
func (t *Topic) judge(ctx context.Context, n *kafka.Node, p int32, allowed Policy) (view, error) {
	for previous := ""; ; {
		v, err := t.read(ctx, n, p, t.End(p))
		if err != nil {
			return v, err
		}
		if err = t.Ledgers[p].judge(v, allowed); err == nil {
			return v, nil
		}
		if !errors.Is(err, errDeletedKey) || err.Error() == previous {
			return v, fmt.Errorf("partition %d: %w", p, err)
		}
		previous = err.Error()
	}
}

// JudgeReplicas compares every replica of a topic that no workload writes with its ledger.
func (t *Topic) JudgeReplicas(when string) {
	t.c.AwaitInSync()
	for _, n := range t.c.Nodes {
		t.c.Await("an answer", func(ctx context.Context) error {
			if _, err := t.judge(ctx, n, 0, t.Policy); err != nil {
				return fmt.Errorf("topic %s on node %d %s: %w", t.Name, n.ID, when, err)
			}
			return nil
		})
	}
}

// AcceptRemovals gives up what the brokers have removed under a further policy that is no longer in force. The rest has to stay.
func (t *Topic) AcceptRemovals(further Policy) {
	former := t.Policy
	former.Compact = former.Compact || further.Compact
	former.MaxAge, former.MinRecords = cmp.Or(former.MaxAge, further.MaxAge), cmp.Or(former.MinRecords, further.MinRecords)
	for _, n := range t.c.Nodes {
		for p := range t.Partitions {
			t.c.Await("an answer", func(ctx context.Context) error {
				v, err := t.judge(ctx, n, p, former)
				if err != nil {
					return fmt.Errorf("topic %s on node %d: %w", t.Name, n.ID, err)
				}
				t.Ledgers[p].giveUp(v)
				return nil
			})
		}
	}
}

// awaitView waits until every replica of the first partition meets a condition.
func (t *Topic) awaitView(what string, condition func(*Ledger, view) error) {
	for _, n := range t.c.Nodes {
		t.c.Await(fmt.Sprintf("%s of %s on node %d", what, t.Name, n.ID), func(ctx context.Context) error {
			t.advanceHold()
			v, err := t.read(ctx, n, 0, t.End(0))
			if err != nil {
				return err
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			return condition(t.Ledgers[0], v)
		})
	}
}

// AwaitCompaction waits until every replica has removed a tombstone at or above an offset.
func (t *Topic) AwaitCompaction(from int64) {
	t.awaitView("the compaction", func(l *Ledger, v view) error { return l.compactedSince(v, from) })
}

// AwaitFeatures waits until compaction, retention and the tier have each removed something that is written from now on. A cluster
// that has stopped them would pass every other check.
func (c *Cluster) AwaitFeatures() {
	c.Notef("wait for compaction, retention and uploads")
	ends, began := map[*Topic]int64{}, time.Now()
	for _, t := range c.allTopics() {
		ends[t] = t.End(0)
	}
	for _, t := range c.allTopics() {
		if keepsTombstones := t.Policy.Mirrored && c.options.SourceKeepsTombstones; t.Policy.Compact && !keepsTombstones {
			t.AwaitCompaction(ends[t])
		}
		if t.Policy.MaxAge > 0 || t.Policy.MinRecords > 0 {
			t.awaitView("the retention", func(_ *Ledger, v view) error { return StartsAbove(v.start, ends[t]) })
		}
		if strings.Contains(t.Configs, Tiered) {
			t.AwaitLocalStartAbove(ends[t])
		}
	}
	c.awaitMerge("tiered")
	c.AwaitErasure(began)
	c.awaitRecordsGone(began.String())
}

// AwaitLocalStartAbove waits until the leader of the first partition has an offset only in the tier.
func (t *Topic) AwaitLocalStartAbove(offset int64) {
	t.c.Await("the local retention of "+t.Name, func(ctx context.Context) error {
		starts, err := t.c.Admin.ListLocalLogStartOffsets(ctx, t.Name)
		return errors.Join(err, starts.Error(), StartsAbove(starts[t.Name][0].Offset, offset))
	})
}

// StartsAbove returns an error unless a log's start is above an offset.
func StartsAbove(start, offset int64) error {
	if start <= offset {
		return fmt.Errorf("it starts at %d, not above %d", start, offset)
	}
	return nil
}

// CheckCopy compares what another cluster serves below an offset with the ledger.
func (t *Topic) CheckCopy(ctx context.Context, n *kafka.Node, end int64) error {
	client, err := t.c.connect(kgo.SeedBrokers(n.Addr))
	if err != nil {
		return err
	}
	defer client.Close()
	v, err := t.readWith(ctx, client, n, 0, end)
	if err != nil {
		return err
	}
	l := *t.Ledgers[0]
	acknowledged, _ := search(l.Entries, end)
	served, _ := search(v.entries, end)
	l.Entries, v.entries = l.Entries[:acknowledged], v.entries[:served]
	return l.judge(v, t.Policy)
}
