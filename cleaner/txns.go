package cleaner

import (
	"cmp"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// abortedTxns holds the aborted transactions of a log, by producer and in the order of their markers. Any other
// transaction below the last stable offset is committed. The indexes of all segments are read, because a marker may
// come long after its data.
type abortedTxns map[int64][]segment.Aborted

func loadAborted(segs []*segment.Segment) (abortedTxns, error) {
	out := abortedTxns{}
	for _, s := range segs {
		list, err := s.Aborted()
		if err != nil {
			return nil, err
		}
		for _, a := range list {
			out[a.ProducerID] = append(out[a.ProducerID], a)
		}
	}
	return out, nil
}

// contains reports whether a data batch belongs to an aborted transaction.
func (t abortedTxns) contains(b record.Batch) bool {
	if !b.IsTransactional() || b.IsControl() {
		return false
	}
	a, ok := t.next(b.ProducerID(), b.BaseOffset())
	return ok && a.FirstOffset <= b.BaseOffset()
}

// endedBy returns the index entry of the ABORT marker at an offset.
func (t abortedTxns) endedBy(producerID, marker int64) (segment.Aborted, bool) {
	a, ok := t.next(producerID, marker)
	return a, ok && a.LastOffset == marker
}

// next returns the first of a producer's aborted transactions that ends at or after an offset. They do not overlap.
func (t abortedTxns) next(producerID, offset int64) (segment.Aborted, bool) {
	list := t[producerID]
	i, _ := slices.BinarySearchFunc(list, offset, func(a segment.Aborted, o int64) int { return cmp.Compare(a.LastOffset, o) })
	if i == len(list) {
		return segment.Aborted{}, false
	}
	return list[i], true
}

// lastBatches are the newest batches of the producers that the partition knows. The next leader learns their sequences from the log.
type lastBatches map[int64]producer.Info

func newLastBatches(list []producer.Info) lastBatches {
	out := lastBatches{}
	for _, p := range list {
		out[p.ProducerID] = p
	}
	return out
}

// needs reports whether a batch carries a producer's state. For a producer without data that is the marker with its epoch.
func (l lastBatches) needs(b record.Batch) bool {
	p, ok := l[b.ProducerID()]
	if !ok || !b.HasProducerID() {
		return false
	}
	if b.IsControl() {
		return p.LastOffset == model.NoOffset && p.Epoch == b.ProducerEpoch()
	}
	return p.LastOffset == b.LastOffset()
}
