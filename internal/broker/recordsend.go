package broker

import (
	"slices"

	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// maxTrailingBatches bounds the headers that recordsEnd reads.
const maxTrailingBatches = 64

// recordsEnd goes back from end over transaction markers and aborted records. Where it cannot go on, it returns an offset that is too
// high, so a lag is never too low.
func recordsEnd(log *partition.Partition, end int64) int64 {
	for range maxTrailingBatches {
		last, ok := batchWithoutRecords(log, end-1)
		if !ok {
			break
		}
		end = min(last.BaseOffset, end-1) // In a gap, a read finds the batch behind it.
	}
	return end
}

// batchWithoutRecords returns the batch at an offset if a read_committed consumer gets nothing from it.
func batchWithoutRecords(log *partition.Partition, offset int64) (batch record.Header, ok bool) {
	if offset < log.LocalStart() {
		return batch, false
	}
	read, err := log.Read(partition.ReadRequest{Offset: offset, MaxBytes: 1, MinOneBatch: true, UpTo: partition.LastStable, WithAborted: true})
	defer read.Release()
	if err != nil || read.Len() == 0 {
		return batch, false
	}
	err = read.Records.Headers(func(f segment.Found) bool {
		batch = f.Header
		isAborted := batch.IsTransactional() && slices.ContainsFunc(read.Aborted,
			func(t partition.AbortedTxn) bool {
				return t.ProducerID == batch.ProducerID && t.FirstOffset <= batch.BaseOffset
			})
		ok = batch.IsControl() || batch.Count == 0 || isAborted
		return false
	})
	return batch, ok && err == nil
}
