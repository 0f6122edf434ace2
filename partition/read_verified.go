package partition

import (
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// discardBufferBytes is the size of a read whose batches are not kept. It bounds what is read beyond the last batch.
const discardBufferBytes = 128 << 10

// ReadVerified returns whole batches for another replica's Repair, from the one that holds from on. It stops at to, before damage,
// at the end of a segment, or after about maxBytes. The log has nothing else between from and next, so there may be no batch at all.
// Checksums, offsets and leader epochs are verified. If from itself is damaged, the error is a *DamageError.
func (p *Partition) ReadVerified(from, to int64, maxBytes int) (batches []byte, next int64, err error) {
	r := verifiedRead{want: offsetRange{from, to}, maxBytes: int64(maxBytes)}
	err = r.run(p)
	return r.batches, r.next, err
}

// verifiedRead is one call of ReadVerified, with more options.
type verifiedRead struct {
	want     offsetRange
	maxBytes int64
	// discard only counts the batches, and uncached reads them past the page cache.
	discard, uncached bool

	// These fields are the result.
	batches    []byte
	size, next int64
}

func (r *verifiedRead) run(p *Partition) error {
	for {
		found, epochs := p.holes.foundCount(), p.withEpochs()
		var s *segment.Segment
		err := p.readConsistent(func(v *view) error {
			s = v.from(r.want.from)[0]
			return r.read(v, s, epochs)
		}, r.reset)
		if !errors.Is(err, errNewHole) {
			return err
		}
		r.reset()
		examineErr := r.withFile(s, func(f io.ReaderAt) error { return s.Examine(f, p.withEpochs()) })
		if examineErr != nil && !s.Retired() {
			return p.log.ioFailed(examineErr)
		}
		if p.holes.foundCount() == found && !s.Retired() {
			return err
		}
	}
}

func (r *verifiedRead) reset() { r.batches, r.size, r.next = nil, 0, 0 }

// withFile calls use with the file to read, where nil stands for the segment's own.
func (r *verifiedRead) withFile(s *segment.Segment, use func(io.ReaderAt) error) error {
	if !r.uncached {
		return use(nil)
	}
	f, err := s.OpenUncached()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // It was only read.
	return use(f)
}

func (r *verifiedRead) read(v *view, s *segment.Segment, epochs func(*segment.Expect)) error {
	want := r.want
	if want.from < v.local || want.from >= min(want.to, v.b.LogEnd) {
		return fmt.Errorf("offsets %d to %d are outside of the log, %d to %d: %w",
			want.from, want.to, v.local, v.b.LogEnd, kerr.OffsetOutOfRange)
	}
	v.use(s)
	checker := s.NewChecker()
	first, ok, err := s.Find(want.from)
	if err != nil {
		return err
	}
	x, _ := v.p.holes.expect(s)
	epochs(&x)
	end := min(want.to, x.End, v.b.LogEnd)
	if damage := v.p.holes.in(want.from, end); len(damage) > 0 {
		end = damage[0].From
		if end <= want.from {
			return &DamageError{damage[0]}
		}
	}
	r.next = end
	if !ok || first.Header.BaseOffset >= end {
		return nil
	}
	checker.Seek(first)
	err = r.withFile(s, func(f io.ReaderAt) error {
		_, err := checker.Run(f, x, r.visitor(checker, s.Size()-first.Pos, end))
		return err
	})
	if errors.Is(err, errNewHole) {
		err = fmt.Errorf("%s: %w: %w", s.LogPath(), kerr.CorruptMessage, err)
	}
	return err
}

// visitor takes the batches below an offset, from a segment that has so many bytes left.
func (r *verifiedRead) visitor(checker *segment.Checker, left, end int64) segment.Visitor {
	bufferBytes := min(segment.ScanSize, r.maxBytes, left)
	if r.discard {
		bufferBytes = min(discardBufferBytes, max(r.maxBytes, tinyLog), left)
	}
	return segment.Visitor{
		Buf:  make([]byte, 0, max(record.HeaderSize, bufferBytes)),
		Hole: stopAtNewHole,
		Batch: func(b record.Batch, _ int64) error {
			if b.BaseOffset() >= end {
				return nil
			}
			r.size, r.next = r.size+int64(len(b)), b.NextOffset()
			if !r.discard {
				r.batches = append(r.batches, b...)
			}
			return nil
		},
		More: func() bool { return checker.Next() < end && r.size < r.maxBytes },
	}
}

// Check verifies the batches that hold the offsets from from to to, as far as the log has them, and returns the damage among them.
// It is for offsets that another replica has refused.
func (p *Partition) Check(from, to int64) ([]Damage, error) {
	for at := from; ; {
		o := p.Offsets()
		if at = max(at, p.LocalStart()); at >= min(to, o.LogEnd) {
			return p.holes.in(from, to), p.Err()
		}
		_, next, err := p.ReadVerified(at, to, segment.ScanSize)
		var damaged *DamageError
		switch {
		case errors.As(err, &damaged):
			at = damaged.To
		case err == nil:
			at = next
		case !errors.Is(err, kerr.OffsetOutOfRange): // Otherwise the bounds have moved, and it looks again.
			return nil, err
		}
	}
}

// withEpochs adds the leader epochs to what a check expects. No checksum covers the epoch of a batch, so only they can reveal a wrong one.
// Ordinary reads leave them out, because they need the lock.
func (p *Partition) withEpochs() func(*segment.Expect) {
	p.mu.Lock()
	defer p.mu.Unlock()
	epochs, generation := p.epochs.onRecord(), p.Generation()
	return func(x *segment.Expect) {
		if p.Generation() == generation { // After a truncation they may describe other records.
			x.Epoch = epochs
		}
	}
}
