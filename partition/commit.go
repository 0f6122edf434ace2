package partition

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// change describes the log after a commit. It begins as the log is, and an operation edits what it wants to be different.
type change struct {
	// logStart may move either way. The segments that end up wholly below it, or below the mark's local start, are dropped.
	logStart int64
	// mark counts only if tiered is set.
	mark   seglog.TierMark
	tiered bool

	// At most one of the following is set.
	truncateTo *int64
	restart    *StartPoint
	swap       *swap
	download   *download
}

// swap replaces consecutive segments, provided that the log still has them and is of that generation.
type swap struct {
	generation uint64
	old, new   []*segment.Segment
	// gapsBelow is the highest offset at which a gap in the new segments may end.
	gapsBelow int64
	// keepsRecords is set if the new segments have every readable record of the old ones.
	keepsRecords bool
	// erases is set if they have every batch of the old ones, some with fewer records.
	erases  bool
	samples samples // of the new segments
	// unsynced are those of the new segments that the commit still has to sync.
	unsynced []*segment.Segment
}

// raiseStart moves the log start up to an offset.
func (c *change) raiseStart(to int64) {
	if to > c.logStart {
		c.logStart, c.mark.LogStart, c.mark.LocalStart = to, to, max(to, c.mark.LocalStart)
	}
}

// removes returns the committed records that the change takes from a log with these bounds and this local start.
func (c *change) removes(o Offsets, local int64) []removal.Records {
	committed := func(way removal.Way, from, to int64) removal.Records {
		return removal.Records{Way: way, From: from, To: min(to, o.HighWatermark)}
	}
	switch {
	case c.truncateTo != nil:
		return []removal.Records{committed(removal.Newest, *c.truncateTo, o.LogEnd)}
	case c.restart != nil:
		return []removal.Records{committed(removal.Newest, max(local, c.restart.Offset), o.LogEnd)}
	case c.swap != nil && c.swap.keepsRecords:
		return []removal.Records{committed(removal.Oldest, max(local, c.swap.old[0].Base()), c.swap.new[0].Base())}
	case c.swap != nil && c.swap.erases:
		return []removal.Records{{Way: removal.Erased, From: c.swap.old[0].Base(), To: o.LogEnd}}
	case c.swap != nil: // the high watermark of a follower can be behind, so all of them count
		return []removal.Records{{Way: removal.ByKey, From: c.swap.old[0].Base(), To: c.swap.gapsBelow}}
	}
	return []removal.Records{
		committed(removal.Oldest, o.LogStart, c.logStart),
		committed(removal.FromDisk, max(local, c.logStart), c.mark.LocalStart),
	}
}

// rewrites reports whether the change may give a position in a segment file other contents than it has had (partition.P14).
func (c *change) rewrites(o Offsets) bool {
	return c.truncateTo != nil && *c.truncateTo < o.LogEnd || c.restart != nil || c.swap != nil || c.download != nil || c.logStart < o.LogStart
}

// commit is the only way in which records leave an open log, or its starts, its mark or its sealed segments change (partition.P12).
// describe runs while no other change can, so what it has checked still holds when the change is made.
func (p *Partition) commit(by removal.Authority, describe func(*change) error) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	if err := p.Err(); err != nil {
		return err
	}
	c := &change{logStart: p.LogStartOffset()}
	c.mark, c.tiered = p.TierMark()
	if err := describe(c); err != nil {
		return err
	}
	if c.truncateTo != nil || c.restart != nil {
		p.mu.Lock() // appends and the high watermark wait
		defer p.mu.Unlock()
	}
	defer func() { p.manifest.setDeletedBelow(min(p.DeletedBelow(), p.LogStartOffset())) }() // the start may move back
	w := committer{p, c}
	if err := w.authorize(by); err != nil {
		return err
	}
	if c.rewrites(p.Offsets()) { // mutant: no-detach
		if err := w.voidJournal(); err != nil {
			return err
		}
	}
	if err := w.discardPoints(); err != nil {
		return p.log.ioFailed(err)
	}
	if from, ok := c.refillsFrom(p.Offsets()); ok {
		p.erasure.lowerTo(from)
	}
	switch {
	case c.truncateTo != nil:
		return w.truncateLocked(*c.truncateTo)
	case c.restart != nil:
		return w.restartLocked(*c.restart)
	case c.download != nil:
		return w.prependSegments()
	case c.logStart < p.LogStartOffset():
		return w.lowerStart()
	}
	return w.changeSealed()
}

