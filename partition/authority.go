package partition

import (
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// authorize refuses a change that removes more committed records than its authority allows. Those below the high watermark were
// acknowledged, and this may be their last copy. Package removal says what each authority covers: retention, for example, only the oldest
// records of a topic whose policy is still delete.
//
// Say that the high watermark is 150, and that a follower has to truncate to 120 because its leader lacks the rest. It cannot follow without
// that. So a log is truncated or starts over without authority, once Options.SetAside has durably saved the records from 120 on.
func (c *change) authorize(by removal.Authority) error {
	p := c.p
	o, policy := p.Offsets(), policyOf(p.Config())
	if c.logStart > o.HighWatermark {
		return fmt.Errorf("%s: the log cannot start at %d, its high watermark is %d: %w",
			p.log.name(), c.logStart, o.HighWatermark, kerr.OffsetOutOfRange)
	}
	local := p.LocalStart()
	removed := c.removes(o, local)
	if c.restart != nil { // The records below it must be in the tier, or else count as deleted.
		below := removal.Records{Way: removal.FromDisk, From: local, To: min(c.restart.Offset, o.HighWatermark)}
		if !c.tiered || !by.Allows(below, policy) {
			below.Way = removal.Oldest
		}
		removed = slices.Insert(removed, 0, below)
	}
	i := slices.IndexFunc(removed, func(r removal.Records) bool { return !by.Allows(r, policy) })
	if i < 0 {
		return nil
	}
	refused := fmt.Errorf("%s: %w", p.log.name(), by.Refusal(removed[i]))
	if c.swap != nil { // The policy or the log start has changed since the segments were written.
		return fmt.Errorf("%w: %w", refused, seglog.ErrChanged)
	}
	if p.setAside == nil || !c.cutsEnd() {
		return refused
	}
	// The uncommitted records are saved too, because a follower's high watermark is behind.
	if err := c.setAside(removed[i].From, o.LogEnd); err != nil {
		return fmt.Errorf("%w, and they cannot be set aside: %w", refused, err)
	}
	return nil
}

func policyOf(cfg *config.Topic) removal.Policy {
	return removal.Policy{Delete: cfg.CleanupDelete, Compact: cfg.CleanupCompact}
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
	case c.swap != nil: // The high watermark of a follower can be behind, so all of them count.
		return []removal.Records{{Way: removal.ByKey, From: c.swap.old[0].Base(), To: c.swap.gapsBelow}}
	}
	return []removal.Records{
		committed(removal.Oldest, o.LogStart, c.logStart),
		committed(removal.FromDisk, max(local, c.logStart), c.mark.LocalStart),
	}
}

// setAside hands the good batches with some offsets to Options.SetAside.
func (c *change) setAside(from, to int64) error {
	var parts []io.Reader
	var size int64
	for _, s := range c.p.log.From(from) {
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
	return c.p.setAside(from, to, io.MultiReader(parts...), size)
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
