package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// ledger records every write to a partition and every read_committed read of it. It judges the reads when the run is over,
// because only then is the outcome of every transaction known.
type ledger struct {
	w         *world
	tp        model.TopicPartition
	compacted bool
	writes    []*write
	byValue   map[string]*write
	reads     []read
}

// write is a record that a producer has sent. Its offset is -1 until it is acknowledged.
type write struct {
	consumed
	sent time.Duration
	txn  *transaction // nil outside a transaction
}

type read struct {
	span
	by string
	at time.Duration
}

func (w *world) newLedger(topic string, partition int32, compacted bool) *ledger {
	l := &ledger{w: w, tp: model.TopicPartition{Topic: topic, Partition: partition}, compacted: compacted, byValue: map[string]*write{}}
	w.ledgers = append(w.ledgers, l)
	return l
}

// newWrites makes up a batch. Keys come from a sliding window: a key that was written for ever would cover up a lost tombstone.
func (l *ledger) newWrites(txn *transaction) []*write {
	first := len(l.writes)
	for range 1 + l.w.rng.IntN(3) {
		n := len(l.writes)
		x := &write{consumed: consumed{offset: -1, key: fmt.Sprint("k", n/3+l.w.rng.IntN(5))}, sent: l.w.now, txn: txn}
		if x.tombstone = l.compacted && l.w.chance(350); !x.tombstone {
			x.value = fmt.Sprint("v", n)
			l.byValue[x.value] = x
		} else if n > 0 {
			x.key = pick(l.w, l.writes...).key // often one that an absent replica has
		}
		l.writes = append(l.writes, x)
	}
	return l.writes[first:]
}

func buildBatch(o record.Options, writes []*write) *record.Builder {
	b := record.NewBuilder(o)
	for _, x := range writes {
		var value []byte
		if !x.tombstone {
			value = []byte(x.value)
		}
		b.Add(time.Now().UnixMilli(), []byte(x.key), value)
	}
	return b
}

func (l *ledger) acknowledged(c *client, writes []*write, offset int64) {
	for i, x := range writes {
		x.offset = offset + int64(i)
		c.note("%s has %v", l.tp, x.consumed)
	}
}

// observe records a read. It settles the outcome of a transaction whose producer got no answer to its commit.
func (l *ledger) observe(by string, s span) {
	l.reads = append(l.reads, read{s, by, l.w.now})
	for _, r := range s.records {
		if x := l.byValue[r.value]; x != nil && x.txn != nil {
			if !x.txn.commitSent {
				l.w.fail("%s: %s has read %v of %s, which is not committed", l.tp, by, r, x.txn.name)
			}
			x.txn.committed = true
		}
	}
}

// consume is a read_committed consumer that sometimes starts over.
func (l *ledger) consume(c *client) {
	from := c.toLeader(l.tp)
	for offset := int64(0); !c.w.safe; c.pause(time.Second) {
		s := c.poll(from, l.tp, offset, readCommitted)
		l.observe(c.name, s)
		if offset = s.to; c.w.chance(100) {
			offset = 0
		}
	}
}

// committed returns the writes that consumers must see, by offset. Producers retry until these are all acknowledged.
func (l *ledger) committed() []*write {
	writes := slices.DeleteFunc(slices.Clone(l.writes), func(x *write) bool { return x.txn != nil && !x.txn.committed })
	slices.SortStableFunc(writes, func(a, b *write) int { return int(a.offset - b.offset) })
	return writes
}

// verifyReads checks that every read has returned the committed records of its range and nothing else.
func (l *ledger) verifyReads() {
	writes := l.committed()
	for _, r := range l.reads {
		got := r.records
		for i, x := range writes {
			switch {
			case x.offset < r.from || x.offset >= r.to:
			case len(got) > 0 && got[0] == x.consumed:
				got = got[1:]
			case len(got) > 0 && got[0].offset < x.offset: // reported below
			case !l.mayBeCompacted(x, writes[i+1:], r.at):
				l.w.fail("%s: %s has missed the committed record %v at %s", l.tp, r.by, x.consumed, r.at)
			}
		}
		if len(got) > 0 {
			l.w.fail("%s: %s has read %v at %s, which is a duplicate or was never committed there", l.tp, r.by, got[0], r.at)
		}
	}
	l.reads = nil
}

func (l *ledger) mayBeCompacted(x *write, later []*write, at time.Duration) bool {
	return l.compacted && (x.tombstone || slices.ContainsFunc(later, func(y *write) bool { return y.key == x.key && y.sent <= at }))
}

// verifyLatest compares a whole replica with the newest committed record of each key.
func (l *ledger) verifyLatest(node int32, replica span) {
	var want span
	for _, x := range l.committed() {
		want.records = append(want.records, x.consumed)
	}
	if d := difference(replica.latest(), want.latest()); d != "" {
		l.w.fail("%s: node %d disagrees with what was committed: %s", l.tp, node, d)
	}
}
