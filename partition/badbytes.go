package partition

import (
	"io"
	"os"

	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// markerBytes is the size of every transaction marker.
	markerBytes = 78
	// maxBadBytes bounds the holes whose bytes are examined. Larger ones have hardly kept all their headers.
	maxBadBytes = 16 << 20
)

// markersInBadBytes returns the markers of a hole by their offsets. ok is false unless its bytes prove that these are all: the headers
// must account for every offset, and a batch with the size of a marker must be within one bit of its checksum.
func (p *Partition) markersInBadBytes(s *segment.Segment, h segment.Hole) (markers map[int64]record.Batch, ok bool) {
	markers = map[int64]record.Batch{}
	next := h.From
	for b, err := range record.Split(p.badBytes(s, h)) {
		if err != nil || b.BaseOffset() != next || len(b) == markerBytes && !correctOneBit(b) {
			return nil, false
		}
		if len(b) == markerBytes && b.IsControl() {
			markers[next] = b
		}
		next = b.NextOffset()
	}
	return markers, next == h.To
}

func correctOneBit(b record.Batch) bool {
	if b.VerifyCRC() == nil {
		return true
	}
	for i := range 8 * len(b) {
		if b[i/8] ^= 1 << (i % 8); b.VerifyCRC() == nil {
			return true
		}
		b[i/8] ^= 1 << (i % 8)
	}
	return false
}

// badBytes returns what can be read of a hole, from its segment or from the file of keepBytes.
func (p *Partition) badBytes(s *segment.Segment, h segment.Hole) []byte {
	path, pos, n := s.LogPath(), h.Pos, min(h.End-h.Pos, maxBadBytes)
	if n == 0 {
		path, pos, n = p.log.path(segment.FileName(h.From, keptSuffix)), 0, maxBadBytes
	}
	if h.Unreadable {
		return nil
	}
	f, err := p.log.fs().Open(path, os.O_RDONLY, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	content, _ := io.ReadAll(io.NewSectionReader(f, pos, n)) // A part does not account for all offsets.
	return content
}
