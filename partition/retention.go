package partition

import (
	"math"
	"time"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition/segment"
)

// Retain decides only where the log is going to start. dropBelowStarts then does the work.
func (p editor) Retain(now time.Time) (freed int64, err error) {
	return p.dropOldest(func(c *change) error {
		keep := retentionOf(p, now)
		if !keep.mayExpireTier() {
			return nil
		}
		segs, end := p.log.Segments(), p.LogEndOffset()
		n, err := keep.countExpired(segs, end)
		if err != nil {
			return p.log.ioFailed(err)
		}
		// The active segment has expired too. An empty one has to take its place, or the log would forget its end and use offsets again.
		if n == len(segs) {
			rolled, err := keep.rollAt(end)
			if err != nil && (n == 1 || p.Err() != nil) {
				return err
			}
			if !rolled { // New records have arrived, or the disk is full and deleting the others makes room.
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

// retention limits the age and the size of a log at one moment. A negative value is no limit.
type retention struct {
	p     *Partition
	now   time.Time
	age   time.Duration
	bytes int64
	// coversTier is set if the records that are only in the tier may expire too.
	coversTier bool
	// local is set if the tier keeps the records, so that a timestamp in the future need not keep them on the disk.
	local bool
}

// retentionOf returns the limits that the topic sets, as far as the authority may enforce them.
func retentionOf(p editor, now time.Time) retention {
	keep, cfg := retention{p: p.Partition, now: now, age: -1, bytes: -1, coversTier: p.by.CoversTier()}, p.Config()
	if !cfg.CleanupDelete || !p.by.Allows(removal.Records{Way: removal.Oldest, To: math.MaxInt64}, policyOf(cfg)) {
		return keep
	}
	keep.bytes = cfg.RetentionBytes
	if p.by.ByTime() {
		keep.age = cfg.Retention
	}
	return keep
}

// countExpired returns how many leading segments retention deletes from a log that ends at end. It stops at the first that has to stay.
func (keep retention) countExpired(segs []*segment.Segment, end int64) (n int, err error) {
	p := keep.p
	excess := p.log.Size() - keep.bytes
	for i, s := range segs {
		if s.Size() == 0 { // An empty segment is deleted together with its successor.
			continue
		}
		upTo := end
		if i+1 < len(segs) {
			upTo = segs[i+1].Base()
		}
		if upTo > p.HighWatermark() { // However old they are, followers have yet to fetch some of its records.
			break
		}
		if upTo > p.LocalStart() {
			if due, err := keep.due(s, excess); err != nil || !due {
				return n, err
			}
		}
		n = i + 1
		excess -= s.Size()
	}
	return n, nil
}

// due reports whether a fully replicated segment must be deleted, given that all earlier ones are.
func (keep retention) due(s *segment.Segment, excess int64) (bool, error) {
	if keep.bytes >= 0 && excess >= s.Size() { // What stays is still at least retention.bytes.
		return true, nil
	}
	if keep.age < 0 {
		return false, nil
	}
	if keep.local {
		last, err := keep.p.NewestTime(s)
		return err == nil && keep.now.Sub(last) > keep.age, err
	}
	if old, err := keep.tierHasExpired(s); !old {
		return false, err
	}
	newest, err := keep.p.holes.newestTime(s) // Lost records at its end count as new.
	if err != nil {
		return false, err
	}
	last := time.UnixMilli(newest)
	if newest < 0 { // Its records have no timestamps.
		if last, err = s.ModTime(); err != nil {
			return false, err
		}
	}
	return keep.now.Sub(last) > keep.age, nil
}

// mayExpireTier reports whether the first segment may decide about the records that are only in the tier, if there are any. A segment
// below the local start may not. If a crash has interrupted the drop of offsets 0 to 99, their segment goes, but the log still starts at 0.
func (keep retention) mayExpireTier() bool {
	log := &keep.p.log
	return !log.partlyRemote() || (keep.coversTier && log.CountBelow(log.localStart()) == 0)
}

// tierHasExpired reports whether the records that are only in the tier, if there are any, were written longer ago than the age limit.
// The timestamps of a local segment do not show that: with a limit of a week, offsets 0 to 99 in the tier may be from yesterday, and
// offsets 100 to 199 on the disk an import of last year's records. The last write to the segment does.
func (keep retention) tierHasExpired(s *segment.Segment) (bool, error) {
	if !keep.p.log.partlyRemote() {
		return true, nil
	}
	written, err := keep.p.writtenAt(s)
	return err == nil && keep.now.Sub(written) > keep.age, err
}

// rollAt rolls a new segment if the log still ends at end.
func (keep retention) rollAt(end int64) (rolled bool, err error) {
	p := keep.p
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
