package partition

import (
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition/seglog"
)

// commit is the only way in which records leave an open log, or its starts, its tier mark or its sealed segments change (partition.P12).
// So no such change can forget an owner. describe runs while no other change can, so what it has checked still holds when the change is made.
func (p *Partition) commit(by removal.Authority, describe func(*change) error) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	if err := p.Err(); err != nil {
		return err
	}
	c := &change{p: p, logStart: p.LogStartOffset()}
	c.mark, c.tiered = p.TierMark()
	if err := describe(c); err != nil {
		return err
	}
	if c.cutsEnd() { // Appends and the high watermark wait. For all other changes they go on.
		p.mu.Lock()
		defer p.mu.Unlock()
	}
	defer func() { p.manifest.setDeletedBelow(min(p.DeletedBelow(), p.LogStartOffset())) }() // The start may move back.

	if err := c.authorize(by); err != nil {
		return err
	}
	// Whatever would bring the old contents back after a crash goes first: the entries in the journal, and the durable point.
	if c.rewrites() { // mutant: no-detach
		if err := c.voidJournalEntries(); err != nil {
			return err
		}
	}
	if err := c.discardPoints(); err != nil {
		return p.log.ioFailed(err)
	}
	if from, ok := c.refillsFrom(); ok {
		p.erasure.lowerTo(from)
	}
	switch {
	case c.truncateTo != nil:
		return c.truncateLocked(*c.truncateTo)
	case c.restart != nil:
		return c.restartLocked(*c.restart)
	case c.swap != nil:
		return c.swapSegments()
	case c.download != nil:
		return c.prependSegments()
	case c.logStart < p.LogStartOffset():
		return c.lowerStart()
	}
	return c.dropBelowStarts()
}

// change describes the log after a commit. It begins as the log is, and an operation edits what it wants to be different. Only commit
// creates one, so its methods run under Partition.changing.
type change struct {
	p *Partition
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

func (c *change) cutsEnd() bool { return c.truncateTo != nil || c.restart != nil }

// rewrites reports whether a position in a segment file may get other contents than it has had. A deletion at the start does not count,
// because a replay of the journal creates no file, and a point in a missing segment does not fit.
func (c *change) rewrites() bool {
	if c.truncateTo != nil {
		return *c.truncateTo < c.p.LogEndOffset()
	}
	return c.restart != nil || c.swap != nil || c.download != nil || c.logStart < c.p.LogStartOffset()
}

// voidJournalEntries lets a log whose writes wait for syncs stay in the journal if only sealed segments change.
func (c *change) voidJournalEntries() error {
	p := c.p
	onlySealed := c.swap != nil && !slices.Contains(c.swap.old, p.log.Active())
	if onlySealed && p.synced.Attached() && p.Config().SyncsByCount() {
		p.manifest.ensure()
		return p.synced.renewID()
	}
	return p.synced.detach()
}

func (c *change) discardPoints() error {
	p := c.p
	switch {
	case !c.rewrites():
		return nil
	case c.truncateTo != nil:
		return p.points.discardLocked(above(*c.truncateTo))
	case c.restart != nil:
		return p.points.discardLocked(everywhere)
	case c.swap != nil: // The recent points may stay, because those of retired segments are never used.
		return p.points.discardSaved(inSegmentsUpTo(c.swap.last().Base()))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.points.discardLocked(everywhere)
}

// refillsFrom returns the offset from which the log may get records of another copy, by the change or after it.
func (c *change) refillsFrom() (offset int64, ok bool) {
	switch {
	case c.truncateTo != nil:
		return *c.truncateTo, *c.truncateTo < c.p.LogEndOffset()
	case c.swap != nil:
		return c.swap.new[0].Base(), c.swap.keepsRecords
	}
	return 0, c.rewrites()
}

// segmentsLeft takes the result of a deletion or a swap, and returns its error.
func (c *change) segmentsLeft(renamedFiles []string, err error) error {
	p := c.p
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upkeep.removeLaterLocked(renamedFiles)
	if err != nil {
		return err
	}
	if c.swap != nil {
		p.manifest.addSamplesLocked(c.swap.samples)
	}
	p.log.markDirtyLocked()
	p.snapshots.prune(math.MaxInt)
	p.synced.raiseLocked(p.FirstSegmentBase())
	return nil
}
