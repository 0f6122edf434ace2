package producer

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// windowSize is how many batches a producer may have in flight and still be recognised when it repeats one.
const windowSize = 5

// Origin is the source of an append.
type Origin uint8

const (
	// Client is a Produce request: everything is checked.
	Client Origin = iota
	// Coordinator is a group or transaction coordinator on this broker: epochs are checked, sequences are not.
	Coordinator
	// Replication is a follower's copy, or the scan of a log that is opened: nothing is checked.
	Replication
)

// Batch is what the state needs from the header of a data batch (not a control batch) with a producer id.
type Batch struct {
	ProducerID    int64
	ProducerEpoch int16
	// BaseSequence is model.NoSequence in batches of coordinators.
	BaseSequence int32
	// BaseOffset and LastOffset are those in the log. Their distance is the header's last offset delta, also after
	// compaction, so it gives the last sequence too.
	BaseOffset, LastOffset int64
	// MaxTimestamp is in milliseconds.
	MaxTimestamp  int64
	Transactional bool
}

// LastSequence returns the sequence of the batch's last record.
func (b *Batch) LastSequence() int32 {
	if b.BaseSequence < 0 {
		return model.NoSequence
	}
	return addSequence(b.BaseSequence, b.LastOffset-b.BaseOffset)
}

// addSequence moves a sequence by d records; after math.MaxInt32 comes 0.
func addSequence(seq int32, d int64) int32 {
	const period = int64(math.MaxInt32) + 1
	return int32(((int64(seq)+d)%period + period) % period)
}

// MarkerBatch is a marker at its place in the log: a control batch with one COMMIT or ABORT record. The empty control batch
// that compaction may leave carries no decision and must not be passed in.
type MarkerBatch struct {
	model.Marker
	Offset int64
	// Timestamp is in milliseconds.
	Timestamp int64
}

// Completed is a transaction that a marker has just ended.
type Completed struct {
	ProducerID int64
	// FirstOffset is that of its first batch, LastOffset that of the marker.
	FirstOffset, LastOffset int64
	// LastStableOffset is where readers of committed data may go once the marker is replicated: the first offset of the
	// next open transaction or the marker's successor. An aborted transaction's index entry holds it.
	LastStableOffset int64
	Aborted          bool
}

// Info describes one producer, for DescribeProducers, snapshots and the cleaner.
type Info struct {
	ProducerID int64
	Epoch      int16
	// CoordinatorEpoch is that of the last marker, -1 before the first.
	CoordinatorEpoch int32
	// LastSequence and LastOffset are of the last data batch, -1 when none of this epoch is known. LastDelta is the
	// distance of its offsets.
	LastSequence int32
	LastOffset   int64
	LastDelta    int32
	// LastTimestamp is of the last batch or marker, in milliseconds.
	LastTimestamp int64
	// TxnFirstOffset is the first offset of the open transaction, -1 without one.
	TxnFirstOffset int64
}

// State is a partition's producers. The zero value is empty and ready. It is not safe for concurrent use.
type State struct {
	t *table
	// guards counts the verifications ever begun, so that no guard is given out twice.
	guards uint64
}

// table is allocated with the first producer or verification and dropped with the last.
type table struct {
	producers     entries
	verifications map[int64]*verification
	// open and unreplicated are sorted by first offset.
	open, unreplicated []txn
}

type txn struct {
	producerID int64
	first      int64
	last       int64 // the marker; unreplicated ones only
}

type entry struct {
	window           [windowSize]lastBatch
	used, newest     uint8 // newest is the index of the youngest when used > 0
	partial          bool  // batches before those of the window are in the log (producer.P9)
	frozen           bool  // a Frozen has the entry, so it must not change
	epoch            int16
	coordinatorEpoch int32
	txnFirst         int64
	lastTimestamp    int64
}

type lastBatch struct {
	lastOffset, timestamp int64
	lastSequence, delta   int32
}

func newLastBatch(b *Batch) lastBatch {
	return lastBatch{
		lastOffset: b.LastOffset, timestamp: b.MaxTimestamp,
		lastSequence: b.LastSequence(), delta: int32(b.LastOffset - b.BaseOffset),
	}
}

func (s *State) table() *table {
	if s.t == nil {
		s.t = &table{}
	}
	return s.t
}

func (s *State) find(id int64) *entry {
	if s.t == nil {
		return nil
	}
	return s.t.producers.get(id)
}

// entry returns the producer's entry and makes one of the given epoch when there is none.
func (s *State) entry(id int64, epoch int16) *entry {
	e := s.changeable(id)
	if e == nil {
		e = &entry{epoch: epoch, coordinatorEpoch: -1, txnFirst: -1}
		s.table().producers.set(id, e)
	}
	e.setEpoch(epoch)
	return e
}

// setEpoch forgets the window of another epoch: sequences restart.
func (e *entry) setEpoch(epoch int16) {
	if e.epoch != epoch {
		e.epoch, e.used, e.newest, e.partial = epoch, 0, 0, false
	}
}

