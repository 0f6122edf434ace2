package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// ScanSize is how much a scan reads at once.
const ScanSize = 1 << 20

// Scan verifies every batch from pos on and passes it to fn. A batch is only valid during the call. Scan returns the
// position after the last good batch, with a record.ErrCorrupt that describes the bytes there, or with the error of fn.
// buf is scratch memory and may be nil.
func (s *Segment) Scan(pos int64, buf []byte, fn func(b record.Batch, pos int64) error) (end int64, err error) {
	r, err := s.Reader(pos)
	if err != nil {
		return pos, err
	}
	defer r.Close()
	if cap(buf) < ScanSize {
		buf = make([]byte, min(ScanSize, max(record.HeaderSize, r.size-pos)))
	}
	for {
		piece, err := r.Next(buf)
		if err != nil || len(piece.Batches) == 0 {
			return pos, err
		}
		if pos, err = piece.Each(fn); err != nil {
			return pos, err
		}
		buf = piece.Batches
	}
}

// Reader reads the batches of a segment in order, many at a time. They stay readable until Close, whatever happens to the segment (segment.S3).
type Reader struct {
	s         *Segment
	f         vfs.File
	pos, size int64
	// next is the offset that is due at pos, or -1 if that is not known. last is the position of the batch before.
	next, last int64
	ahead      []byte // what was read behind pos, in the memory of the last piece
}

// Reader returns a reader from position pos on, up to what the segment holds now.
func (s *Segment) Reader(pos int64) (*Reader, error) {
	f, err := s.log.acquire()
	r := &Reader{s: s, f: f, pos: pos, last: pos, size: s.size.Load(), next: model.NoOffset}
	if pos == 0 {
		r.next = s.base
	}
	return r, err
}

// Close releases the file. It must be called exactly once.
func (r *Reader) Close() { r.s.log.release() }

// Piece is a run of whole batches of one segment.
type Piece struct {
	Batches []byte
	of      *Segment
	pos     int64
}

// Next reads as many whole batches as fit into the capacity of buf, which must hold at least a header. A larger batch gets
// new memory. The piece is empty at the end of the segment. Next checks framing and offsets but not checksums. It does
// not pass a hole above the log start. The previous piece's memory must be unchanged, or be buf.
func (r *Reader) Next(buf []byte) (Piece, error) {
	p := Piece{of: r.s, pos: r.pos}
	limit, err := r.skipHoles()
	if p.pos = r.pos; err != nil {
		return p, err
	}
	if r.pos >= r.size {
		return p, r.checkEnd()
	}
	have, err := r.fill(buf)
	if err != nil {
		return p, err
	}
	whole := wholeBatches(have[:min(int64(len(have)), limit-r.pos)])
	if whole == 0 {
		h, err := record.ParseHeader(have)
		if err == nil && r.pos+h.Size() > r.size {
			_, err = record.ParseBatch(have)
		}
		if err != nil {
			return p, r.failed(r.pos, err)
		}
		r.ahead = have
		if have, err = r.fill(make([]byte, h.Size())); err != nil {
			return p, err
		}
		whole = len(have)
	}
	if err := r.checkOffsets(have[:whole]); err != nil {
		return p, err
	}
	p.Batches, r.ahead = have[:whole], have[whole:]
	r.pos += int64(whole)
	return p, nil
}

// skipHoles passes the holes at the position that hide no record, and returns where the next one begins.
func (r *Reader) skipHoles() (limit int64, err error) {
	for _, h := range holesFrom(r.s.Holes(), r.pos) {
		if h.Pos > r.pos {
			return h.Pos, nil
		}
		if x, _ := r.s.expect(); h.To > max(h.From, x.Start) { // mutant: compact-across-damage
			return 0, fmt.Errorf("%w: %s %s", record.ErrCorrupt, r.s.log.path(), h.Cause)
		}
		r.pos, r.next, r.ahead = h.End, model.NoOffset, nil
	}
	return r.size, nil
}

// checkOffsets verifies that the batches at the position continue the earlier ones. The cleaner would turn a wrong offset into lost
// records, and missing ones into a legitimate gap.
func (r *Reader) checkOffsets(batches []byte) error {
	pos := r.pos
	for b, err := range record.Split(batches) {
		if err == nil && r.next >= 0 && b.BaseOffset() != r.next {
			err = r.s.checkStep(r.next, b.BaseOffset())
		}
		if err != nil {
			return r.failed(pos, err)
		}
		r.last, r.next = pos, b.NextOffset()
		pos += int64(len(b))
	}
	return nil
}

// checkEnd verifies that the last batch reaches the end of the segment.
func (r *Reader) checkEnd() error {
	if r.next < 0 {
		return nil
	}
	if err := r.s.checkEnd(r.last, r.next, r.size); err != nil {
		return err
	}
	r.pos = r.last // a hole that was found just now may begin there
	_, err := r.skipHoles()
	if r.pos = r.size; err == nil {
		_, err = r.skipHoles()
	}
	return err
}

func (r *Reader) failed(pos int64, cause error) error {
	if _, err := r.s.passDamage(r.last, pos, cause); err != nil {
		return err
	}
	return fmt.Errorf("%s at position %d: %w", r.s.log.path(), pos, cause)
}

// fill reads the file from pos on into buf, of which ahead was read already.
func (r *Reader) fill(buf []byte) ([]byte, error) {
	buf = buf[:min(int64(cap(buf)), r.size-r.pos)]
	n := copy(buf, r.ahead)
	m, err := readAt(r.f, buf[n:], r.pos+int64(n))
	if errors.Is(err, ErrUnreadable) {
		if wholeBatches(buf[:n+m]) == 0 {
			return nil, r.failed(r.pos, err)
		}
	} else if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s at position %d: %w", r.s.log.path(), r.pos, err)
	}
	return buf[:n+m], nil
}

// wholeBatches is the size of the whole batches that b begins with.
func wholeBatches(b []byte) (n int) {
	for batch, cut := range record.Split(b) {
		if cut != nil {
			break
		}
		n += len(batch)
	}
	return n
}

// Each verifies the checksum of every batch and passes it to fn. It returns the position after the last batch that was
// valid and that fn accepted.
func (p *Piece) Each(fn func(b record.Batch, pos int64) error) (end int64, err error) {
	pos := p.pos
	for rest := p.Batches; len(rest) > 0; {
		b, err := record.ParseBatch(rest)
		if err == nil {
			err = b.VerifyCRC()
		}
		if err != nil {
			return pos, p.of.corrupt(pos, err)
		}
		if err := fn(b, pos); err != nil {
			return pos, err
		}
		pos += int64(len(b))
		rest = rest[len(b):]
	}
	return pos, nil
}
