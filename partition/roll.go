package partition

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition/segment"
)

// ignoreAge takes the place of the timestamp for a write that must not roll by time.
const ignoreAge = math.MinInt64

// rollIfDueLocked rolls the active segment if it is too old or has no room for n more bytes.
func (p *Partition) rollIfDueLocked(n, lastOffset, maxTime int64, cfg *config.Topic) (bool, error) {
	s := p.log.Active()
	if err := p.activateLocked(s); err != nil {
		return false, err
	}
	// An empty segment takes any batch: another one in its place would be no better.
	due := s.Size() > 0 && (s.Size()+n > min(int64(cfg.SegmentBytes), math.MaxInt32) || s.IndexFull(cfg.SegmentIndexBytes)) || !s.FitsOffset(lastOffset)
	if !due && s.Size() > 0 && maxTime != ignoreAge {
		waited, err := p.ageLocked(s, maxTime)
		if err != nil {
			return false, err
		}
		due = waited > rollAge(cfg, float64(p.mu.jitter))
	}
	if !due {
		return false, nil
	}
	if exceedsSegmentSpan(lastOffset, p.LogEndOffset()) {
		return true, p.rollIntoGapLocked(lastOffset - math.MaxInt32)
	}
	return true, p.rollLocked(p.LogEndOffset())
}

// rollAge returns the age above which the active segment is rolled. The jitter is capped at the age limit; otherwise the
// result could be negative and every batch would get its own segment.
func rollAge(cfg *config.Topic, jitter float64) time.Duration {
	limit := cfg.MaxSegmentAge()
	return limit - time.Duration(jitter*float64(min(cfg.SegmentJitter, limit)))
}

// exceedsSegmentSpan reports whether offset is too far above logEnd for 32-bit relative offsets. A new segment must then
// start inside the gap.
func exceedsSegmentSpan(offset, logEnd int64) bool { return offset-math.MaxInt32 > logEnd }

// ageLocked returns the age of the active segment for an append with the given timestamp. It uses record timestamps if
// there are any, and the clock otherwise.
func (p *Partition) ageLocked(s *segment.Segment, maxTime int64) (time.Duration, error) {
	first, err := s.FirstTime()
	if err != nil {
		return 0, err
	}
	if first < 0 || maxTime < 0 {
		return time.Since(time.UnixMilli(p.mu.rollBase)), nil
	}
	ms := maxTime - first
	if ms > math.MaxInt64/int64(time.Millisecond) {
		return math.MaxInt64, nil
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// rollLocked snapshots the producers, seals the active segment and starts a new one. It does not sync; Flush does that
// later. base must be where the last record ends.
func (p *Partition) rollLocked(base int64) error {
	if err := p.producers.takeSnapshot(); err != nil {
		return err
	}
	if err := p.log.Roll(base); err != nil {
		return err
	}
	p.mu.rollBase = time.Now().UnixMilli()
	p.mu.jitter = rand.Float32()
	p.log.publishLocked(func(b *bounds) { b.activeBase, b.endPos = base, 0 })
	return nil
}

// rollIntoGapLocked is rollLocked for a segment that starts in an offset gap. It syncs the earlier segments, because
// recovery could not otherwise distinguish the gap from lost records. The caller holds changing.
func (p *Partition) rollIntoGapLocked(base int64) error {
	if err := p.rollLocked(base); err != nil {
		return err
	}
	return p.log.SyncProvisional()
}
