package cleaner

import (
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

// Survey rebuilds Retained after a restart from the batch headers of the clean part. It counts batches, not records.
func Survey(l Log, cleanUpTo int64) (Retained, error) {
	var h Retained
	for _, s := range l.Segments() {
		if s.Base() >= cleanUpTo {
			break
		}
		err := s.Headers(0, func(f segment.Found) bool {
			b := &f.Header
			horizon, stamped := b.DeleteHorizon()
			switch {
			case b.BaseOffset >= cleanUpTo:
				return false
			case !stamped || b.Count == 0: // left for another reason: an empty batch keeps the state of a producer
			case b.IsControl():
				h.marker(b.BaseOffset, b.Size(), horizon)
			default:
				h.tombstone(b.BaseOffset, b.Size(), horizon)
			}
			return true
		})
		if err != nil && s.Retired() {
			return h, seglog.ErrChanged
		}
		if err != nil {
			return h, err
		}
	}
	h.runs = nil // headers do not tell where in a batch its tombstones are
	return h, nil
}
