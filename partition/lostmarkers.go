package partition

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/problem"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// LostMarkers is what must take the place of damage that is given up. A transaction that has lost its marker would otherwise get
// the outcome of its producer's next one.
type LostMarkers struct {
	// Open is set if a transaction is open where the damage begins. Replicas may then come to different results.
	Open bool
	// Batches has the markers, with offsets inside the damage.
	Batches []byte
	// Implied has the markers that are left out because the producer's next one has the same outcome. They have no offsets.
	Implied []byte
	// Presumed has the transactions that count as aborted because nothing shows how they have ended.
	Presumed []AbortedTxn
}

// TierEnd is what a tier knows about the transactions at its end. The zero value knows nothing.
type TierEnd struct {
	Offset int64
	// Snapshot is the state of the producers at Offset, in the format of a .snapshot file.
	Snapshot []byte
	// Committed has the outcomes of transactions that are open there, by producer id.
	Committed map[int64]bool
	// CommitsAtDamage has the producers whose transactions are open where the damage begins, and are known to have committed.
	CommitsAtDamage []int64
}

// LostMarkers works out the markers for an entry of Damage, or for its part above the tier. It changes nothing. Open is valid with an
// error too.
func (p *Partition) LostMarkers(d Damage, tier TierEnd) (LostMarkers, error) {
	m := &markerSearch{p: p, d: d, s: p.log.From(d.From)[0], placed: map[int64]record.Batch{}, decided: map[int64]bool{}}
	open, err := m.openTransactions(tier)
	if err != nil || len(open) == 0 {
		return LostMarkers{}, err
	}
	for _, id := range tier.CommitsAtDamage {
		m.decided[id] = true
	}
	if err := m.run(open); err != nil {
		return LostMarkers{Open: true}, err
	}
	result := LostMarkers{Open: true, Implied: m.implied, Presumed: m.presumed}
	for _, at := range lists.SortedKeys(m.placed) {
		b := m.placed[at]
		b.SetBaseOffset(at)
		b.SetLeaderEpoch(p.EpochAt(at))
		result.Batches = append(result.Batches, b...)
	}
	return result, nil
}

// openTransactions returns the producers whose transactions are open where the damage begins.
func (m *markerSearch) openTransactions(tier TierEnd) (open []producer.Info, err error) {
	p, offset := m.p, m.d.From
	producers, err := m.replayFrom(tier)
	if err == nil && len(p.holes.in(0, m.tierEnd)) == 0 { // Only the log has the transactions that were compacted before their upload.
		producers, err = p.history.producersAt(offset)
	}
	if err != nil {
		return nil, err
	}
	err = p.history.correctOpenTxns(producers)
	for txn := range producers.All() {
		if 0 <= txn.TxnFirstOffset && txn.TxnFirstOffset < offset {
			open = append(open, txn)
		}
	}
	return open, err
}

// replayFrom returns the producers at the damage without a look below the end of the tier, and notes what the tier has decided. It
// returns nil if the tier is of no help.
func (m *markerSearch) replayFrom(tier TierEnd) (producers *producer.State, err error) {
	if len(tier.Snapshot) == 0 || tier.Offset < m.p.LocalStart() || tier.Offset > m.d.From {
		return producers, nil
	}
	producers = &producer.State{}
	if err := producers.Load(tier.Snapshot, 0, math.MaxInt64); err != nil {
		return nil, err
	}
	err = m.p.history.replay(producers, tier.Offset, m.d.From)
	m.tierEnd = tier.Offset
	maps.Copy(m.decided, tier.Committed)
	maps.DeleteFunc(m.decided, func(id int64, _ bool) bool {
		txn, known := producers.Get(id)
		return !known || txn.TxnFirstOffset < 0 || txn.TxnFirstOffset >= tier.Offset
	})
	return producers, err
}

// markerSearch is one call of LostMarkers. Say that producer 7 has a transaction open since offset 90, and that no replica has 100 to 109.
// If its ABORT was among those and they simply became a gap, its next COMMIT would commit the aborted records. So a marker goes into the hole.
// Its outcome comes from the first of these that knows it: the bad bytes, the transaction index, the tier, and what the producer did next.
// If none does, the transaction counts as aborted, and the caller is told. The opposite guess could show consumers records that were aborted.
type markerSearch struct {
	p *Partition
	d Damage
	s *segment.Segment
	// aborted is the transaction index of s. complete is set if that was written while the lost batches were intact. One that was
	// rebuilt since lacks their markers, so its silence proves no commit.
	aborted  []segment.Aborted
	complete bool
	// Damage below tierEnd hides nothing. decided has the outcomes of the open transactions that began there.
	tierEnd int64
	decided map[int64]bool

	// placed has the markers by offset, and unplaced those whose offset is unknown.
	placed   map[int64]record.Batch
	unplaced []record.Batch
	implied  []byte
	presumed []AbortedTxn
}

