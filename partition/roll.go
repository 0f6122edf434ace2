package partition

import (
	"math"

	"github.com/kbroker/kbroker/config"
)

// rollIfDueLocked rolls the active segment if it is too old or has no room for n more bytes.
func (p *Partition) rollIfDueLocked(n, lastOffset, maxTime int64, cfg *config.Topic) (bool, error) {
	s := p.log.Active()
	if err := p.activateLocked(s); err != nil {
		return false, err
	}
	// An empty segment takes a batch of any size and age: another one in its place would be no better.
	full := s.Size() > 0 && (s.Size()+n > min(int64(cfg.SegmentBytes), math.MaxInt32) || s.IndexFull(cfg.SegmentIndexBytes))
	due := full || !s.FitsOffset(lastOffset)
	if !due && s.Size() > 0 && maxTime != ignoreAge {
		var err error
		if due, err = p.rollTimer.isDue(s, maxTime, cfg); err != nil {
			return false, err
		}
	}
	if !due {
		return false, nil
	}
	if exceedsSegmentSpan(lastOffset, p.LogEndOffset()) {
		return true, p.rollIntoGapLocked(lastOffset - math.MaxInt32)
	}
	return true, p.rollLocked(p.LogEndOffset())
}

// rollLocked saves the producers, seals the active segment and starts a new one where the last record ends. It does not sync, so that no
// append waits for the disk. Flush does that later.
//
// Until then the new segment is provisional, and its name ends in .log.swap (seglog.L6). Say that the log rolls at 1000, and that a power
// failure takes the unsynced offsets 900 to 999 but spares the new file. With a plain name, the log would jump from 899 to 1000 as if it were
// compacted or damaged. A provisional segment that does not continue the log is removed instead, and the log ends at 900.
func (p *Partition) rollLocked(base int64) error {
	if err := p.producers.takeSnapshot(); err != nil {
		return err
	}
	if err := p.log.Roll(base); err != nil {
		return err
	}
	p.rollTimer.reset()
	p.log.publishLocked(func(b *bounds) { b.activeBase, b.endPos = base, 0 })
	return nil
}

// rollIntoGapLocked is rollLocked for a segment that begins above the last record. Open would remove it while it is provisional, so it is
// synced and gets its plain name at once. The caller holds changing.
func (p *Partition) rollIntoGapLocked(base int64) error {
	if err := p.rollLocked(base); err != nil {
		return err
	}
	return p.log.SyncProvisional()
}

// exceedsSegmentSpan reports whether offset is too far above logEnd for the 32-bit relative offsets of an index. A new segment must then
// start inside the gap.
func exceedsSegmentSpan(offset, logEnd int64) bool { return offset-math.MaxInt32 > logEnd }

// Roll starts a new segment at the log end without an append, so that the cleaner can reach the newest records. It does nothing if the
// active segment is empty. It returns the base offset of the active segment. As after any roll, a Flush should follow.
func (p *Partition) Roll() (base int64, err error) {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Err(); err != nil {
		return 0, err
	}
	if p.log.Active().Size() > 0 {
		p.log.markDirtyLocked()
		if err := p.rollLocked(p.LogEndOffset()); err != nil {
			return 0, p.log.ioFailed(err)
		}
	}
	return p.log.Active().Base(), nil
}