// committer carries out one change. Only commit creates one, so its methods run under Partition.changing.
type committer struct {
	*Partition
	*change
}

func (p *Partition) policy() removal.Policy {
	cfg := p.Config()
	return removal.Policy{Delete: cfg.CleanupDelete, Compact: cfg.CleanupCompact}
}

// authorize refuses a change that removes more than its authority allows. A replica cannot follow its leader without a truncation or
// a restart, so those go ahead once the records are set aside.
func (p committer) authorize(by removal.Authority) error {
	o, local, policy := p.Offsets(), p.LocalStart(), p.policy()
	if p.logStart > o.HighWatermark {
		return fmt.Errorf("%s: the log cannot start at %d, its high watermark is %d: %w",
			p.log.name(), p.logStart, o.HighWatermark, kerr.OffsetOutOfRange)
	}
	removed := p.removes(o, local)
	if p.restart != nil { // the records below it must be in the tier, or else deleted
		below := removal.Records{Way: removal.FromDisk, From: local, To: min(p.restart.Offset, o.HighWatermark)}
		if !p.tiered || !by.Allows(below, policy) {
			below.Way = removal.Oldest
		}
		removed = slices.Insert(removed, 0, below)
	}
	i := slices.IndexFunc(removed, func(r removal.Records) bool { return !by.Allows(r, policy) })
	if i < 0 {
		return nil
	}
	refused := fmt.Errorf("%s: %w", p.log.name(), by.Refusal(removed[i]))
	if p.swap != nil { // the policy or the log start has changed since the segments were written
		return fmt.Errorf("%w: %w", refused, seglog.ErrChanged)
	}
	if p.setAside == nil || p.truncateTo == nil && p.restart == nil {
		return refused
	}
	if err := p.setAsideLocked(removed[i].From); err != nil {
		return fmt.Errorf("%w, and they cannot be set aside: %w", refused, err)
	}
	return nil
}