func (m *markerSearch) run(open []producer.Info) error {
	holes := m.s.Holes()
	i := slices.IndexFunc(holes, func(h segment.Hole) bool { return h.From <= m.d.From && h.To == m.d.To })
	if i < 0 {
		return seglog.ErrChanged
	}
	if found, ok := markersInBadBytes(m.p.kept.read(m.s, holes[i]), holes[i]); ok {
		maps.DeleteFunc(found, func(at int64, _ record.Batch) bool { return at < m.d.From })
		m.placed = found
		return nil
	}
	m.p.rebuilding.Lock() // A rebuilt index would lose the entries of the hole, between the check that it is complete and its use.
	defer m.p.rebuilding.Unlock()
	if err := m.loadIndex(holes[i]); err != nil {
		return err
	}
	for _, txn := range open {
		if err := m.decide(txn); err != nil {
			return err
		}
	}
	// Any free offset will do, because the hole has no records that a marker could come before or after.
	for at := m.d.From; at < m.d.To && len(m.unplaced) > 0; at++ {
		if m.placed[at] == nil {
			m.placed[at], m.unplaced = m.unplaced[0], m.unplaced[1:]
		}
	}
	if len(m.unplaced) > 0 {
		return problem.TooFewOffsets(len(open), m.d.From, m.d.To)
	}
	return nil
}

func (m *markerSearch) lost(offset int64) bool { return m.d.From <= offset && offset < m.d.To }

func (m *markerSearch) loadIndex(h segment.Hole) (err error) {
	if m.aborted, err = m.s.Aborted(); errors.Is(err, segment.ErrIndex) {
		return nil
	} else if err != nil {
		return err
	}
	m.complete, err = m.s.IndexedInside(h)
	m.complete = m.complete || slices.ContainsFunc(m.aborted, func(a segment.Aborted) bool { return m.lost(a.LastOffset) })
	return err
}

// decide adds the marker that a transaction needs, if any. The examples are those of markerSearch: it is open since 90, and 100 to 109 are lost.
func (m *markerSearch) decide(txn producer.Info) error {
	// If 95 is lost too, it may have ended there, and a marker at 100 could end the producer's next transaction instead.
	if earlier := m.p.holes.in(max(txn.TxnFirstOffset, m.tierEnd), m.d.From); len(earlier) > 0 && m.tierEnd < m.d.From {
		return fmt.Errorf("a transaction also runs through the damage at offset %d, which must be repaired or given up first", earlier[0].From)
	}
	marker := func(commit bool) record.Batch {
		return record.EndTxnMarker(txn.ProducerID, txn.Epoch, max(txn.CoordinatorEpoch, 0), commit, txn.LastTimestamp)
	}
	abort, indexed := nextAbort(m.aborted, txn, m.d.From)
	// The index has an ABORT at 105. If that is for the records from 90 on, it is the lost marker. If it is for those from 103 on, this
	// transaction has ended before them without an entry, so it has committed.
	if indexed && m.lost(abort.LastOffset) {
		m.placed[abort.LastOffset] = marker(m.lost(abort.FirstOffset))
		return nil
	}
	next, err := m.sequelOf(txn)
	switch commit, decided := m.decided[txn.ProducerID]; {
	case err != nil || next.continues: // Its marker is still to come.
	case decided: // The tier or the caller knows the outcome.
		m.end(marker(commit), next.in != nil && next.aborts != commit)
	case next.separate && (m.complete || next.in == m.s): // It has ended in the damage, and an index that would list an abort does not.
		m.unplaced = append(m.unplaced, marker(true))
	case !m.complete: // Nothing rules out an abort.
		m.presumed = append(m.presumed, AbortedTxn{txn.ProducerID, txn.TxnFirstOffset})
		m.end(marker(false), next.aborts)
	default: // It was not aborted in the damage, and may still be running. The producer's next marker ends it.
	}
	return err
}

