package partition

import (
	"io"
	"slices"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

func (p committer) truncateLocked(to int64) error {
	if end := p.LogEndOffset(); to >= end {
		if err := p.epochs.cutDurablyFrom(end); err != nil {
			return p.log.fail(err)
		}
		return nil
	}
	p.log.markDirtyLocked()
	p.log.noteEdit()
	if err := p.manifest.weakenForTruncationLocked(to); err != nil {
		return p.log.ioFailed(err)
	}
	// Lower the bounds first, so that no reader is sent to removed bytes.
	p.log.publishLocked(func(b *bounds) {
		b.HighWatermark, b.LastStable, b.LogEnd = min(b.HighWatermark, to), min(b.LastStable, to), to
		b.endPos = -1
	})
	p.synced.cutLocked(to)
	cut := p.log.From(max(0, to-1))[0]
	p.manifest.dropSamplesLocked(cut)
	err := p.activateLocked(cut)
	if err == nil {
		var paths []string
		paths, err = p.log.TruncateTo(to)
		p.upkeep.removeLaterLocked(paths)
	}
	if err == nil {
		err = p.snapshots.dropAbove(to)
	}
	if err != nil {
		return p.log.fail(err)
	}
	if err := p.epochs.cutDurablyFrom(to); err != nil {
		return p.log.fail(err)
	}
	if err = p.producers.reload(&p.points, min(to, p.HighWatermark()), to); err == nil {
		err = p.producers.correctForCompaction(p.HighWatermark(), to)
	}
	if err == nil {
		err = p.persistLogEndLocked(to) // with a snapshot of the producers as they are now
	}
	if err != nil {
		return p.log.fail(err)
	}
	active := p.log.Active()
	p.log.publishLocked(func(b *bounds) {
		b.activeBase, b.endPos = active.Base(), active.Size()
		b.LastStable = p.producers.lastStable(b)
	})
	return nil
}

// mayBeCompactedBeyond reports whether the batches below an offset may have been changed because of later ones. The progress of
// compaction is not enough, because a pass may be interrupted, and a log may be copied from one that is compacted further. A pass takes
// its keys from the sealed segments, and the outcome of their transactions from anywhere.
func (p *Partition) mayBeCompactedBeyond(offset, cleanUpTo int64) bool {
	changedBelow := max(p.GapsBelow(), cleanUpTo)
	if min(offset, changedBelow) <= p.LocalStart() || offset >= p.LogEndOffset() {
		return false
	}
	activeBase := p.log.bounds().activeBase
	if offset < max(changedBelow, activeBase) {
		return true
	}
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

// persistLogEndLocked rolls a segment at the log end if the last record ends before it. Nothing else on disk would record
// that end, and after a crash a torn write there would look like damage to flushed records.
func (p committer) persistLogEndLocked(end int64) error {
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
	if !endsWithHole(s) {
		if err := p.manifest.weakenForGapsLocked(end); err != nil {
			return err
		}
	}
	return p.rollIntoGapLocked(end)
}

// setAsideLocked hands the batches from an offset on to Options.SetAside. The uncommitted ones are included, because a follower's
// high watermark is behind.
func (p committer) setAsideLocked(from int64) error { return p.setAsideRange(from, p.LogEndOffset()) }

// setAsideRange hands the batches with some offsets to Options.SetAside. It runs under Partition.changing.
func (p *Partition) setAsideRange(from, to int64) error {
	var parts []io.Reader
	var size int64
	for _, s := range p.log.From(from) {
		first, ok, err := s.Find(from)
		if err != nil {
			return err
		}
		if !ok || first.Header.BaseOffset >= to {
			continue
		}
		end, err := endOfBatchesBelow(s, to)
		if err != nil {
			return err
		}
		slice, err := s.Slice(first.Pos, 0)
		if err != nil {
			return err
		}
		defer slice.Release()
		f, pos := slice.File()
		for _, h := range append(slices.Clip(s.Holes()), segment.Hole{Pos: end}) {
			if n := min(h.Pos, end) - pos; n > 0 {
				parts, size = append(parts, io.NewSectionReader(f, pos, n)), size+n
			}
			pos = max(pos, h.End)
		}
	}
	if size == 0 {
		return nil
	}
	return p.setAside(from, to, io.MultiReader(parts...), size)
}

// endOfBatchesBelow returns the position after the batches that begin below an offset.
func endOfBatchesBelow(s *segment.Segment, offset int64) (int64, error) {
	size := s.Size() // first, because the segment may grow
	switch next, ok, err := s.Find(offset); {
	case err != nil || !ok:
		return size, err
	case next.Header.BaseOffset < offset:
		return next.Pos + next.Header.Size(), nil
	default:
		return next.Pos, nil
	}
}
