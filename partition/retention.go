package partition

import (
	"math"
	"time"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition/segment"
)

// retention limits the age and the size of a log at one moment. A negative value is no limit.
type retention struct {
	now   time.Time
	age   time.Duration
	bytes int64
	// local is set if the tier keeps the records, so that a timestamp in the future need not keep them on the disk.
	local bool
}

// retention returns the limits that the topic sets, as far as the authority may enforce them.
func (p editor) retention(now time.Time) retention {
	keep, cfg := retention{now: now, age: -1, bytes: -1}, p.Config()
	if cfg.CleanupDelete && p.by.Allows(removal.Records{Way: removal.Oldest, To: math.MaxInt64}, p.policy()) {
		if keep.bytes = cfg.RetentionBytes; p.by.ByTime() {
			keep.age = cfg.Retention
		}
	}
	return keep
}

// mayExpireTier reports whether the first segment may decide about the records that are only in the tier, if there are any. A segment
// below the local start may not. If a crash has interrupted the drop of offsets 0 to 99, their segment goes, but the log still starts at 0.
func (p editor) mayExpireTier() bool {
	return !p.log.partlyRemote() || (p.by.CoversTier() && p.log.CountBelow(p.LocalStart()) == 0)
}

func (p editor) Retain(now time.Time) (freed int64, err error) {
	return p.dropOldest(func(c *change) error {
		if !p.mayExpireTier() {
			return nil
		}
		segs, end := p.log.Segments(), p.LogEndOffset()
		n, err := p.retention(now).countExpired(p.Partition, segs, end)
		if err != nil {
			return p.log.ioFailed(err)
		}
		if n == len(segs) {
			rolled, err := p.rollAt(end)
			if err != nil && (n == 1 || p.Err() != nil) {
				return err
			}
			if !rolled { // new records arrived, or the disk is full and deleting the others will make room
				n--
			}
		}
		if n > 0 {
			c.raiseStart(p.log.Segments()[n].Base())
		}
		return nil
	})
}

// dropOldest commits a change of the starts, and returns the size of the segments that it drops.
func (p editor) dropOldest(describe func(*change) error) (freed int64, err error) {
	err = p.commit(p.by, func(c *change) error {
		err := describe(c)
		n := p.log.CountBelow(max(c.logStart, c.mark.LocalStart))
		for _, s := range p.log.Segments()[:n] {
			freed += s.Size()
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	return freed, nil
}

// rollAt rolls a new segment if the log still ends at end.
func (p editor) rollAt(end int64) (rolled bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.LogEndOffset() != end {
		return false, nil
	}
	if err := p.rollLocked(end); err != nil {
		return false, p.log.ioFailed(err)
	}
	return true, nil
}

// countExpired returns how many leading segments retention deletes from a log that ends at end.
func (keep retention) countExpired(p *Partition, segs []*segment.Segment, end int64) (n int, err error) {
	excess := p.log.Size() - keep.bytes
	for i, s := range segs {
		if s.Size() == 0 { // an empty segment is deleted together with its successor
			continue
		}
		upTo := end
		if i+1 < len(segs) {
			upTo = segs[i+1].Base()
		}
		if upTo > p.HighWatermark() {
			break
		}
		if upTo > p.LocalStart() {
			if due, err := keep.due(p, s, excess); err != nil || !due {
				return n, err
			}
		}
		n = i + 1
		excess -= s.Size()
	}
	return n, nil
}

// due reports whether a fully replicated segment must be deleted, given that all earlier ones are.
func (keep retention) due(p *Partition, s *segment.Segment, excess int64) (bool, error) {
	if keep.bytes >= 0 && excess >= s.Size() {
		return true, nil
	}
	if keep.age < 0 {
		return false, nil
	}
	if keep.local {
		last, err := p.NewestTime(s)
		return err == nil && keep.now.Sub(last) > keep.age, err
	}
	if old, err := keep.tierHasExpired(p, s); !old {
		return false, err
	}
	newest, err := p.holes.newestTime(s)
	if err != nil {
		return false, err
	}
	last := time.UnixMilli(newest)
	if newest < 0 {
		if last, err = s.ModTime(); err != nil {
			return false, err
		}
	}
	return keep.now.Sub(last) > keep.age, nil
}

// tierHasExpired reports whether the records that are only in the tier, if there are any, were written longer ago than the age limit.
// The timestamps of a local segment do not show that: with a limit of a week, offsets 0 to 99 in the tier may be from yesterday, and
// offsets 100 to 199 on the disk an import of last year's records. The last write to the segment does.
func (keep retention) tierHasExpired(p *Partition, s *segment.Segment) (bool, error) {
	if !p.log.partlyRemote() {
		return true, nil
	}
	written, err := p.writtenAt(s)
	return err == nil && keep.now.Sub(written) > keep.age, err
}
