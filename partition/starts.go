package partition

import (
	"fmt"

	"github.com/kbroker/kbroker/partition/segment"
)

func (p editor) SetLogStartOffset(to int64) error {
	return p.commit(p.by, func(c *change) error {
		c.raiseStart(to)
		return nil
	})
}

// SetAsideBelow is SetLogStartOffset for records that may have no other copy. It first hands those on the disk to Options.SetAside.
func (p editor) SetAsideBelow(to int64) error {
	return p.commit(p.by, func(c *change) error {
		if from := p.LocalStart(); from < to && p.setAside != nil {
			if err := c.setAside(from, to); err != nil {
				return fmt.Errorf("%s: the records below offset %d cannot be set aside: %w", p.log.name(), to, err)
			}
		}
		c.raiseStart(to)
		return nil
	})
}

// raiseStart describes a move of the log start up to an offset.
func (c *change) raiseStart(to int64) {
	if to > c.logStart {
		c.logStart, c.mark.LogStart, c.mark.LocalStart = to, to, max(to, c.mark.LocalStart)
	}
}

// dropBelowStarts moves the starts up, and drops the segments that lie wholly below them. Appends go on. Say that the segments begin at 0,
// 100 and 200, and that the log start moves to 150. Segment 0 goes, and offsets 100 to 149 stay in their file, where no read reaches them.
//
// The order is the tier mark, the manifest, and then the segments. After a crash at any step, Open finds at least the segments that the
// other two claim. If no segment goes and there is no tier, nothing is written. A crash then brings those records back, unless the caller
// has saved the log start, as the broker does before it answers DeleteRecords.
func (c *change) dropBelowStarts() error {
	p := c.p
	old, wasTiered := p.TierMark()
	if c.tiered {
		if err := p.log.saveTierMark(c.mark); err != nil {
			return p.log.ioFailed(err)
		}
	}
	if to := c.logStart; to > p.LogStartOffset() {
		p.manifest.setDeletedBelow(to)
		p.mu.Lock()
		p.log.publishLocked(func(b *bounds) { // The start may pass an open transaction; see producerState.lastStable.
			b.LogStart, b.LastStable, b.HighWatermark = to, max(to, b.LastStable), max(to, b.HighWatermark)
		})
		p.log.markDirtyLocked()
		p.epochs.cutBelow(to)
		p.mu.Unlock()
	}
	expired := p.log.CountBelow(p.LocalStart())
	leavesTier := wasTiered && !c.tiered
	markMoved := wasTiered && (c.mark.LogStart != old.LogStart || c.mark.LocalStart != old.LocalStart)
	if expired == 0 && !leavesTier && !markMoved {
		return nil
	}
	err := p.manifest.weakenForStarts(c.tiered)
	if err == nil && expired > 0 { // After an error, those that are still there go the next time.
		err = c.segmentsLeft(p.log.DropFirst(expired))
	}
	if err == nil && leavesTier { // The old mark stays to the last, because the new start is only that of this disk.
		err = p.log.removeTierMark()
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	return nil
}

// LowerLogStart takes back a log start that was too high. The offsets that neither the disk nor the tier holds become Damage. The
// move becomes durable with the next log start checkpoint.
func (p editor) LowerLogStart(to int64) error {
	return p.commit(p.by, func(c *change) error {
		if to < 0 || to >= c.logStart {
			return nil
		}
		c.logStart, c.mark.LogStart = to, to
		c.mark.LocalStart = max(to, min(p.LocalStart(), c.mark.End))
		return nil
	})
}

// lowerStart takes offsets back into the log. Say that the log start moves back from 100 to 0. Those of 0 to 99 that belong on the disk and
// are not there become a hole, which a repair can fill.
func (c *change) lowerStart() error {
	p := c.p
	p.mu.Lock()
	defer p.mu.Unlock()
	lost := segment.Hole{From: max(c.logStart, c.mark.LocalStart), To: p.LocalStart()}
	p.log.markDirtyLocked()
	p.epochs.doubtBelow(lost.To)
	tier := ""
	if c.tiered {
		tier = c.mark.FileName()
	}
	// The manifest comes first, or after a crash the hole would pass for the work of compaction.
	err := p.manifest.storeLowerStartLocked(lost, tier)
	if err == nil && lost.From < p.FirstSegmentBase() {
		err = p.log.Prepend(lost.From)
	}
	// The segments must know their holes before a reader can reach them.
	for _, s := range p.log.From(lost.From) {
		if err == nil && s.Base() < lost.To && lost.From < lost.To {
			err = s.Examine(nil, func(x *segment.Expect) { x.Start, x.Lost = lost.From, []segment.Hole{lost} })
		}
	}
	if err == nil {
		err = p.epochs.readOldest(lost.From)
	}
	if err == nil && c.tiered {
		err = p.log.saveTierMark(c.mark)
	}
	if err != nil {
		return p.log.ioFailed(err)
	}
	p.log.publishLocked(func(b *bounds) { b.LogStart = c.logStart })
	p.log.noteEdit()
	p.asOwner.HolesChanged(nil)
	return nil
}
