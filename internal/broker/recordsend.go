package broker

import (
	"slices"
	"sort"

	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// maxTrailingBatches bounds the batches and gaps that recordsEnd passes.
const maxTrailingBatches = 64

// recordsEnd goes back from end over transaction markers, aborted records and gaps. Where it cannot go on, it returns an offset that is
// too high, so a lag is never too low.
func recordsEnd(log *partition.Partition, end int64) int64 {
	for range maxTrailingBatches {
		if end <= log.LocalStart() {
			break
		}
		last, err := firstBatch(log, partition.ReadRequest{Offset: end - 1, UpTo: partition.LastStable, WithAborted: true})
		switch {
		case err != nil:
			return end
		case last.liesBelow(end) && last.hasRecords:
			return end
		case last.liesBelow(end):
			end = last.baseOffset
		case isGap(log, end-1, end):
			start := log.LocalStart()
			end = start + int64(sort.Search(int(end-1-start), func(i int) bool { return isGap(log, start+int64(i), end) }))
		default: // The offset belongs to an open transaction, or lies behind one.
			return end
		}
	}
	return end
}

// isGap reports whether it is certain that no batch has any of the offsets from the first up to, but without, the second.
func isGap(log *partition.Partition, from, to int64) bool {
	next, err := firstBatch(log, partition.ReadRequest{Offset: from, UpTo: partition.HighWatermark})
	return err == nil && !next.liesBelow(to)
}

// foundBatch is the batch at an offset, or the one behind the gap at that offset.
type foundBatch struct {
	exists     bool
	baseOffset int64
	// hasRecords is set if a read_committed consumer gets anything from it.
	hasRecords bool
}

func (b foundBatch) liesBelow(offset int64) bool { return b.exists && b.baseOffset < offset }

func firstBatch(log *partition.Partition, request partition.ReadRequest) (batch foundBatch, err error) {
	request.MaxBytes, request.MinOneBatch = 1, true
	read, err := log.Read(request)
	defer read.Release()
	if err != nil || read.Len() == 0 {
		return batch, err
	}
	err = read.Records.Headers(func(f segment.Found) bool {
		h := f.Header
		isAborted := h.IsTransactional() && slices.ContainsFunc(read.Aborted,
			func(t partition.AbortedTxn) bool {
				return t.ProducerID == h.ProducerID && t.FirstOffset <= h.BaseOffset
			})
		batch = foundBatch{exists: true, baseOffset: h.BaseOffset, hasRecords: !h.IsControl() && h.Count > 0 && !isAborted}
		return false
	})
	return batch, err
}
