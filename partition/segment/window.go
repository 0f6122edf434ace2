package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/kbroker/kbroker/protocol/record"
)

// Positions in a batch.
const (
	magicAt  = 16
	summedAt = 21 // the checksum covers everything from here on
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// window is a buffered view of the first size bytes of a log file that may be damaged in any way.
type window struct {
	f    io.ReaderAt
	size int64
	buf  []byte // the file from pos on
	pos  int64
}

// at returns n bytes from a position on, or fewer if the file ends. They are valid until the next call.
func (w *window) at(pos, n int64) ([]byte, error) {
	if n = min(n, w.size-pos); n <= 0 {
		return nil, nil
	}
	if pos >= w.pos && pos+n <= w.pos+int64(len(w.buf)) {
		return w.buf[pos-w.pos:][:n], nil
	}
	var kept []byte
	if pos >= w.pos && pos < w.pos+int64(len(w.buf)) {
		kept = w.buf[pos-w.pos:]
	}
	if n > int64(cap(w.buf)) {
		w.buf = make([]byte, n)
	}
	buf := w.buf[:min(int64(cap(w.buf)), w.size-pos)]
	have := copy(buf, kept)
	m, err := w.f.ReadAt(buf[have:], pos+int64(have))
	w.buf, w.pos = buf[:have+m], pos
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return w.buf[:min(n, int64(len(w.buf)))], nil
}

func (w *window) header(pos int64) (record.Header, error) {
	b, err := w.at(pos, record.HeaderSize)
	if err != nil {
		return record.Header{}, err
	}
	return record.ParseHeader(b)
}

// peek returns the header at a position, if there is one, and leaves the buffer as it is.
func (w *window) peek(pos int64) (record.Header, bool) {
	if pos+record.HeaderSize > w.size {
		return record.Header{}, false
	}
	view := *w
	if pos < w.pos || pos+record.HeaderSize > w.pos+int64(len(w.buf)) {
		view.buf = make([]byte, 0, record.HeaderSize)
	}
	h, err := view.header(pos)
	return h, err == nil
}

// verify returns the header of the batch at a position. A record.ErrCorrupt means that no whole batch with a right checksum is there.
func (w *window) verify(pos int64) (record.Header, error) {
	h, err := w.header(pos)
	if err != nil {
		return h, err
	}
	if pos+h.Size() > w.size {
		return h, fmt.Errorf("%w: %d bytes, %d left", record.ErrCorrupt, h.Size(), w.size-pos)
	}
	sum, err := w.checksum(pos, pos+h.Size())
	if err == nil && sum != h.CRC { // mutant: trust-batch-content
		err = fmt.Errorf("%w: checksum %08x, the batch says %08x", record.ErrCorrupt, sum, h.CRC) // mutant: replay-unverified
	}
	return h, err
}

// checksum computes the checksum of a batch between two positions. It does not grow the buffer, for the length may be wrong.
func (w *window) checksum(pos, end int64) (sum uint32, err error) {
	for skip := summedAt; pos < end; skip = 0 {
		n := min(end-pos, int64(cap(w.buf)))
		b, err := w.at(pos, n)
		if err != nil {
			return 0, err
		}
		if int64(len(b)) < n {
			return 0, fmt.Errorf("%w: the file ends at position %d", record.ErrCorrupt, pos+int64(len(b)))
		}
		sum = crc32.Update(sum, castagnoli, b[skip:])
		pos += n
	}
	return sum, nil
}

// searchEffort bounds the bytes that one search verifies, as a multiple of those that it searches. Records can hold any bytes, so
// they may be full of what looks like headers.
const searchEffort = 8

// nextBatch returns the position of the first batch after the bad one at a position, or limit. Its base offset lies in [low, high].
func (w *window) nextBatch(bad, limit, low, high int64) (int64, error) {
	h, err := w.header(bad)
	if err != nil && !errors.Is(err, record.ErrCorrupt) {
		return 0, err
	}
	if end := bad + h.Size(); h.Size() >= record.HeaderSize && end <= limit { // most damage spares the length
		if ok, err := w.intact(end); ok || err != nil || end == limit {
			return end, err
		}
	}
	// A batch that the file cuts short may hold another batch in a record. Only its checksum can prove that the length is wrong.
	cutShort := err == nil && bad+h.Size() > w.size
	for pos, effort := bad+1, searchEffort*(limit-bad); effort > 0; pos++ {
		if pos, err = w.nextHeader(pos, limit, low, high); err != nil || pos == limit {
			return limit, err
		}
		found, _ := w.peek(pos)
		if !w.isFollowed(pos, &found, limit) {
			continue
		}
		effort -= found.Size()
		ok, err := w.intact(pos)
		if ok && cutShort {
			effort -= pos - bad
			ok, err = w.sumsTo(bad, pos, h.CRC)
		}
		if ok || err != nil {
			return pos, err
		}
	}
	return limit, nil
}

func (w *window) intact(pos int64) (bool, error) {
	_, err := w.verify(pos)
	if errors.Is(err, record.ErrCorrupt) {
		return false, nil
	}
	return err == nil, err
}

func (w *window) sumsTo(pos, end int64, want uint32) (bool, error) {
	if end-pos < record.HeaderSize {
		return false, nil
	}
	sum, err := w.checksum(pos, end)
	return err == nil && sum == want, err
}

// isFollowed reports whether a batch ends at limit, before a torn header, or before a later batch. One inside a record does not.
func (w *window) isFollowed(pos int64, h *record.Header, limit int64) bool {
	end := pos + h.Size()
	if h.Size() < record.HeaderSize || end > limit {
		return false
	}
	next, ok := w.peek(end)
	return limit-end < record.HeaderSize || ok && next.BaseOffset > h.LastOffset()
}

// nextHeader returns the first position from pos on that has the magic and a base offset in [low, high], or limit.
func (w *window) nextHeader(pos, limit, low, high int64) (int64, error) {
	for {
		n := min(limit-pos, chunkSize, int64(cap(w.buf)))
		b, err := w.at(pos, n)
		if err != nil || len(b) < record.HeaderSize {
			return limit, err
		}
		starts := len(b) - record.HeaderSize + 1
		for i := 0; i < starts; i++ {
			skip := bytes.IndexByte(b[i+magicAt:starts+magicAt], record.Magic)
			if skip < 0 {
				break
			}
			i += skip
			if base := int64(binary.BigEndian.Uint64(b[i:])); base >= low && base <= high {
				return pos + int64(i), nil
			}
		}
		pos += int64(starts)
	}
}

// LooksTorn reports whether a power failure can explain a hole in bytes that were never synced. It leaves a file short, or with
// sectors that read as zeros from their start or from the start of a write.
func (s *Segment) LooksTorn(h Hole) (bool, error) {
	f, err := s.log.acquire()
	if err != nil {
		return false, err
	}
	defer s.log.release()
	w := window{f: f, size: s.Size(), buf: make([]byte, 0, chunkSize)}
	first, ok := w.peek(h.Pos)
	if h.End == w.size && (w.size-h.Pos < record.HeaderSize || ok && h.Pos+first.Size() > w.size) {
		return true, nil
	}
	for pos := h.Pos; pos < h.End; {
		n := sectorSize - pos%sectorSize
		b, err := w.at(pos, n)
		if err != nil {
			return false, err
		}
		// The first bytes of a base offset are zero anyway, so those alone prove nothing.
		if allZero(b) && (pos > h.Pos || n > 8 || first.BaseOffset < h.From) {
			return true, nil
		}
		pos += n
	}
	return false, nil
}

// DamagedAt reports whether the bytes where a scan stopped are corruption rather than a torn tail. A crash leaves a short
// write, or unwritten sectors that read as zeros. A complete batch without such sectors that is followed by a good batch
// must have been damaged later.
func (s *Segment) DamagedAt(pos int64) bool {
	f, err := s.log.acquire()
	if err != nil {
		return false
	}
	defer s.log.release()
	w := window{f: f, size: s.Size(), buf: make([]byte, 0, chunkSize)}
	h, ok := w.peek(pos)
	if !ok {
		return false
	}
	next, err := w.verify(pos + h.Size())
	if err != nil {
		return false
	}
	torn, err := s.LooksTorn(Hole{From: next.BaseOffset, Pos: pos, End: pos + h.Size()})
	return err == nil && !torn
}

const sectorSize = 512
