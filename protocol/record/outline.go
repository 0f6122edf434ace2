package record

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"hash"
)

// Outline is a record without its value and headers. Compaction and lookups by time need no more.
type Outline struct {
	Offset, Timestamp int64
	// Key is nil for a null key. A key above 64 KiB is replaced by a digest, which is equal for equal keys within one process.
	Key []byte
	// Tombstone is set if the value is null.
	Tombstone bool

	from, to int // in the plain payload
}

// Size returns the size of the encoded record in bytes.
func (o *Outline) Size() int { return o.to - o.from }

const (
	// maxPlainKey is the longest key that an Outline holds as it is.
	maxPlainKey = 64 << 10
	// maxOutlines bounds a chunk. An outline is larger than a small record, so a window of records could take many times its size.
	maxOutlines = 4096
)

// keySalt keeps clients from computing the digest of a long key and sending that as a short key.
var keySalt = []byte(rand.Text())

// digestPrefix tells a digest from a short key.
var digestPrefix = rand.Text()

// IsLongKey reports whether an Outline replaces a key by a digest, or whether this is such a digest.
func IsLongKey(key []byte) bool {
	return len(key) > maxPlainKey || len(key) == len(digestPrefix)+sha256.Size && string(key[:len(digestPrefix)]) == digestPrefix
}

func newKeyDigest() hash.Hash {
	digest := sha256.New()
	digest.Write(keySalt)
	return digest
}

// outlineKey returns Outline.Key for the record at the start of buf.
func outlineKey(buf []byte, h *hop) []byte {
	if h.null {
		return nil
	}
	key := buf[h.key:h.keyEnd:h.keyEnd]
	if len(key) <= maxPlainKey {
		return key
	}
	digest := newKeyDigest()
	digest.Write(key)
	return digest.Sum([]byte(digestPrefix))
}

// Outlines passes the outlines of the records to visit, in order and in chunks, until visit returns false. A chunk is only
// valid during the call. Visit must not block or read another batch, because the scan holds shared memory (record.R5). The checks
// and errors are those of Records; limit bounds the decompressed size in bytes.
func (b Batch) Outlines(limit int, visit func([]Outline) bool) error {
	s := streams.Get().(*stream)
	defer s.release()
	s.open(b, b.framing(), limit, 0)
	return s.scan(b, visit)
}

func (b Batch) framing() framing { return readFraming(b.Codec(), b.Payload()) }

func (s *stream) scan(b Batch, visit func([]Outline) bool) error {
	count := int(b.Count())
	for done := 0; done < count; done += len(s.outlines) {
		if s.readChunk(b, min(count-done, maxOutlines)); s.err != nil {
			return fmt.Errorf("record %d of the batch at offset %d: %w", done, b.BaseOffset(), s.err)
		}
		if !visit(s.outlines) {
			return nil
		}
	}
	if extra := s.drain(); extra > 0 {
		s.fail(b.trailingBytes(extra))
	}
	return s.err
}

// readChunk sets s.outlines to the next 1 to n records. Only the first of them may move the window, because the keys point
// into it.
func (s *stream) readChunk(b Batch, n int) {
	var (
		baseOffset = b.BaseOffset()
		lastDelta  = uint64(b.LastOffsetDelta())
		base, step = b.timeScale()
		at         = s.pos()
	)
	h, key := s.next(b)
	chunk, rest := s.outlines[:0], s.rest
	for {
		chunk = append(chunk, Outline{})
		o := &chunk[len(chunk)-1] // filled in place, as in hop.read
		o.Offset, o.Timestamp, o.Key, o.Tombstone = baseOffset+h.offsetDelta, base+step*h.timeDelta, key, h.noValue
		o.from, o.to = at, at+h.size
		at += h.size
		if !h.read(rest) || len(chunk) == n || uint64(h.offsetDelta) > lastDelta || h.keyEnd-h.key > maxPlainKey {
			break
		}
		if key = nil; !h.null {
			key = rest[h.key:h.keyEnd:h.keyEnd]
		}
		rest = rest[h.size:]
	}
	s.outlines, s.rest = chunk, rest
}

// timeScale returns the terms of a record's time, which is base + step*delta. Under log append time the deltas do not count.
func (b Batch) timeScale() (base, step int64) {
	if b.IsLogAppendTime() {
		return b.MaxTimestamp(), 0
	}
	return b.BaseTimestamp(), 1
}
