package partition

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/seglog"
)

// correctFrom corrects what was derived without the damaged batches, or from a more compacted copy of them: the transaction
// indexes and snapshots from a segment on, and the producers in memory. It stops at a later snapshot that agrees with the repaired log, or
// at another hole, whose repair will go on from there. All of this is true of the damaged log too, so it precedes the swap (partition.P9).
//
// Say that a transaction began in the hole at 45, and has its ABORT at 150. An index that was rebuilt meanwhile lists it from its first good
// batch at 60, or not at all. Once the hole is closed, consumers would take record 45 for committed.
func (r *repair) correctFrom(ctx context.Context, base int64) error {
	p := r.p
	p.rebuilding.Lock()
	defer p.rebuilding.Unlock()
	for done := r.holeStays; !done; {
		s := p.log.From(base)[0]
		saved, err := p.snapshots.at(base)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if base >= r.end {
			if saved != nil && r.agreesWith(saved) && !r.leavesTxnOpen() { // mutant: stale-after-repair
				break
			}
			r.snapshots = append(r.snapshots, snapshot{base, r.producers.AppendSnapshot(nil)})
		}
		err = p.reindex(s, r.producers, func() error {
			if p.Generation() != r.generation || s.Base() != base {
				return seglog.ErrChanged
			}
			rest := p.log.From(base)[1:]
			if done = len(rest) == 0 || len(s.Holes()) > 0; !done {
				base = rest[0].Base()
			}
			if len(rest) == 0 && len(s.Holes()) == 0 {
				return r.adoptProducersLocked()
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	// The last one first: after a crash, a snapshot that agrees must not hide a later one that does not.
	for _, s := range slices.Backward(r.snapshots) {
		if err := r.replaceSnapshot(s); err != nil {
			return err
		}
	}
	return nil
}

// leavesTxnOpen reports whether a transaction that reaches into the repaired segments is still open in the replay. A log that was
// opened with too high a start has forgotten where it began, even if an older snapshot knows.
func (r *repair) leavesTxnOpen() bool {
	for own := range r.producers.All() {
		if 0 <= own.TxnFirstOffset && own.TxnFirstOffset < r.end {
			return true
		}
	}
	return false
}

// agreesWith reports whether a snapshot has the same open transactions as the repaired log, and knows every producer's last batch. It was then
// taken before the damage, or the hole has made no difference to it, and all that was derived from it is right.
func (r *repair) agreesWith(saved *producer.State) bool {
	for inSnapshot := range saved.All() {
		if own, ok := r.producers.Get(inSnapshot.ProducerID); inSnapshot.TxnFirstOffset >= 0 && (!ok || own.TxnFirstOffset < 0) {
			return false
		}
	}
	r.p.mu.Lock()
	expiration, now := r.p.producers.expirationMs(), time.Now().UnixMilli()
	r.p.mu.Unlock()
	for own := range r.producers.All() {
		inSnapshot, ok := saved.Get(own.ProducerID)
		if !ok && own.TxnFirstOffset < 0 && now-own.LastTimestamp >= expiration {
			continue
		}
		behind := inSnapshot.Epoch < own.Epoch || (inSnapshot.Epoch == own.Epoch && inSnapshot.LastOffset < own.LastOffset)
		if !ok || inSnapshot.TxnFirstOffset != own.TxnFirstOffset || behind {
			return false
		}
	}
	return true
}

// adoptProducersLocked puts the replay in the place of the producers, once it has reached the log end.
func (r *repair) adoptProducersLocked() error {
	p := r.p
	if err := p.history.correctOpenTxns(r.producers); err != nil {
		return err
	}
	p.producers.adopt(r.producers)
	p.log.publishLocked(func(b *bounds) { p.setWatermarkLocked(b, b.HighWatermark) })
	// The snapshots of clean stops were taken from the producers that are now replaced, and the next Open would bring those back.
	for _, at := range p.snapshots.between(r.want.from+1, math.MaxInt64) {
		if p.log.From(at)[0].Base() != at {
			if err := p.snapshots.remove(at); err != nil {
				return err
			}
		}
	}
	return p.log.syncFolder()
}

func (r *repair) replaceSnapshot(s snapshot) error {
	p := r.p
	p.changing.Lock()
	defer p.changing.Unlock()
	if p.Generation() != r.generation || p.Err() != nil {
		return errors.Join(p.Err(), seglog.ErrChanged)
	}
	return p.snapshots.store(s.offset, s.data)
}
