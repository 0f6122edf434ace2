package tier

import (
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// sameHistory reports whether the log and the tier have the same leader epoch just below an offset, as far as can be told.
// A replica that has copied a compacted log takes a gap at the start of an epoch for a part of the epoch before.
func sameHistory(log *partition.Partition, m *manifest.Manifest, end int64) bool {
	switch own, tiered := log.EpochAt(end-1), m.EpochAt(end-1); {
	case own == tiered || own < 0 || tiered < 0 || end <= log.LogStartOffset():
		return true
	case own > tiered: // such a replica may have uploaded it
		return end <= m.WholeFrom && end <= log.GapsBelow()
	}
	return end <= log.GapsBelow() && !hasBatchAt(log, end-1)
}

func hasBatchAt(log *partition.Partition, offset int64) bool {
	next, found, err := segmentAt(log, offset).Find(offset)
	return err == nil && found && next.Header.BaseOffset <= offset
}

// divergence returns an ErrDiverged unless a leader's log goes on where the tier ends.
func divergence(log *partition.Partition, m *manifest.Manifest) error {
	switch o, local := log.Offsets(), log.LocalStart(); {
	case m.End > o.LogEnd:
		return fmt.Errorf("%w: it ends at offset %d, and the tier at %d", ErrDiverged, o.LogEnd, m.End)
	case !sameHistory(log, m, m.End):
		return fmt.Errorf("%w: offset %d has leader epoch %d on disk and %d in the tier",
			ErrDiverged, m.End-1, log.EpochAt(m.End-1), m.EpochAt(m.End-1))
	case local > max(m.End, log.LogStartOffset()): // the log start is read after the local start, since both may move
		return fmt.Errorf("%w: the disk begins at offset %d, and the tier ends at %d", ErrDiverged, local, m.End)
	}
	return nil
}

// abortsAtEnd reports whether the tier has aborted the transaction that a producer has open at its end.
func abortsAtEnd(last *object.Footer, producerID int64) bool {
	return slices.ContainsFunc(last.Aborted, func(a object.Aborted) bool {
		return a.ProducerID == producerID && a.LastOffset >= last.End
	})
}

// markerSearchBytes is the size of one read of contradicts.
const markerSearchBytes = 1 << 20

// contradicts reports whether a log ends a transaction that is open at the end of the tier otherwise than the tier does.
// That happens if it has missed the marker, led, and then received the producer's next one. last and snapshot are those
// of the last object. Beyond damage or a gap, nothing can be told.
func contradicts(log *partition.Partition, last *object.Footer, snapshot []byte) bool {
	producers, _ := openTransactions(snapshot) // its checksum was verified
	open := map[int64]bool{}
	for i := range producers {
		open[producers[i].ProducerID] = true
	}
	for at, end := last.End, log.LogEndOffset(); at < end && len(open) > 0; {
		batches, _, err := log.ReadVerified(at, end, markerSearchBytes)
		if err != nil || len(batches) == 0 {
			return false
		}
		for b, err := range record.Split(batches) {
			if err != nil || b.BaseOffset() != at {
				return false
			}
			if at = b.NextOffset(); !b.IsControl() || !open[b.ProducerID()] {
				continue
			}
			if commit, _, ok, _ := record.ParseEndTxnMarker(b); ok && commit == abortsAtEnd(last, b.ProducerID()) {
				return true
			}
			delete(open, b.ProducerID())
		}
	}
	return false
}

func epochsBelow(log *partition.Partition, end int64) (epochs []manifest.Epoch) {
	for _, e := range log.EpochsBelow(end) {
		epochs = append(epochs, manifest.Epoch(e))
	}
	return epochs
}
