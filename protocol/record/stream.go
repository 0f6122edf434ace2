package record

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync"
)

// windowBytes is how much of a decompressed payload a stream holds at a time. Ordinary batches fit into one window.
const windowBytes = 2 << 20

// stream reads the plain records of one batch at a time through a window of bounded size (record.R5). An uncompressed payload is
// its own window. The first error sticks: later reads return zero values. Not safe for concurrent use.
type stream struct {
	window int    // size of the window; tests lower it
	buf    []byte // memory of the window, kept between batches
	rest   []byte // the unread part of the window
	loaded int    // position in the payload where rest ends
	ended  bool   // rest reaches the end of the payload
	err    error

	source   decompressor
	budget   *budget // nil selects the shared budgets
	reserved reservation
	outlines []Outline // reused by scan
}

var streams = sync.Pool{New: func() any { return &stream{window: windowBytes} }}

// open starts on a batch and loads the first window. It waits until the budget has room for the decoder and for extra
// bytes that the caller needs. The caller must call close.
func (s *stream) open(b Batch, f framing, limit, extra int) {
	s.openPayload(b.Codec(), b.Payload(), f, limit, extra)
}

// openPayload is open for a payload without a batch header.
func (s *stream) openPayload(c Codec, payload []byte, f framing, limit, extra int) {
	s.rest, s.loaded, s.ended, s.err = nil, 0, false, nil
	switch {
	case c == None:
		if extra > 0 {
			s.reserve(extra)
		}
		s.openPlain(payload)
	case f.atOnce(s.window):
		s.reserve(max(s.window, min(f.maxSize, limit)) + codecTables + extra)
		var err error
		if s.buf, err = decodeAtOnce(s.buf[:0], c, payload, f, limit); err == nil {
			s.openPlain(s.buf)
		}
		s.fail(err)
	default:
		state := f.state
		if c == Zstd {
			state = max(state, pooledZstdWindow) // a pooled decoder may have that much already
		}
		s.reserve(s.window + state + codecTables + extra)
		s.fail(s.source.open(c, payload, f, limit))
		s.fill()
	}
}

func (s *stream) reserve(n int) {
	if s.budget != nil {
		s.reserved = s.budget.reserve(n)
	} else {
		s.reserved = reserve(n)
	}
}

// openPlain starts on a payload that is in memory.
func (s *stream) openPlain(payload []byte) {
	s.rest, s.loaded, s.ended, s.err = payload, len(payload), true, nil
}

func (s *stream) close() {
	if s.source.reader != nil {
		s.source.close()
	}
	if s.oversized() {
		s.buf, s.outlines = nil, nil // the outlines point into it
	}
	s.rest = nil
	s.reserved.release()
}

// oversized reports whether the buffer has grown too large to keep without a reservation.
func (s *stream) oversized() bool { return cap(s.buf) > s.window+s.window/4 }

// release closes a stream and returns it to the pool.
func (s *stream) release() {
	s.close()
	streams.Put(s)
}

func (s *stream) fail(err error) {
	if err != nil && s.err == nil {
		s.rest, s.ended, s.err = nil, true, err
	}
}

// pos returns the read position in the payload.
func (s *stream) pos() int { return s.loaded - len(s.rest) }

// fill slides the window forward to the read position. It invalidates all slices of the window.
func (s *stream) fill() {
	if s.ended {
		return
	}
	pos := s.pos()
	var err error
	s.buf, s.ended, err = s.source.appendTo(append(s.buf[:0], s.rest...), s.window)
	s.rest, s.loaded = s.buf, pos+len(s.buf)
	s.fail(err)
}

var errBadRecord = fmt.Errorf("%w: a record does not hold what it says", ErrCorrupt)

// copyTo writes the next n bytes to w.
func (s *stream) copyTo(w io.Writer, n int) {
	for n > 0 && s.err == nil {
		if len(s.rest) == 0 {
			if s.fill(); len(s.rest) == 0 {
				s.fail(errBadRecord)
			}
		}
		piece := s.rest[:min(n, len(s.rest))]
		s.rest, n = s.rest[len(piece):], n-len(piece)
		_, err := w.Write(piece)
		s.fail(err)
	}
}

func (s *stream) skip(n int) { s.copyTo(io.Discard, n) }

// peek returns the window with at least n bytes in it, unless the payload ends sooner.
func (s *stream) peek(n int) []byte {
	if len(s.rest) < n {
		s.fill()
	}
	return s.rest
}

func (s *stream) varint() int64 {
	v, n := binary.Varint(s.peek(binary.MaxVarintLen64))
	if n <= 0 {
		s.fail(errBadRecord)
		return 0
	}
	s.rest = s.rest[n:]
	return v
}

// length reads a length or a count. It must be at least low, and that many bytes must fit before the position end.
func (s *stream) length(low, end int) int {
	n := s.varint()
	if n < int64(low) || n > int64(end-s.pos()) {
		s.fail(errBadRecord)
		return 0
	}
	return int(n)
}

// next checks and consumes one record of any size, and returns its key as Outline.Key defines it. Hot loops call hop.read
// on the window themselves and call next when that fails. It may invalidate slices of the window.
func (s *stream) next(b Batch) (h hop, key []byte) {
	h, ok := hopRecord(s.rest)
	if !ok {
		s.fill()
		h, ok = hopRecord(s.rest)
	}
	switch {
	case ok:
		key, s.rest = outlineKey(s.rest, &h), s.rest[h.size:]
	case s.ended:
		_, err := b.next(s.rest, &Record{}) // it fails where hopRecord does, and gives the reason
		s.fail(err)
	default:
		h, key = s.nextLarge()
	}
	s.fail(b.checkOffsetDelta(h.offsetDelta))
	return h, key
}

// nextLarge is hopRecord for a record that does not fit into the window.
func (s *stream) nextLarge() (h hop, key []byte) {
	start := s.pos()
	size := s.length(0, unknownSize)
	end := s.pos() + size
	s.skip(1) // attributes
	h.size, h.timeDelta, h.offsetDelta = end-start, s.varint(), s.varint()
	n := s.length(-1, end)
	if h.null = n < 0; !h.null {
		key = s.readKey(n)
	}
	n = s.length(-1, end)
	h.noValue = n < 0
	s.skip(n)
	for headers := s.length(0, end); headers > 0 && s.err == nil; headers-- {
		s.skip(s.length(0, end))
		s.skip(s.length(-1, end))
	}
	if s.pos() != end {
		s.fail(errBadRecord)
	}
	return h, key
}

func (s *stream) readKey(n int) []byte {
	if n > maxPlainKey {
		digest := newKeyDigest()
		s.copyTo(digest, n)
		return digest.Sum([]byte(digestPrefix))
	}
	key := appender{[]byte{}} // an empty key is not nil
	s.copyTo(&key, n)
	return key.b
}

// drain consumes the rest of the payload and returns its size. Reading to the end also verifies the codec's checksum.
func (s *stream) drain() int {
	start := s.pos()
	for s.rest = nil; !s.ended; s.rest = nil {
		s.fill()
	}
	return s.pos() - start
}