func (e *entry) push(b lastBatch) {
	if e.used > 0 {
		e.newest = (e.newest + 1) % windowSize
	}
	e.used = min(e.used+1, windowSize)
	e.window[e.newest] = b
}

// Partial reports whether the log may hold earlier batches of a producer than the state has (producer.P9). Those batches end below
// the returned offset.
func (s *State) Partial(id int64) (below int64, partial bool) {
	e := s.find(id)
	if e == nil || !e.partial || e.used == windowSize {
		return 0, false
	}
	first := e.oldest()
	return first.lastOffset - int64(first.delta), true
}

// Recall adds the earlier batches of a partial producer, in log order. The producer is no longer partial afterwards.
func (s *State) Recall(id int64, earlier []Batch) {
	e := s.changeable(id)
	if e == nil {
		return
	}
	known := make([]lastBatch, 0, windowSize)
	for i := int(e.used) - 1; i >= 0; i-- {
		known = append(known, e.window[(int(e.newest)+windowSize-i)%windowSize])
	}
	e.used, e.newest, e.partial = 0, 0, false
	for i := range earlier {
		if b := &earlier[i]; b.ProducerEpoch == e.epoch {
			e.push(newLastBatch(b))
		}
	}
	for _, b := range known {
		e.push(b)
	}
}

// last returns the newest batch, or the snapshot format's values for "none".
func (e *entry) last() lastBatch {
	if e.used == 0 {
		return lastBatch{lastSequence: model.NoSequence, lastOffset: -1, timestamp: model.NoTimestamp}
	}
	return e.window[e.newest]
}

// duplicate finds the batch with exactly this range of sequences (producer.P1).
func (e *entry) duplicate(b *Batch) (lastBatch, bool) {
	if b.ProducerEpoch != e.epoch {
		return lastBatch{}, false
	}
	last := b.LastSequence()
	for i := range int(e.used) {
		w := e.window[i]
		if w.lastSequence == last && addSequence(w.lastSequence, -int64(w.delta)) == b.BaseSequence {
			return w, true
		}
	}
	return lastBatch{}, false
}

// Append records a data batch that the log has taken. For a known producer it allocates only once after a Freeze
// (producer.P4, producer.P5).
func (s *State) Append(b *Batch) {
	e := s.entry(b.ProducerID, b.ProducerEpoch)
	e.push(newLastBatch(b))
	e.lastTimestamp = b.MaxTimestamp
	if !b.Transactional {
		return
	}
	delete(s.t.verifications, b.ProducerID)
	if e.txnFirst < 0 {
		e.txnFirst = b.BaseOffset
		s.t.open = insert(s.t.open, txn{producerID: b.ProducerID, first: b.BaseOffset})
	}
}

// AppendMarker records a marker that the log has taken, and reports which transaction it ended: none when the producer had
// none open here. The caller puts an aborted one into the index.
func (s *State) AppendMarker(m *MarkerBatch) (Completed, bool) {
	e := s.entry(m.ProducerID, m.ProducerEpoch)
	e.coordinatorEpoch, e.lastTimestamp = m.CoordinatorEpoch, m.Timestamp
	s.endVerification(m)
	if e.txnFirst < 0 {
		return Completed{}, false
	}
	c := Completed{
		ProducerID: m.ProducerID, FirstOffset: e.txnFirst, LastOffset: m.Offset, LastStableOffset: m.Offset + 1,
		Aborted: !m.Commit,
	}
	e.txnFirst = -1
	s.t.open = slices.DeleteFunc(s.t.open, func(t txn) bool { return t.producerID == m.ProducerID })
	if len(s.t.open) > 0 {
		c.LastStableOffset = s.t.open[0].first
	}
	s.t.unreplicated = insert(s.t.unreplicated, txn{m.ProducerID, c.FirstOffset, c.LastOffset})
	return c, true
}

// insert keeps the order by first offset; nearly always that is an append.
func insert(list []txn, t txn) []txn {
	at, _ := slices.BinarySearchFunc(list, t, func(a, b txn) int { return cmp.Compare(a.first, b.first) })
	return slices.Insert(list, at, t)
}

// FirstUnstable returns the lowest offset whose fate is undecided or decided by a marker that is not known to be
// replicated, and false when there is none.
func (s *State) FirstUnstable() (int64, bool) {
	if s.t == nil {
		return 0, false
	}
	first := int64(math.MaxInt64)
	if len(s.t.open) > 0 {
		first = s.t.open[0].first
	}
	if len(s.t.unreplicated) > 0 {
		first = min(first, s.t.unreplicated[0].first)
	}
	return first, first != math.MaxInt64
}

// FirstOpen returns the first offset of the oldest open transaction, whatever is replicated.
func (s *State) FirstOpen() (int64, bool) {
	if s.t == nil || len(s.t.open) == 0 {
		return 0, false
	}
	return s.t.open[0].first, true
}

