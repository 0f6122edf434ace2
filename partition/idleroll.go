package partition

import (
	"errors"
	"slices"
	"time"
)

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

// TailTimes describes the newest segment that holds data. All times are zero for an empty log.
type TailTimes struct {
	// Written is when this replica last wrote to the segment. It survives a restart.
	Written time.Time
	// First and Newest are record timestamps. Written replaces a timestamp that is missing or later than Written.
	First, Newest time.Time
}

// TailTimes returns the times by which a log without writes is rolled for an upload.
func (p *Partition) TailTimes() (TailTimes, error) {
	p.mu.Lock() // files are renamed under this lock
	defer p.mu.Unlock()
	for _, s := range slices.Backward(p.log.Segments()) {
		if s.Size() == 0 {
			continue
		}
		written, statErr := s.ModTime()
		first, firstErr := s.FirstTime()
		newest, _, newestErr := s.MaxTime()
		plausible := func(ms int64) time.Time {
			if ms < 0 || ms > written.UnixMilli() {
				return written
			}
			return time.UnixMilli(ms)
		}
		return TailTimes{written, plausible(first), plausible(newest)}, errors.Join(statErr, firstErr, newestErr)
	}
	return TailTimes{}, nil
}
