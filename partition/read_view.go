package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/segment"
)

// view is the log as one reader sees it. Readers take no lock, so that they do not hold up appends. They look afterwards whether the log has
// changed under them, and then read again. Say that a reader has found the position of offset 150, and that the log is cut at 120 and
// refilled. That position may now be in the middle of another batch.
//
// That check ends when Read returns. Its result is a range of an open file, which the caller sends later, and no change waits for that:
//
//   - If the segment is deleted or replaced, the file stays open until Release, and the range keeps its old bytes.
//   - If it is truncated, the file is cut in place, as in Kafka. The send then meets the end of the file and fails. Or the log has grown
//     again, and the range has other bytes. An ordinary truncation cuts only above the high watermark, where only followers read, and
//     AppendAsFollower checks the checksum, the offset and the leader epoch of each batch.
type view struct {
	p *Partition
	b *bounds
	// local is the local start.
	local      int64
	generation uint64
	// used has the segments that the result depends on. few backs it, to avoid an allocation.
	used []*segment.Segment
	few  [4]*segment.Segment
}

// from returns the segments that hold the offset and what follows.
func (v *view) from(offset int64) []*segment.Segment { return v.p.log.From(offset) }

func (v *view) use(s *segment.Segment) { v.used = append(v.used, s) }

// stale reports whether a truncation, a deletion or a swap may have invalidated the result. A roll counts too: the formerly active
// segment may have been replaced since, and endPos does not apply to its replacement.
func (v *view) stale() bool {
	now := v.p.log.bounds()
	return v.p.log.Generation() != v.generation || v.p.log.localStartOf(now) > v.local || now.activeBase != v.b.activeBase ||
		slices.ContainsFunc(v.used, (*segment.Segment).Retired)
}

// readConsistent repeats run until the log has not changed during it, and until it has found nothing new that is wrong with the files. undo
// releases the result of a stale or failed run.
func (p *Partition) readConsistent(run func(*view) error, undo func()) error {
	for rebuilds := 0; ; {
		found := p.holes.foundCount()
		err := p.readUnchanged(run, undo)
		switch {
		case err == nil || protocolError(err):
			return err
		case errors.Is(err, segment.ErrIndex) && rebuilds > len(p.log.Segments()): // Even new indexes are wrong.
			return fmt.Errorf("%s: %w: %w", p.log.name(), kerr.KafkaStorageError, err)
		case errors.Is(err, segment.ErrIndex): // An index follows from the batches, so a wrong one is no damage.
			if _, err := p.rebuildIndexes(); err != nil {
				return err
			}
			rebuilds++
			continue
		}
		// If the read has revealed a hole, the next one ends before it, or names it.
		lostFile := p.markLost(err)
		if !lostFile && p.holes.foundCount() == found {
			return p.log.ioFailed(err)
		}
	}
}

// lockFreeAttempts is how often a read is tried without the lock. Segments rarely change, so the second attempt nearly
// always succeeds.
const lockFreeAttempts = 3

func (p *Partition) readUnchanged(run func(*view) error, undo func()) error {
	for range lockFreeAttempts {
		if done, err := p.tryRead(run, undo); done {
			return err
		}
	}
	p.mu.Lock() // This waits for the running change, and excludes the next.
	defer p.mu.Unlock()
	if done, err := p.tryRead(run, undo); done {
		return err
	}
	return p.log.fail(errors.New("the log changed under its lock")) // This is unreachable.
}

func (p *Partition) tryRead(run func(*view) error, undo func()) (done bool, err error) {
	if err := p.Err(); err != nil {
		return true, err
	}
	v := &view{p: p, generation: p.log.Generation()} // The generation comes first, so that it is never newer than the bounds.
	v.b, v.used = p.log.bounds(), v.few[:0]
	v.local = p.log.localStartOf(v.b)
	if v.b.endPos < 0 { // A truncation is running.
		return false, nil
	}
	err = run(v)
	switch {
	case v.stale():
		undo()
		return false, nil
	case err != nil && !protocolError(err):
		undo()
	}
	return true, err
}

// protocolError reports whether an error is an answer for the reader, such as OFFSET_OUT_OF_RANGE or a *DamageError.
func protocolError(err error) bool {
	var ke *kerr.Error
	return errors.As(err, &ke)
}
