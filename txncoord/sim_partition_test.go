package txncoord

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/partition/producer"
)

// simPartition is a partition that clients write to. Its rules are those of producer.State, used as partitions use it.
type simPartition struct {
	s     *sim
	tp    model.TopicPartition
	state producer.State
	log   []simEntry
	hw    int64
	life  int

	// read is the position of a read_committed consumer. saw lists the transactions whose records it got, in order.
	read int64
	saw  []*simTxn
}

// simEntry is a record, of a transaction, or a marker.
type simEntry struct {
	txn    *simTxn
	batch  producer.Batch
	marker producer.MarkerBatch
}

// simWrite is a Produce request with one record.
type simWrite struct {
	txn      *simTxn
	id       string
	producer coordinator.Producer
	sequence int32
	// bumps is set if this request adds the partition to the transaction.
	bumps bool
}

// write handles a Produce request: where it begins a transaction the coordinator is asked first.
func (p *simPartition) write(w simWrite, answer func(error)) {
	guard, needed, err := p.state.StartVerification(w.producer.ID, w.producer.Epoch, w.sequence, w.bumps, p.s.now.UnixMilli())
	if err != nil {
		answer(err)
		return
	}
	if !needed || p.s.unverified && !w.bumps {
		p.append(w, guard, answer)
		return
	}
	life := p.life
	m := &Membership{TransactionalID: w.id, Producer: w.producer, Partitions: []model.TopicPartition{p.tp}, VerifyOnly: !w.bumps, EpochBump: w.bumps}
	p.s.sendOnce(func() {
		p.s.coordinator.join(m, func(err error) {
			p.s.send(func() {
				switch {
				case p.life != life:
				case err != nil:
					answer(err)
				default:
					p.append(w, guard, answer)
				}
			})
		})
	})
}

func (p *simPartition) append(w simWrite, guard producer.Guard, answer func(error)) {
	end := int64(len(p.log))
	b := producer.Batch{ProducerID: w.producer.ID, ProducerEpoch: w.producer.Epoch, BaseSequence: w.sequence, BaseOffset: end, LastOffset: end,
		MaxTimestamp: p.s.now.UnixMilli(), Transactional: true}
	_, duplicate, err := p.state.Check(&b, producer.Client, producer.Verification{Required: !p.s.unverified, Guard: guard})
	if err != nil {
		answer(err)
		return
	}
	if !duplicate {
		p.s.note("%s offset %d: transaction %d of %v", p.tp, end, w.txn.number, w.producer)
		p.state.Append(&b)
		p.log = append(p.log, simEntry{txn: w.txn, batch: b})
	}
	p.replicate(answer)
}

// mark handles a marker.
func (p *simPartition) mark(d Decision, coordinatorEpoch int32, answer func(error)) {
	m := producer.MarkerBatch{Marker: model.Marker{ProducerID: d.Producer.ID, ProducerEpoch: d.Producer.Epoch, CoordinatorEpoch: coordinatorEpoch, Commit: d.Commit, TransactionVersion: d.Version}, Offset: int64(len(p.log)), Timestamp: p.s.now.UnixMilli()}
	if err := p.state.CheckMarker(&m); err != nil {
		p.s.note("%s refuses a marker: %v", p.tp, err)
		answer(err)
		return
	}
	p.s.note("%s offset %d: marker of %v", p.tp, m.Offset, d.Producer)
	p.state.AppendMarker(&m)
	p.log = append(p.log, simEntry{marker: m})
	p.replicate(answer)
}

// replicate answers once everything in the log is on all replicas.
func (p *simPartition) replicate(answer func(error)) {
	end, life := int64(len(p.log)), p.life
	p.s.after(p.s.upTo(10*time.Millisecond), func() {
		if p.life != life {
			answer(kerr.NotLeaderForPartition)
			return
		}
		p.hw = max(p.hw, end)
		p.consume()
		answer(nil)
	})
}

// fail elects another replica, which has some of the unreplicated records.
func (p *simPartition) fail() {
	p.life++
	p.log = p.log[:p.hw+int64(p.s.rng.IntN(int(int64(len(p.log))-p.hw)+1))]
	p.state = producer.State{}
	for i := range p.log {
		if e := &p.log[i]; e.txn != nil {
			p.state.Append(&e.batch)
		} else {
			p.state.AppendMarker(&e.marker)
		}
	}
	p.s.note("%s has leader %d, with %d records", p.tp, p.life, len(p.log))
	p.replicate(func(error) {})
}

// consume lets the reader go on to the last stable offset.
func (p *simPartition) consume() {
	for stable := p.state.LastStable(p.hw); p.read < stable; p.read++ {
		if p.visible(p.read) {
			p.saw = append(p.saw, p.log[p.read].txn)
		}
	}
}

// visible reports whether a record is committed. The next marker of its producer decides that.
func (p *simPartition) visible(offset int64) bool {
	e := &p.log[offset]
	if e.txn == nil {
		return false
	}
	for _, later := range p.log[offset:] {
		if later.txn == nil && later.marker.ProducerID == e.batch.ProducerID {
			return later.marker.Commit
		}
	}
	return false
}

// check calls seen for every committed record, and compares them with what the reader got on its way.
func (p *simPartition) check(seen func(*simTxn)) error {
	p.consume()
	if end := int64(len(p.log)); p.read != end {
		return fmt.Errorf("%s: committed data is read up to %d of %d", p.tp, p.read, end)
	}
	n := 0
	for offset := range p.log {
		if !p.visible(int64(offset)) {
			continue
		}
		if n >= len(p.saw) || p.saw[n] != p.log[offset].txn {
			return fmt.Errorf("%s: the reader saw something else than the record at offset %d", p.tp, offset)
		}
		n++
		seen(p.log[offset].txn)
	}
	if n != len(p.saw) {
		return fmt.Errorf("%s: the reader saw %d records, %d are there", p.tp, len(p.saw), n)
	}
	return nil
}