// CorrectOpen asks begin for the true first offset of each open transaction; ok is false if the transaction has ended. A
// snapshot can list a transaction whose marker has since been compacted away.
func (s *State) CorrectOpen(begin func(producerID, first int64) (at int64, ok bool)) {
	if s.t == nil {
		return
	}
	list := s.t.open
	s.t.open = nil
	for _, t := range list {
		at, ok := begin(t.producerID, t.first)
		if !ok {
			s.changeable(t.producerID).txnFirst = -1
			continue
		}
		s.changeable(t.producerID).txnFirst = at
		s.t.open = insert(s.t.open, txn{producerID: t.producerID, first: at})
	}
}

// AdvanceTo forgets the decided transactions whose marker lies below offset, the high watermark (or the log start, which
// is never above it).
func (s *State) AdvanceTo(offset int64) {
	if s.t == nil || len(s.t.unreplicated) == 0 {
		return
	}
	s.t.unreplicated = slices.DeleteFunc(s.t.unreplicated, func(t txn) bool { return t.last < offset })
	s.shrink()
}

// LastStable returns the last stable offset for a high watermark, which it makes known as AdvanceTo does.
func (s *State) LastStable(highWatermark int64) int64 {
	s.AdvanceTo(highWatermark)
	if first, ok := s.FirstUnstable(); ok {
		return min(first, highWatermark)
	}
	return highWatermark
}

// Reset forgets everything, before a reload or when the log restarts.
func (s *State) Reset() { s.t = nil }

// Adopt takes over the producers of another state, which must not be used afterwards. Verifications in progress are forgotten.
func (s *State) Adopt(other *State) { s.t = other.t }

// Empty reports whether there is no producer and no undecided transaction. A truncation then needs no reload.
func (s *State) Empty() bool {
	return s.t == nil || s.t.producers.len() == 0 && len(s.t.unreplicated) == 0
}

// Len returns the number of producers.
func (s *State) Len() int {
	if s.t == nil {
		return 0
	}
	return s.t.producers.len()
}

// Has reports whether a producer is known.
func (s *State) Has(id int64) bool { return s.find(id) != nil }

// shrink drops the table when nothing is left in it.
func (s *State) shrink() {
	if t := s.t; t != nil && t.producers.len() == 0 && len(t.verifications) == 0 && len(t.unreplicated) == 0 {
		s.t = nil
	}
}

// Expire forgets the producers without an open transaction (producer.P8) and the verifications that have been silent for
// expirationMs at nowMs, and returns how many producers.
func (s *State) Expire(nowMs, expirationMs int64) int {
	if s.t == nil {
		return 0
	}
	before := s.t.producers.len()
	for id, e := range s.t.producers.all {
		if e.expired(nowMs, expirationMs) {
			s.t.producers.remove(id)
		}
	}
	for id, v := range s.t.verifications {
		if nowMs-v.startedMs >= expirationMs {
			delete(s.t.verifications, id)
		}
	}
	removed := before - s.t.producers.len()
	s.shrink()
	return removed
}

// ExpireBelow is Expire for one producer, if its last batch lies below an offset.
func (s *State) ExpireBelow(id, offset, nowMs, expirationMs int64) {
	if e := s.find(id); e != nil && e.last().lastOffset < offset && e.expired(nowMs, expirationMs) {
		s.t.producers.remove(id)
		s.shrink()
	}
}

func (e *entry) expired(nowMs, expirationMs int64) bool {
	return e.txnFirst < 0 && nowMs-e.lastTimestamp >= expirationMs
}

// Late reports whether the oldest open transaction has been silent for more than limitMs at nowMs: its coordinator has
// lost track of it. A producer without a timestamp counts as not late.
func (s *State) Late(nowMs, limitMs int64) bool {
	if s.t == nil || len(s.t.open) == 0 {
		return false
	}
	e := s.t.producers.get(s.t.open[0].producerID)
	return e != nil && e.lastTimestamp > 0 && nowMs-e.lastTimestamp > limitMs
}

// Get returns what is known of one producer.
func (s *State) Get(id int64) (Info, bool) {
	e := s.find(id)
	if e == nil {
		return Info{}, false
	}
	return e.info(id), true
}

func (e *entry) info(id int64) Info {
	b := e.last()
	return Info{
		ProducerID: id, Epoch: e.epoch, CoordinatorEpoch: e.coordinatorEpoch, LastSequence: b.lastSequence,
		LastOffset: b.lastOffset, LastDelta: b.delta, LastTimestamp: e.lastTimestamp, TxnFirstOffset: e.txnFirst,
	}
}

// All iterates over the producers by ascending id. The state must not change meanwhile.
func (s *State) All() iter.Seq[Info] {
	return func(yield func(Info) bool) {
		for _, id := range s.ids() {
			if !yield(s.t.producers.get(id).info(id)) {
				return
			}
		}
	}
}

func (s *State) ids() []int64 {
	if s.Len() == 0 {
		return nil
	}
	ids := make([]int64, 0, s.t.producers.len())
	for id := range s.t.producers.all {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}
