package partition

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol/record"
)

func (p editor) Truncate(to int64) error {
	return p.commit(p.by, func(c *change) error {
		c.endAt(to)
		return nil
	})
}

// TruncateUnlessCompacted is Truncate, but returns removal.ErrCompactedBeyond and changes nothing if the rest of the log may have been
// compacted in favor of what would go. cleanUpTo is the end of the last pass.
func (p editor) TruncateUnlessCompacted(to, cleanUpTo int64) error {
	return p.commit(p.by, func(c *change) error {
		if c.mayBeCompactedBeyond(to, cleanUpTo) {
			return fmt.Errorf("%s cannot end at offset %d: %w", p.log.name(), to, removal.ErrCompactedBeyond)
		}
		c.endAt(to)
		return nil
	})
}

// endAt describes a truncation. If it leaves nothing of the disk, the log starts over (restart.go).
func (c *change) endAt(to int64) {
	switch {
	case to < c.logStart:
		c.restart = &StartPoint{Tier: c.mark.Tier, LogStart: to, Offset: to}
	case to < c.mark.LocalStart:
		c.restart = &StartPoint{Tier: c.mark.Tier, LogStart: c.logStart, Offset: to, Epochs: c.p.EpochsBelow(to)}
	default:
		c.truncateTo = &to
	}
}

// truncateLocked removes the offsets from to on. Say that the log ends at 200, and that to is 120. commit has already removed the journal's
// ID file, and a durable point above 120.
func (c *change) truncateLocked(to int64) error {
	p := c.p
	if end := p.LogEndOffset(); to >= end { // No record goes, but an epoch without records does.
		if err := p.epochs.cutDurablyFrom(end); err != nil {
			return p.log.fail(err)
		}
		return nil
	}
	p.log.markDirtyLocked()
	p.log.noteEdit()
	// The manifest stops claiming 120 to 199 first. After a crash, Open would otherwise report them as damage.
	if err := p.manifest.weakenForTruncationLocked(to); err != nil {
		return p.log.ioFailed(err)
	}
	// Readers wait from here on, so that none is sent to removed bytes.
	p.log.publishLocked(func(b *bounds) {
		b.HighWatermark, b.LastStable, b.LogEnd = min(b.HighWatermark, to), min(b.LastStable, to), to
		b.endPos = -1
	})
	p.synced.cutLocked(to)
	// A half-truncated log cannot serve, so even a full disk takes it offline here. The next Open recovers it.
	if err := c.cutLocked(to); err != nil {
		return p.log.fail(err)
	}
	active := p.log.Active()
	p.log.publishLocked(func(b *bounds) {
		b.activeBase, b.endPos = active.Base(), active.Size()
		b.LastStable = p.producers.lastStable(b) // A transaction whose marker was at 150 is open again.
	})
	return nil
}

// cutLocked makes each step durable before an append can use those offsets again. The segments go first. A crash in between leaves a log that
// ends anywhere from 120 to 200, and Open drops the snapshots and epochs above that end. If the epoch went first, a crash could leave the
// records from 150 on without it.
func (c *change) cutLocked(to int64) error {
	p := c.p
	last := p.log.From(max(0, to-1))[0]
	p.manifest.dropSamplesLocked(last)
	if err := p.activateLocked(last); err != nil {
		return err
	}
	renamedFiles, err := p.log.TruncateTo(to)
	p.upkeep.removeLaterLocked(renamedFiles)
	if err != nil {
		return err
	}
	// A snapshot at 150 would describe other records than those that come next, and so would an epoch that begins there.
	if err := p.snapshots.dropAbove(to); err != nil {
		return err
	}
	if err := p.epochs.cutDurablyFrom(to); err != nil {
		return err
	}
	// The producers must forget the batches from 120 on. Their retries would otherwise be acknowledged as duplicates, and never written.
	if err := p.producers.reload(&p.points, p.HighWatermark(), to); err != nil {
		return err
	}
	if err := p.producers.correctForCompaction(p.HighWatermark(), to); err != nil {
		return err
	}
	return c.persistLogEndLocked(to)
}

// persistLogEndLocked is for a cut in a gap, in a hole or inside a batch, which goes whole. Say that the last record that stays is 109. Then
// an empty segment at 120 records the log end. Nothing else on the disk would, and after a crash a torn write there would look like damage to
// flushed records.
func (c *change) persistLogEndLocked(end int64) error {
	p := c.p
	s := p.log.Active()
	reached := s.Base()
	if s.Size() > 0 {
		if err := s.Last(func(h record.Header) { reached = h.LastOffset() + 1 }); err != nil {
			return err
		}
	}
	if reached >= end {
		return nil
	}
	if !endsWithHole(s) { // The rest of a hole must not become a gap.
		if err := p.manifest.weakenForGapsLocked(end); err != nil {
			return err
		}
	}
	return p.rollIntoGapLocked(end)
}

// mayBeCompactedBeyond reports whether the batches below an offset may have been changed because of later ones. Say that compaction has
// removed k=old at offset 40 in favor of k=new at 150. After a truncation to 120, this log would have no k at all, unlike its leader.
//
// The progress of compaction is not enough to tell, because a pass may be interrupted, and a log may be copied from one that is compacted
// further. A pass takes its keys from the sealed segments, and the outcome of their transactions from anywhere.
func (c *change) mayBeCompactedBeyond(offset, cleanUpTo int64) bool {
	p := c.p
	changedBelow := max(p.GapsBelow(), cleanUpTo)
	if min(offset, changedBelow) <= p.LocalStart() || offset >= p.LogEndOffset() {
		return false
	}
	if offset < max(changedBelow, p.log.bounds().activeBase) {
		return true
	}
	// The cut is in the active segment. It matters only if it takes the marker of a transaction that reaches into the compacted part.
	producers := &producer.State{}
	p.mu.Lock()
	from, hasPoint := p.points.loadLocked(producers, p.log.From(offset)[0].Base(), offset)
	p.mu.Unlock()
	var err error
	if hasPoint {
		err = p.history.replay(producers, from, offset)
	} else {
		producers, err = p.history.producersAt(offset)
	}
	return err != nil || producers.LastStable(offset) < changedBelow
}
