package powercut

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/internal/kit"
)

const smallValue = 200

// topic writes records and compares the replicas with what was acknowledged. One goroutine at a time uses it.
type topic struct {
	c       *cluster
	name    string
	id      kadm.TopicID
	configs map[string]*string
	ledgers []ledger
	// serial makes every value unique, also in a recreated topic.
	serial int
}

func (c *cluster) newTopic(name string, partitions int, configs ...string) *topic {
	t := &topic{c: c, name: name, configs: map[string]*string{}, ledgers: make([]ledger, partitions)}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		t.configs[key] = &value
	}
	return t
}

// kafkasDefault is the value of flush.messages that opts out of syncs.
const kafkasDefault = "9223372036854775807"

func (c *cluster) unsyncedTopic(name string, partitions int, configs ...string) *topic {
	return c.newTopic(name, partitions, append(configs, "flush.messages="+kafkasDefault)...)
}

// create returns once every node serves the new topic.
func (t *topic) create(ctx context.Context, _ *kgo.Client) error {
	cl := t.c.connect(ctx) // the workload's client may be too old for topic ids
	created, err := kadm.NewClient(cl).CreateTopic(ctx, int32(len(t.ledgers)), int16(len(t.c.disks)), t.configs, t.name)
	if err != nil {
		return fmt.Errorf("create the topic: %w", err)
	}
	t.id = created.ID
	for p := range t.ledgers {
		t.ledgers[p] = ledger{promised: view{}, unanswered: map[entry]bool{}}
	}
	return t.checkPartition(ctx, cl, 0)
}

func (t *topic) newRecord(partition, size int) *kgo.Record {
	t.serial++
	serial := fmt.Appendf(nil, "%08d", t.serial)
	return &kgo.Record{Topic: t.name, Partition: int32(partition), Key: serial, Value: bytes.Repeat(serial, size/len(serial))}
}

// spread returns count small records for each partition.
func (t *topic) spread(count int) (records []*kgo.Record) {
	for i := range count * len(t.ledgers) {
		records = append(records, t.newRecord(i/count, smallValue))
	}
	return records
}

// write produces records outside a transaction, and notes what became of each.
func (t *topic) write(ctx context.Context, cl *kgo.Client, records ...*kgo.Record) (err error) {
	for _, result := range cl.ProduceSync(ctx, records...) {
		if r := result.Record; result.Err != nil {
			t.ledgers[r.Partition].unanswered[entryOf(r.Key, r.Value)] = true
			err = cmp.Or(err, result.Err)
		} else {
			err = cmp.Or(err, t.promise(r))
		}
	}
	return err
}

func (t *topic) promise(records ...*kgo.Record) error {
	for _, r := range records {
		l := &t.ledgers[r.Partition]
		if r.Offset < l.end {
			return kit.Wrongf("partition %d continues at %d, and had acknowledged the records below %d", r.Partition, r.Offset, l.end)
		}
		l.promised[r.Offset], l.end = entryOf(r.Key, r.Value), r.Offset+1
	}
	return nil
}

// check first adds a record to every partition. A replica that serves it has decided everything from before the cut.
func (t *topic) check(ctx context.Context, cl *kgo.Client) error {
	records := t.spread(1)
	for p, l := range t.ledgers {
		for e := range l.unanswered {
			if e.value == "" { // the cleaner may remove this tombstone before it is seen, so repeat it
				records = append(records, &kgo.Record{Topic: t.name, Partition: int32(p), Key: []byte(e.key)})
			}
		}
	}
	if err := t.write(ctx, cl, records...); err != nil {
		return err
	}
	for p := range t.ledgers {
		if err := t.checkPartition(ctx, cl, p); err != nil {
			return err
		}
	}
	return nil
}

func (t *topic) checkPartition(ctx context.Context, cl *kgo.Client, p int) error {
	l, compacted := &t.ledgers[p], t.configs["cleanup.policy"] != nil
	for _, n := range t.c.Nodes() {
		compare := func() error {
			served, err := read(ctx, &audit.Replica{Client: cl, Topic: t.name, TopicID: t.id, Partition: int32(p), Broker: n.ID}, l.end)
			if err != nil {
				return err
			}
			l.adopt(served)
			return l.judge(served, compacted)
		}
		err := retry(ctx, compare)
		if compacted && errors.Is(err, kit.ErrWrongData) { // a reader can get a value just before the cleaner, and miss its tombstone
			err = retry(ctx, compare)
		}
		if err != nil {
			return fmt.Errorf("partition %d on node %d: %w", p, n.ID, err)
		}
		if !compacted { // the other replicas must agree with the first
			clear(l.unanswered)
		}
	}
	clear(l.unanswered)
	return nil
}

// read returns the committed records of a replica. It fails while the replica has not decided everything below end.
func read(ctx context.Context, replica *audit.Replica, end int64) (view, error) {
	bounds, err := replica.Fetch(ctx, end)
	if err != nil {
		return nil, err
	}
	if bounds.LastStable < end {
		return nil, fmt.Errorf("a transaction hangs or the replica lags: it has %+v, and %d is the acknowledged end", bounds.Bounds, end)
	}
	served, decoder := view{}, record.NewDecoder(1<<20)
	defer decoder.Release()
	_, _, err = replica.Read(ctx, bounds.LogStart, func(batch audit.Entry) error {
		if batch.Aborted || batch.IsControl() {
			return nil
		}
		for r, err := range batch.Records(decoder) {
			if err != nil {
				return err
			}
			served[r.Offset] = entryOf(r.Key, r.Value)
		}
		return nil
	})
	return served, err
}
