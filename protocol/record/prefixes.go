package record

import (
	"fmt"
	"slices"
)

// PrefixBytes is the most that Prefixes holds of a key, a value or a header.
const PrefixBytes = 32

// Prefixes holds the first bytes of the parts of a record, where serializers name its schema. A null part is nil.
type Prefixes struct {
	Key, Value []byte
	// Headers has, for each name that was asked for, the value of the last header with that name, or nil.
	Headers [][]byte
}

// Prefixes calls visit for each record, with its position in the batch, until visit returns false. The names of the headers must be
// shorter than PrefixBytes. The rules for visit and limit are those of Outlines.
func (b Batch) Prefixes(limit int, headers []string, visit func(int32, *Prefixes) bool) error {
	s := streams.Get().(*stream)
	defer s.release()
	s.open(b, b.framing(), limit, 0)
	p := &Prefixes{Headers: make([][]byte, len(headers))}
	space := make([][PrefixBytes]byte, 3+len(headers))
	key, value, name, values := &space[0], &space[1], &space[2], space[3:]
	for i := range b.Count() {
		size := s.length(0, unknownSize)
		end := s.pos() + size
		s.skip(1)  // attributes
		s.varint() // timestamp
		s.varint() // offset
		p.Key, p.Value = s.prefix(key, end), s.prefix(value, end)
		clear(p.Headers)
		for left := s.length(0, end); left > 0 && s.err == nil; left-- {
			if at := slices.Index(headers, string(s.prefix(name, end))); at >= 0 {
				p.Headers[at] = s.prefix(&values[at], end)
			} else {
				s.skip(s.length(-1, end))
			}
		}
		if s.pos() != end {
			s.fail(errBadRecord)
		}
		if s.err != nil {
			return fmt.Errorf("record %d of the batch: %w", i, s.err)
		}
		if !visit(i, p) {
			break
		}
	}
	return s.err
}

// prefix consumes a length and that many bytes. It copies the first of them, because the window may move on.
func (s *stream) prefix(into *[PrefixBytes]byte, end int) []byte {
	n := s.length(-1, end)
	if n < 0 {
		return nil
	}
	kept := copy(into[:min(n, PrefixBytes)], s.peek(PrefixBytes))
	s.skip(n)
	return into[:kept]
}
