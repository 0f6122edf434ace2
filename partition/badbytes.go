package partition

import (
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
func markersInBadBytes(bad []byte, h segment.Hole) (markers map[int64]record.Batch, ok bool) {
	markers = map[int64]record.Batch{}
	next := h.From
	for b, err := range record.Split(bad) {
		if err != nil || b.BaseOffset() != next || (len(b) == markerBytes && !correctOneBit(b)) {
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
		b[i/8] ^= 1 << (i % 8)
		if b.VerifyCRC() == nil {
			return true
		}
		b[i/8] ^= 1 << (i % 8)
	}
	return false
}
