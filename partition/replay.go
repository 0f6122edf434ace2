package partition

import (
	"errors"
	"slices"
	"time"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// loadProducersLocked restores the producer state at offset end. It loads the newest usable snapshot or point at or below limit
// and replays the log from there. Damaged snapshots are removed. The replay includes deleted records that are still in a
// segment; otherwise a transaction that ended among them would stay open for ever. Snapshots below the first segment are
// skipped for the same reason.
func (p *Partition) loadProducersLocked(limit, end int64) error {
	from, err := p.loadNewestLocked(limit)
	if err != nil {
		return err
	}
	p.producersExpiredBelow.Store(from) // Loading a snapshot leaves the expired producers out, and a replay does not.
	if err := p.replay(&p.mu.producers, from, end); err != nil {
		return err
	}
	// A snapshot behind a hole knows more than a replay across it (partition.P9).
	for _, d := range slices.Backward(p.holes.in(from, end)) {
		if behind := p.snapshots.between(max(d.To, limit+1), end); len(behind) > 0 {
			return p.loadProducersLocked(behind[0], end)
		}
	}
	return nil
}

// loadNewestLocked loads the producers from which loadProducersLocked replays, and returns their offset.
func (p *Partition) loadNewestLocked(limit int64) (int64, error) {
	p.mu.producers.Reset()
	first, ps := p.FirstSegmentBase(), points{p}
	for _, at := range slices.Backward(p.snapshots.between(first, limit)) {
		if later, ok := ps.loadLocked(&p.mu.producers, at, limit); ok {
			return later, nil
		}
		if usable, err := p.snapshots.load(at, &p.mu.producers, time.Now().UnixMilli(), p.expirationMs()); usable || err != nil {
			return at, err
		}
		_ = p.snapshots.remove(at) // a file that stays is found damaged again
	}
	if later, ok := ps.loadLocked(&p.mu.producers, first, limit); ok {
		return later, nil
	}
	return first, nil
}

// correctProducersLocked makes up for the batches that compaction has hidden from a replay, which began at or below limit. After a crash
// the high watermark can be older than the last compaction, and only a later snapshot then has the epoch of a removed marker.
func (p *Partition) correctProducersLocked(limit, end int64) error {
	if p.GapsBelow() > p.FirstSegmentBase() {
		for _, at := range slices.Backward(p.snapshots.between(limit+1, end)) {
			var later producer.State
			usable, err := p.snapshots.load(at, &later, time.Now().UnixMilli(), p.expirationMs())
			if err != nil {
				return err
			}
			if usable {
				p.mu.producers.CatchUp(&later, at)
				break
			}
		}
	}
	return p.correctOpenTxns(&p.mu.producers)
}

// correctOpenTxns follows a replay up to the log end. A transaction that is still open then may have lost its marker to
// compaction. That happens only after all replicas have cleared the transactional bit of its batches, so those bits show whether it
// is really open.
func (p *Partition) correctOpenTxns(producers *producer.State) (err error) {
	producers.CorrectOpen(func(id, first int64) (at int64, ok bool) {
		if err == nil {
			at, ok, err = p.firstTxnBatch(id, first)
		}
		return at, ok
	})
	return err
}

// firstTxnBatch finds the first transactional batch of a producer from an offset on. If that offset is damaged, it is taken to be one.
func (p *Partition) firstTxnBatch(id, from int64) (at int64, ok bool, err error) {
	// A log that began inside the transaction may have no batch of it. Without gaps it cannot have lost the marker.
	_, tiered := p.TierMark()
	if start := p.LocalStart(); from < start && tiered && p.GapsBelow() <= start {
		return from, true, nil
	}
	for _, s := range p.log.From(from) {
		first, any, err := s.Find(from)
		if err != nil {
			return 0, false, err
		}
		if len(p.holes.in(from, from+1)) > 0 {
			return from, true, nil
		}
		if !any {
			continue
		}
		err = s.Headers(first.Pos, func(f segment.Found) bool {
			if h := &f.Header; h.ProducerID == id && h.IsTransactional() && !h.IsControl() {
				at, ok = h.BaseOffset, true
			}
			return !ok
		})
		if ok || err != nil {
			return at, ok, err
		}
	}
	return 0, false, nil
}

// replay applies the good batches in [from, end) to a producer state. The segments' transaction indexes must already be
// complete.
func (p *Partition) replay(producers *producer.State, from, end int64) error {
	if from >= end {
		return nil
	}
	for _, s := range p.log.From(from) {
		if s.Base() >= end { // it may not have been scanned yet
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

// replayBatch applies one batch to the producer state without touching the transaction index.
func replayBatch(producers *producer.State, s *segment.Segment, f segment.Found) error {
	h := &f.Header
	var b record.Batch
	if h.IsControl() || !continuesProducer(producers, h) {
		var err error
		if b, err = s.ReadBatch(f, nil); errors.Is(err, record.ErrCorrupt) { // it is a hole from here on
			return nil
		} else if err != nil {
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

// continuesProducer reports whether a data batch is just the next one of a known producer, so that a replay can go by its header.
// Any other batch is verified first. A flipped bit could otherwise open a transaction that never ends, or fence a producer.
func continuesProducer(producers *producer.State, h *record.Header) bool {
	known, ok := producers.Get(h.ProducerID)
	return ok && known.Epoch == h.ProducerEpoch && known.LastSequence+1 == h.BaseSequence &&
		h.IsTransactional() == (known.TxnFirstOffset >= 0)
}

func headerBatch(h *record.Header) producer.Batch {
	return producer.Batch{ProducerID: h.ProducerID, ProducerEpoch: h.ProducerEpoch, BaseSequence: h.BaseSequence,
		BaseOffset: h.BaseOffset, LastOffset: h.LastOffset(), MaxTimestamp: h.MaxTimestamp, Transactional: h.IsTransactional()}
}
