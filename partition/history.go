package partition

import (
	"errors"
	"maps"
	"sync/atomic"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// producerHistory derives the producers at any offset from the snapshots and the batches. It takes no lock, and changes no file.
//
// Everything that is derived so may be wrong for a transaction that is open at a hole, because its marker may be among the lost records.
// That includes the transaction indexes. So readers of committed data and the cleaner stop before such a transaction, and a repair corrects
// what was derived before it closes the hole (partition.P9).
type producerHistory struct {
	log       *localLog
	holes     *holeTracker
	snapshots *snapshotFiles
	settled   atomic.Pointer[settledOffsets]
}

// settledOffsets caches the results of settledBelow by the first offset of the hole. It is valid for one localLog.editCount.
type settledOffsets struct {
	edits  uint32
	byHole map[int64]int64
}

func (h *producerHistory) init(log *localLog, holes *holeTracker, snapshots *snapshotFiles) {
	h.log, h.holes, h.snapshots = log, holes, snapshots
}

// committedEnd lowers the bound of a reader of committed data. Say that a transaction began at offset 90, and that 100 to 109 are lost. If
// its ABORT was among those, no index lists it, and a consumer would take its records for committed. So reads end at 90, and one that
// begins between 90 and 109 gets a *DamageError.
func (h *producerHistory) committedEnd(from, upper int64) (int64, error) {
	for _, d := range h.holes.all() {
		if d.To <= from {
			continue
		}
		settled, err := h.settledBelow(d)
		if err == nil && from >= settled {
			err = &DamageError{d}
		}
		return min(upper, settled), err
	}
	return upper, nil
}

// settledBelow returns the first offset of the oldest transaction that is open where some damage begins, or else that beginning.
func (h *producerHistory) settledBelow(d Damage) (int64, error) {
	now := settledOffsets{h.log.editCount(), map[int64]int64{}}
	if known := h.settled.Load(); known != nil && known.edits == now.edits {
		if offset, ok := known.byHole[d.From]; ok {
			return offset, nil
		}
		maps.Copy(now.byHole, known.byHole)
	}
	producers, err := h.producersAt(d.From)
	if err == nil {
		err = h.correctOpenTxns(producers)
	}
	if err != nil {
		return 0, err
	}
	offset := d.From
	if first, ok := producers.FirstOpen(); ok {
		offset = min(offset, first)
	}
	now.byHole[d.From] = offset
	h.settled.Store(&now)
	return offset, nil
}

// producersAt returns the producers as they were at an offset, from the nearest usable snapshot at the base of a segment.
func (h *producerHistory) producersAt(offset int64) (*producer.State, error) {
	for at := offset; ; at-- {
		base := h.log.From(at)[0].Base()
		state, err := h.snapshots.at(base)
		if err != nil {
			return nil, err
		}
		if state == nil && base > h.log.firstBase() {
			at = base
			continue
		}
		if state == nil {
			state = &producer.State{}
		}
		return state, h.replay(state, base, offset)
	}
}

// producersForStart returns the producers for a log that begins at an offset. It leaves out the transactions whose batches
// below the offset are all compacted. Their markers may be gone, and that log's last stable offset would never move.
func (h *producerHistory) producersForStart(offset int64) (*producer.State, error) {
	producers, err := h.producersAt(offset)
	if err != nil {
		return nil, err
	}
	producers.CorrectOpen(func(id, first int64) (at int64, ok bool) {
		if err != nil || first >= h.holes.gapsBelow() {
			return first, true
		}
		at, ok, err = h.firstTxnBatch(id, first)
		return at, ok && at < offset
	})
	return producers, err
}

// correctOpenTxns follows a replay. Say that the snapshot at offset 100 has a transaction that is open since 90, and that compaction has
// removed its marker at 110. The replay leaves it open, which would hold the last stable offset at 90 for ever. But a marker goes only after
// all replicas have cleared the transactional bit of its batches. So a transaction is open only if a batch still has that bit.
//
// For the same reason, a transaction whose first segments were deleted begins at its first batch that is left on the disk.
func (h *producerHistory) correctOpenTxns(producers *producer.State) (err error) {
	producers.CorrectOpen(func(id, first int64) (at int64, ok bool) {
		if err == nil {
			at, ok, err = h.firstTxnBatch(id, first)
		}
		return at, ok
	})
	return err
}

// firstTxnBatch finds the first transactional batch of a producer from an offset on. If that offset is damaged, it is taken to be one.
func (h *producerHistory) firstTxnBatch(id, from int64) (at int64, ok bool, err error) {
	// A tiered log that began inside the transaction may have no batch of it. Without gaps it cannot have lost the marker.
	_, tiered := h.log.tierMark()
	if start := h.log.localStart(); from < start && tiered && h.holes.gapsBelow() <= start {
		return from, true, nil
	}
	for _, s := range h.log.From(from) {
		first, found, err := s.Find(from)
		if err != nil {
			return 0, false, err
		}
		if len(h.holes.in(from, from+1)) > 0 {
			return from, true, nil
		}
		if !found {
			continue
		}
		err = s.Headers(first.Pos, func(f segment.Found) bool {
			if f.Header.ProducerID == id && f.Header.IsTransactional() && !f.Header.IsControl() {
				at, ok = f.Header.BaseOffset, true
			}
			return !ok
		})
		if ok || err != nil {
			return at, ok, err
		}
	}
	return 0, false, nil
}

// replay applies the good batches from from up to end to some producers. It leaves the transaction indexes as they are.
func (h *producerHistory) replay(producers *producer.State, from, end int64) error {
	if from >= end {
		return nil
	}
	for _, s := range h.log.From(from) {
		if s.Base() >= end { // A recovery may not have scanned it yet.
			break
		}
		var pos int64
		if from > s.Base() {
			found, ok, err := s.Find(from)
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
			pos = found.Pos
		}
		var inner error
		err := s.Headers(pos, func(f segment.Found) bool {
			if f.Header.BaseOffset >= end {
				return false
			}
			if f.Header.LastOffset() >= from && f.Header.ProducerID >= 0 {
				inner = replayBatch(producers, s, f)
			}
			return inner == nil
		})
		if err = errors.Join(err, inner); err != nil {
			return err
		}
	}
	return nil
}

// replayBatch goes by the header alone if a batch is just the next one of a known producer. Any other batch is verified first. A flipped
// bit could otherwise open a transaction that never ends, or fence a producer.
func replayBatch(producers *producer.State, s *segment.Segment, f segment.Found) error {
	h := &f.Header
	var b record.Batch
	if h.IsControl() || !continuesProducer(producers, h) {
		var err error
		b, err = s.ReadBatch(f, nil)
		if errors.Is(err, record.ErrCorrupt) { // It is a hole from now on.
			return nil
		}
		if err != nil {
			return err
		}
	}
	if !h.IsControl() {
		producers.Append(new(headerBatch(h)))
		return nil
	}
	m, ok, err := markerBatch(b)
	if ok {
		producers.AppendMarker(&m)
	}
	return err
}

func continuesProducer(producers *producer.State, h *record.Header) bool {
	known, ok := producers.Get(h.ProducerID)
	return ok && known.Epoch == h.ProducerEpoch && known.LastSequence+1 == h.BaseSequence &&
		h.IsTransactional() == (known.TxnFirstOffset >= 0)
}
