package segment

import (
	"github.com/kbroker/kbroker/internal/storage/tailcache"
	"github.com/kbroker/kbroker/protocol/record"
)

// FindCached is Find for a reader that accepts the copy of a recent batch in memory (segment.S6).
func (s *Segment) FindCached(offset int64) (found Found, ok bool, err error) {
	var header [record.HeaderSize]byte
	if pos, cached := s.tail.Find(offset, header[:]); cached && len(s.Holes()) == 0 {
		if h, err := record.ParseHeader(header[:]); err == nil {
			return Found{Header: h, Pos: pos}, true, nil
		}
	}
	return s.Find(offset)
}

// AllowCached lets ReadAll and AppendCached take the bytes from memory. If the range is near the end of its segment, the batches
// that follow it are cached.
func (r *Slice) AllowCached() {
	if r == nil || r.file == nil {
		return
	}
	r.cached = true
	if s := r.file.s; s.Size()-r.pos <= tailcache.MaxBytes {
		s.tail.Want()
	}
}

// AppendCached appends the bytes of the range if they are in memory. Otherwise it returns dst and false, and the caller reads File.
func (r *Slice) AppendCached(dst []byte) ([]byte, bool) {
	if r == nil || !r.cached || r.file == nil {
		return dst, false
	}
	return r.file.s.tail.AppendTo(dst, r.pos, r.n)
}

// CopyIfCached fills dst with the bytes of the range if they are in memory. Unlike AllowCached, it has nothing cached for its own sake.
func (r *Slice) CopyIfCached(dst []byte) bool {
	_, ok := r.file.s.tail.AppendTo(dst[:0], r.pos, r.n)
	return ok
}
