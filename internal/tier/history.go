package tier

import (
	"fmt"

	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/protocol/record"
)

// sameHistory reports whether the log and the tier have the same leader epoch just below an offset, as far as can be told.
// A replica that has copied a compacted log takes a gap at the start of an epoch for a part of the epoch before. That does not explain
// a lower epoch in the next batch too.
func sameHistory(log *partition.Partition, m *manifest.Manifest, end int64) bool {
	switch own, tiered := log.EpochAt(end-1), m.EpochAt(end-1); {
	case own == tiered || own < 0 || tiered < 0 || end <= log.LogStartOffset():
		return true
	case own > tiered: // such a replica may have uploaded it
		return end <= m.WholeFrom && end <= log.GapsBelow()
	}
	if end > log.GapsBelow() {
		return false
	}
	next, found, err := batchFrom(log, end-1)
	return err != nil || !found || next.BaseOffset >= end && log.EpochAt(next.BaseOffset) >= m.EpochAt(end-1)
}

// compareEpochs is sameHistory for a tier that another cluster may have written. There a lower epoch counts also if the log ends in a gap.
func compareEpochs(log *partition.Partition, m *manifest.Manifest, end int64) error {
	end = min(end, log.LogEndOffset())
	_, _, err := batchFrom(log, end-1)
	last := log.EpochAt(log.LogEndOffset() - 1)
	if !sameHistory(log, m, end) || end > log.LogStartOffset() && last >= 0 && last < m.EpochAt(end-1) {
		return conflictAt(end - 1)
	}
	return err
}

// batchFrom returns the first intact batch that ends at or after an offset.
func batchFrom(log *partition.Partition, offset int64) (h record.Header, found bool, err error) {
	for _, s := range segmentsFrom(log, offset) {
		if batch, found, err := s.Find(offset); found || err != nil {
			return batch.Header, found, err
		}
	}
	return h, false, nil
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

func epochsBelow(log *partition.Partition, end int64) (epochs []manifest.Epoch) {
	for _, e := range log.EpochsBelow(end) {
		epochs = append(epochs, manifest.Epoch(e))
	}
	return epochs
}

func tieredEpochs(m *manifest.Manifest) (epochs []epoch.Entry) {
	for _, e := range m.Epochs {
		epochs = append(epochs, epoch.Entry(e))
	}
	return epochs
}
