package partition

import (
	"fmt"
	"time"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/segment"
)

// editor is a log together with the authority for what is removed from it. Its methods only describe changes for commit.
type editor struct {
	*Partition
	by removal.Authority
}

// By returns the log with an authority for Truncate, TruncateFullyAndStartAt, RestartAt, SetLogStartOffset, Retain, CutFirstSegment,
// LeaveTier and Replace. Committed records that it does not cover stay in the log, or are set aside (Options.SetAside).
func (p *Partition) By(a removal.Authority) editor { return editor{p, a} }

// unstated is for a call that names no authority. A broker's log, which can set records aside, then has none. A program that opens a
// log for itself is its operator.
func (p *Partition) unstated() editor {
	if p.setAside != nil {
		return p.By(removal.None())
	}
	return p.By(removal.Operator("a program's call"))
}

// Truncate removes everything from an offset on, durably, and forgets what the producers did there. All bounds become at
// most the new end.
func (p *Partition) Truncate(to int64) error { return p.unstated().Truncate(to) }

// TruncateFullyAndStartAt drops the whole log and restarts at an offset.
func (p *Partition) TruncateFullyAndStartAt(offset int64) error {
	return p.unstated().TruncateFullyAndStartAt(offset)
}

// RestartAt durably drops the whole log and begins it again at a StartPoint.
func (p *Partition) RestartAt(start StartPoint) error { return p.unstated().RestartAt(start) }

// SetLogStartOffset moves the log start up, to at most the high watermark, and drops the segments that lie below it whole.
// An offset below the log start changes nothing. The move itself becomes durable with the next log start checkpoint.
func (p *Partition) SetLogStartOffset(to int64) error { return p.unstated().SetLogStartOffset(to) }

// Retain deletes whole segments below the high watermark by retention.ms and retention.bytes, and returns the bytes freed.
// Unless cleanup.policy includes delete, it deletes only segments below the log start. If all records have expired, an
// empty segment remains at the log end. While the oldest records are only in tiered storage, the log start stays.
func (p *Partition) Retain(now time.Time) (freed int64, err error) {
	return p.unstated().Retain(now)
}

// CutFirstSegment frees the part of the first segment that lies below the log start, or that retention.ms and
// retention.bytes allow to delete. It does nothing unless the rest of that segment fits into room bytes. It returns the
// bytes freed. The caller must keep the cleaner away, and a Flush should follow.
func (p *Partition) CutFirstSegment(now time.Time, room int64) (freed int64, err error) {
	return p.unstated().CutFirstSegment(now, room)
}

// LeaveTier gives up the offsets that are only in the tier, and removes the mark. The disk keeps all that it has, so the
// owner must see to it that no replica which ends below FetchFloor goes on with this log.
func (p *Partition) LeaveTier() error { return p.unstated().LeaveTier() }

// Replace durably swaps old segments for cleaned ones; see seglog.Log.Replace. seglog.ErrChanged means that the log was
// truncated or lost some of old, and nothing was changed. seglog.ErrInterrupted takes the partition offline. The next Open
// then completes the swap. A *DamageError means that there is damage in or before old.
func (p *Partition) Replace(generation uint64, old, new []*segment.Segment) error {
	return p.unstated().Replace(generation, old, new)
}

func (p editor) Truncate(to int64) error {
	return p.commit(p.by, func(c *change) error {
		p.describeTruncation(c, to)
		return nil
	})
}

// TruncateUnlessCompacted is Truncate, but returns removal.ErrCompactedBeyond and changes nothing if the rest of the log may have been
// compacted in favor of what would go. cleanUpTo is the end of the last pass.
func (p editor) TruncateUnlessCompacted(to, cleanUpTo int64) error {
	return p.commit(p.by, func(c *change) error {
		if p.mayBeCompactedBeyond(to, cleanUpTo) {
			return fmt.Errorf("%s cannot end at offset %d: %w", p.log.name(), to, removal.ErrCompactedBeyond)
		}
		p.describeTruncation(c, to)
		return nil
	})
}

func (p editor) describeTruncation(c *change, to int64) {
	switch {
	case to < c.logStart:
		c.restart = &StartPoint{Tier: c.mark.Tier, LogStart: to, Offset: to}
	case to < c.mark.LocalStart:
		c.restart = &StartPoint{Tier: c.mark.Tier, LogStart: c.logStart, Offset: to, Epochs: p.EpochsBelow(to)}
	default:
		c.truncateTo = &to
	}
}

func (p editor) TruncateFullyAndStartAt(offset int64) error {
	return p.commit(p.by, func(c *change) error {
		c.restart = &StartPoint{Tier: c.mark.Tier, LogStart: offset, Offset: offset}
		return nil
	})
}

func (p editor) RestartAt(start StartPoint) error {
	return p.commit(p.by, func(c *change) error {
		c.restart = &start
		return c.joinTier(p.log.name(), start.Tier)
	})
}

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
			if err := p.setAsideRange(from, to); err != nil {
				return fmt.Errorf("%s: the records below offset %d cannot be set aside: %w", p.log.name(), to, err)
			}
		}
		c.raiseStart(to)
		return nil
	})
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

func (p editor) LeaveTier() error {
	return p.commit(p.by, func(c *change) error {
		if c.tiered {
			c.raiseStart(p.LocalStart())
			c.tiered = false
		}
		return nil
	})
}

func (p editor) Replace(generation uint64, old, new []*segment.Segment) error {
	return p.replace(&swap{generation: generation, old: old, new: new})
}

// quickSyncBytes is the size up to which a new segment is synced during its commit. That saves a flush, and takes about as long as
// the sync of the folder that it shares the flush with.
const quickSyncBytes = 256 << 10

func (p editor) replace(s *swap) error {
	if len(s.old) == 0 || len(s.new) == 0 {
		return fmt.Errorf("%s: %d segments cannot replace %d", p.log.name(), len(s.new), len(s.old))
	}
	var err error
	if len(s.new) == 1 && s.new[0].Size() <= quickSyncBytes {
		s.unsynced, err = s.new, s.new[0].Seal()
	} else {
		err = p.log.Finish(s.new) // other changes do not wait for that
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.log.name(), err)
	}
	if next, _ := p.NextSegment(s.old[len(s.old)-1].Base()); next > p.RecoveryPoint() {
		_ = p.Flush() // The manifest lists only synced segments. A full disk must not stop a swap that makes room.
	}
	// Open refuses an earlier version of a sampled segment. One that differs only in erased records is simply erased again.
	if !s.erases || s.old[0].Base() < p.GapsBelow() {
		s.samples = p.manifest.takeSamples(s.new)
	}
	return p.commit(p.by, func(c *change) error {
		if c.swap = s; s.erases { // It depends on no other segment, and its only new gaps are the holes below the log start.
			for _, h := range s.old[0].Holes() {
				s.gapsBelow = max(s.gapsBelow, min(h.To, p.LocalStart()))
			}
			return nil
		}
		s.gapsBelow = p.LogEndOffset()
		if next, ok := p.NextSegment(s.old[len(s.old)-1].Base()); ok {
			s.gapsBelow = next
		}
		if damage := p.holes.in(0, s.gapsBelow); len(damage) > 0 { // mutant: compact-across-damage
			return fmt.Errorf("%s: %w", p.log.name(), &DamageError{damage[0]})
		}
		return nil
	})
}

// Files is the handle for other files that the owner keeps in the log's folder (partition.P13).
func (p editor) Files() *vfs.Revocable { return p.log.fs() }