// end adds a marker, which needs no offset if the producer's next marker implies it.
func (m *markerSearch) end(marker record.Batch, implied bool) {
	if implied {
		m.implied = append(m.implied, marker...)
	} else {
		m.unplaced = append(m.unplaced, marker)
	}
}

// nextAbort returns the producer's first entry whose marker is not below an offset.
func nextAbort(index []segment.Aborted, txn producer.Info, from int64) (segment.Aborted, bool) {
	for _, a := range index {
		if a.ProducerID == txn.ProducerID && a.LastOffset >= from {
			return a, true
		}
	}
	return segment.Aborted{}, false
}

// sequel is what the log behind some damage says about a transaction that runs into it.
type sequel struct {
	// in has the producer's next marker, unless the log's end or more damage comes first. aborts is the kind of that marker.
	in     *segment.Segment
	aborts bool
	// continues proves that the damage has no marker of the producer, and separate that it has one.
	continues, separate bool
}

// sequelOf reads on to the producer's next marker. Say that it is an ABORT at 150. If the index lists that for the records from 90 on, it ends
// this transaction. If it lists it from 120 on, that is another one, so this one has ended in the damage. A COMMIT has no entry in the index,
// and only its epoch can show which transaction it ends.
func (m *markerSearch) sequelOf(txn producer.Info) (q sequel, err error) {
	p, d := m.p, m.d
	p.mu.Lock()
	now, known := p.producers.get(txn.ProducerID)
	end := p.LogEndOffset()
	p.mu.Unlock()
	later := p.holes.in(d.To, end)
	if len(later) > 0 {
		end = later[0].From
	}
	var found segment.Found
	sameEpoch, otherEpoch := false, false
	for _, s := range p.log.From(d.To) {
		if q.in != nil || err != nil || s.Base() >= end {
			break
		}
		err = s.Headers(0, func(f segment.Found) bool {
			switch h := &f.Header; {
			case h.ProducerID != txn.ProducerID || h.BaseOffset < d.To || h.BaseOffset >= end:
			case h.IsControl():
				q.in, found = s, f
			case h.ProducerEpoch == txn.Epoch:
				sameEpoch = true
			default:
				otherEpoch = true
			}
			return q.in == nil
		})
	}
	if err != nil || q.in == nil {
		q.separate = len(later) == 0 && (otherEpoch || !known || now.TxnFirstOffset < 0 || now.TxnFirstOffset >= d.From)
		return q, err
	}
	b, err := q.in.ReadBatch(found, nil)
	if err != nil {
		return q, err
	}
	marker, ok, err := markerBatch(b)
	if !ok || marker.Commit { // Only transaction version 2 commits with the next epoch, and there each transaction has its own.
		q.continues = ok && sameEpoch && !otherEpoch && marker.ProducerEpoch == txn.Epoch+1
		return q, err
	}
	index, err := q.in.Aborted()
	abort, indexed := nextAbort(index, txn, d.To)
	q.aborts, q.separate = true, !indexed || abort.FirstOffset >= d.From
	return q, err
}

const (
	// markerBytes is the size of every transaction marker.
	markerBytes = 78
	// maxBadBytes bounds the holes whose bytes are examined. Larger ones have hardly kept all their headers.
	maxBadBytes = 16 << 20
)

// markersInBadBytes returns the markers of a hole by their offsets. ok is false unless its bytes prove that these are all: the headers
// must account for every offset, and a batch with the size of a marker must be within one bit of its checksum. A single
// flipped bit can turn an ABORT into a COMMIT, or a marker into data.
func markersInBadBytes(bad []byte, h segment.Hole) (markers map[int64]record.Batch, ok bool) {
	markers = map[int64]record.Batch{}
	next := h.From
	for b, err := range record.Split(bad) {
		if err != nil || b.BaseOffset() != next || (len(b) == markerBytes && !correctOneBit(b)) {
			return nil, false
		}
		if len(b) == markerBytes && b.IsControl() {
			markers[next] = b
		}
		next = b.NextOffset()
	}
	return markers, next == h.To
}

func correctOneBit(b record.Batch) bool {
	if b.VerifyCRC() == nil {
		return true
	}
	for i := range 8 * len(b) {
		b[i/8] ^= 1 << (i % 8)
		if b.VerifyCRC() == nil {
			return true
		}
		b[i/8] ^= 1 << (i % 8)
	}
	return false
}