// changeSealed makes the changes that appends need not wait for: first the mark (partition.P10), then the manifest (partition.P8),
// then the segments.
func (p committer) changeSealed() error {
	old, wasTiered := p.TierMark()
	if p.tiered { // a log that leaves its tier keeps the old mark to the last, because its new start is only that of this disk
		if err := p.log.saveTierMark(p.mark); err != nil {
			return p.log.ioFailed(err)
		}
	}
	if to := p.logStart; to > p.LogStartOffset() {
		p.manifest.setDeletedBelow(to)
		p.mu.Lock()
		p.log.publishLocked(func(b *bounds) {
			b.LogStart, b.LastStable, b.HighWatermark = to, max(to, b.LastStable), max(to, b.HighWatermark)
		})
		p.log.markDirtyLocked()
		p.epochs.cutBelow(to)
		p.mu.Unlock()
	}
	if p.swap != nil {
		return p.swapSegments()
	}
	expired := p.log.CountBelow(p.LocalStart())
	markMoved := wasTiered && (!p.tiered || p.mark.LogStart != old.LogStart || p.mark.LocalStart != old.LocalStart)
	if expired == 0 && !markMoved {
		return nil
	}
	err := p.manifest.weakenForStarts(p.tiered)
	if err == nil && expired > 0 { // after an error, those that are still there go the next time
		err = p.segmentsLeft(p.log.DropFirst(expired))
	}
	if err == nil && wasTiered && !p.tiered {
		err = p.log.removeTierMark()
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	return nil
}

// swapSegments orders its syncs so that they share the flushes of the disk; see docs/internals/syncs.md.
func (p committer) swapSegments() error {
	if err := p.saveEpochs(); err != nil { // compaction may remove the records that show where an epoch starts (partition.P7)
		return p.log.ioFailed(err)
	}
	if err := p.syncSnapshotAfterSwap(); err != nil {
		return p.log.ioFailed(err)
	}
	var swapErr error
	if err := p.manifest.weakenForSwap(p.swap, p.tiered, func() { swapErr = p.log.Finish(p.swap.unsynced) }); err != nil {
		return p.log.ioFailed(err)
	}
	defer p.manifest.endSwap()
	if swapErr == nil { // A failed sync of the new segments does not affect the log.
		swapErr = p.installSegments()
		if errors.Is(swapErr, seglog.ErrInterrupted) || errors.Is(swapErr, segment.ErrSync) {
			return p.log.fail(swapErr)
		}
	}
	if swapErr != nil {
		p.manifest.update()
		return fmt.Errorf("%s: %w", p.log.name(), swapErr)
	}
	return nil
}

// syncSnapshotAfterSwap is needed because a replay cannot replace that snapshot once compaction has removed a marker before it
// (partition.P9). Usually the roll's flush has synced it, but a log that was already flushed up to the roll gets none.
func (p committer) syncSnapshotAfterSwap() error {
	end, sealed := p.NextSegment(p.swap.old[len(p.swap.old)-1].Base())
	if !sealed || end < p.RecoveryPoint() {
		return nil
	}
	return p.snapshots.sync(end)
}

// installSegments puts the new segments of the swap into the log and into its manifest.
func (p committer) installSegments() error {
	var staged *manifest
	p.log.noteEdit()
	err := p.log.ReplaceWith(p.swap.generation, p.swap.old, p.swap.new, func(pendingDelete []string) {
		p.log.noteEdit()    // readers may have looked at the old segments meanwhile
		p.holes.noteFound() // the new ones may have holes
		_ = p.segmentsLeft(pendingDelete, nil)
		staged = p.manifest.stageUpdate()
	})
	if err == nil {
		p.manifest.publishUpdate(staged)
	}
	return err
}

// segmentsLeft takes the result of a change of the segments, and returns its error.
func (p committer) segmentsLeft(paths []string, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upkeep.removeLaterLocked(paths)
	if err == nil {
		if p.swap != nil {
			p.manifest.addSamplesLocked(p.swap.samples)
		}
		p.log.markDirtyLocked()
		p.snapshots.prune(math.MaxInt)
		p.synced.raiseLocked(p.FirstSegmentBase())
	}
	return err
}

// lowerStart takes offsets back into the log. Those that belong on the disk and are not there become holes.
func (p committer) lowerStart() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	lost := segment.Hole{From: max(p.logStart, p.mark.LocalStart), To: p.LocalStart()}
	p.log.markDirtyLocked()
	p.epochs.doubtBelow(lost.To)
	tier := ""
	if p.tiered {
		tier = p.mark.FileName()
	}
	err := p.manifest.storeLowerStartLocked(lost, tier) // first, or after a crash the holes would pass for the work of compaction
	if err == nil && lost.From < p.FirstSegmentBase() {
		err = p.log.Prepend(lost.From)
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	// The holes must be known before a reader can reach them.
	for _, s := range p.log.From(lost.From) {
		if err == nil && s.Base() < lost.To && lost.From < lost.To {
			err = s.Examine(nil, func(x *segment.Expect) { x.Start, x.Lost = lost.From, []segment.Hole{lost} })
		}
	}
	if err == nil {
		err = p.epochs.readOldest(lost.From)
	}
	if err == nil && p.tiered {
		err = p.log.saveTierMark(p.mark)
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	p.log.publishLocked(func(b *bounds) { b.LogStart = p.logStart })
	p.log.noteEdit()
	p.asOwner.HolesChanged(nil)
	return nil
}

// discardFor is discardLocked for a commit, which holds Partition.mu only for a truncation or a restart.
func (p committer) discardPoints() error {
	c := p.change
	switch {
	case !c.rewrites(p.Offsets()):
		return nil
	case c.truncateTo != nil:
		return p.points.discardLocked(above(*c.truncateTo))
	case c.restart != nil:
		return p.points.discardLocked(everywhere)
	case c.swap != nil: // Appends do not wait for this. The recent points of retired segments are never used.
		return p.points.discardSaved(inSegmentsUpTo(c.swap.old[len(c.swap.old)-1].Base()))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.points.discardLocked(everywhere)
}

func (p committer) voidJournal() error {
	onlySealed := p.swap != nil && !slices.Contains(p.swap.old, p.log.Active())
	if onlySealed && p.synced.Attached() && p.Config().FlushMessages != math.MaxInt64 {
		p.manifest.ensure()
		return p.synced.renewID()
	}
	return p.synced.detach()
}

// refillsFrom returns the offset from which the log may get records of another copy, by the change or after it.
func (c *change) refillsFrom(o Offsets) (offset int64, ok bool) {
	switch {
	case c.truncateTo != nil:
		return *c.truncateTo, *c.truncateTo < o.LogEnd
	case c.swap != nil:
		return c.swap.new[0].Base(), c.swap.keepsRecords
	}
	return 0, c.rewrites(o)
}
