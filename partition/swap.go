package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// swap replaces consecutive sealed segments, provided that the log still has them and is of that generation. The new ones were written
// without a lock: by compaction, a repair, an erasure, or a cut of the first segment.
//
// Say that compaction has rewritten offsets 0 to 999, and that the log was truncated to 900 meanwhile and has grown to 1100. The new
// segments would put the truncated records in the place of the new ones, and may lack k=old because of a k=new at 950 that is gone. The log
// end does not show that, but the generation does. So installSegments fails with seglog.ErrChanged, and the old segments stay.
type swap struct {
	generation uint64
	old, new   []*segment.Segment
	// gapsBelow is the highest offset at which a gap in the new segments may end.
	gapsBelow int64
	// keepsRecords is set if the new segments have every readable record of the old ones.
	keepsRecords bool
	// erases is set if they have every batch of the old ones, some with fewer records.
	erases bool
	// samples are those of the new segments, and unsynced are the new segments that the commit still has to sync.
	samples  samples
	unsynced []*segment.Segment
}

func (s *swap) last() *segment.Segment { return s.old[len(s.old)-1] }

func (p editor) Replace(generation uint64, old, new []*segment.Segment) error {
	return p.replace(&swap{generation: generation, old: old, new: new})
}

// quickSyncBytes is the size up to which a new segment is synced during its commit. That saves a flush, and takes about as long as
// the sync of the folder that it shares the flush with.
const quickSyncBytes = 256 << 10

// replace does the slow work first, so that other changes do not wait for it.
func (p editor) replace(s *swap) error {
	if len(s.old) == 0 || len(s.new) == 0 {
		return fmt.Errorf("%s: %d segments cannot replace %d", p.log.name(), len(s.new), len(s.old))
	}
	var err error
	if len(s.new) == 1 && s.new[0].Size() <= quickSyncBytes {
		s.unsynced, err = s.new, s.new[0].Seal()
	} else {
		err = p.log.Finish(s.new)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.log.name(), err)
	}
	if next, _ := p.NextSegment(s.last().Base()); next > p.RecoveryPoint() {
		_ = p.Flush() // The manifest lists only synced segments. A full disk must not stop a swap that makes room.
	}
	// Open refuses an earlier version of a sampled segment. One that differs only in erased records is simply erased again.
	if !s.erases || s.old[0].Base() < p.GapsBelow() {
		s.samples = p.manifest.takeSamples(s.new)
	}
	return p.commit(p.by, func(c *change) error {
		c.swap = s
		if s.erases { // It depends on no other segment, and its only new gaps are the holes below the log start.
			for _, h := range s.old[0].Holes() {
				s.gapsBelow = max(s.gapsBelow, min(h.To, p.LocalStart()))
			}
			return nil
		}
		s.gapsBelow = p.LogEndOffset()
		if next, ok := p.NextSegment(s.last().Base()); ok {
			s.gapsBelow = next
		}
		// Say that offsets 40 to 49 are a hole, and that the swap ends at 200. It would make every gap below 200 legitimate, so those records
		// would never be repaired. And it may have removed the tombstone of a key that a repair brings back.
		if err := p.holes.errorIn(0, s.gapsBelow); err != nil { // mutant: compact-across-damage
			return fmt.Errorf("%s: %w", p.log.name(), err)
		}
		return nil
	})
}

// swapSegments leaves all the old segments or all the new ones, whenever a crash comes. Appends and reads go on. The syncs are ordered so
// that they share the flushes of the disk; docs/internals/syncs.md lists them.
func (c *change) swapSegments() error {
	p, s := c.p, c.swap
	// Compaction may remove the batch that shows where an epoch begins, so that has to be in the epoch file.
	if err := p.saveEpochs(); err != nil {
		return p.log.ioFailed(err)
	}
	// It may also remove a marker, and a replay could then not replace the snapshot after the old segments. Usually the roll's flush has
	// synced that, but a log that was already flushed up to the roll gets none.
	if end, sealed := p.NextSegment(s.last().Base()); sealed && end >= p.RecoveryPoint() {
		if err := p.snapshots.sync(end); err != nil {
			return p.log.ioFailed(err)
		}
	}
	// With the old manifest, Open would take the new gaps and the shorter files for damage.
	var swapErr error
	if err := p.manifest.weakenForSwap(s, c.tiered, func() { swapErr = p.log.Finish(s.unsynced) }); err != nil {
		return p.log.ioFailed(err)
	}
	defer p.manifest.endSwap()
	if swapErr == nil { // A failed sync of the new segments ends only the swap, because no record depends on them yet.
		swapErr = c.installSegments()
		if errors.Is(swapErr, seglog.ErrInterrupted) || errors.Is(swapErr, segment.ErrSync) {
			return p.log.fail(swapErr)
		}
	}
	if swapErr != nil { // The old segments stay, so the manifest can list them alone again.
		p.manifest.update()
		return fmt.Errorf("%s: %w", p.log.name(), swapErr)
	}
	return nil
}

// installSegments has seglog write a plan (segments.plan), rename the files, and remove the plan. Before the plan is durable, Open removes
// the new segments, and afterwards it completes the renames (seglog.L5). The next manifest lists only the new ones.
func (c *change) installSegments() error {
	p, s := c.p, c.swap
	var staged *manifest
	p.log.noteEdit()
	err := p.log.ReplaceWith(s.generation, s.old, s.new, func(renamedFiles []string) {
		p.log.noteEdit()    // Readers may have looked at the old segments meanwhile.
		p.holes.noteFound() // The new ones may have holes.
		_ = c.segmentsLeft(renamedFiles, nil)
		staged = p.manifest.stageUpdate()
	})
	if err == nil {
		p.manifest.publishUpdate(staged)
	}
	return err
}

// CreateCleaned creates a segment outside the log. The caller fills it and passes it to Replace or Discard.
func (p *Partition) CreateCleaned(base int64) (*segment.Segment, error) {
	if err := p.Err(); err != nil {
		return nil, err
	}
	s, err := p.log.CreateCleaned(base)
	if errors.Is(err, segment.ErrSync) {
		return nil, p.log.fail(err)
	}
	return s, err
}

// Discard removes segments of CreateCleaned, unless they have become part of the log. An offline log keeps their files, because the
// next Open may have to complete a swap with them.
func (p *Partition) Discard(segs []*segment.Segment) error {
	segs = slices.DeleteFunc(slices.Clone(segs), func(s *segment.Segment) bool { return s.State() != segment.CleanedSuffix })
	if !p.log.isOffline() {
		return p.log.Discard(segs)
	}
	for _, s := range segs {
		s.Retire()
	}
	return nil
}

// ReloadProducers rebuilds the producer state from the whole log and drops its snapshots. Call it after a Replace that has removed data of
// a transaction whose marker this log never got. It reads every batch header, and appends wait meanwhile.
func (p *Partition) ReloadProducers() error {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Err(); err != nil {
		return err
	}
	p.log.markDirtyLocked()
	end := p.LogEndOffset()
	if err := errors.Join(p.points.discardLocked(everywhere), p.snapshots.dropAbove(-1), p.producers.reload(&p.points, -1, end)); err != nil {
		return p.log.fail(err)
	}
	p.log.publishLocked(func(b *bounds) { b.LastStable = p.producers.lastStable(b) })
	if err := p.producers.takeSnapshot(); err != nil {
		return p.log.ioFailed(err)
	}
	return nil
}
