package keys

import (
	"cmp"
	"context"

	"github.com/kbroker/kbroker/protocol/record"
)

// Reader says what Topic.Read does. Its functions are called one at a time, in the order of each partition's offsets.
type Reader struct {
	// From is the first offset to read in each partition, unless the log starts later.
	From int64
	// Uncommitted includes the records of open and aborted transactions.
	Uncommitted bool
	// Visit must not keep the record. After a failed response it may get a record again.
	Visit func(partition int32, r *record.Record) error
	// Skip, if set, gets the offsets of markers and aborted batches, from the first up to but without the second.
	Skip func(partition int32, from, to int64)
}

// Span is the part of a partition that was read: from the log start up to but without End.
type Span struct{ Start, End int64 }

// Read reads the selected partitions at least up to their present ends, and fails unless it gets there in all.
func (t *Topic) Read(ctx context.Context, r Reader) (map[int32]Span, error) {
	scans, gaps, err := t.scanWith(ctx, r)
	spans := map[int32]Span{}
	for p, s := range scans {
		spans[p] = Span{s.start, s.next}
	}
	return spans, cmp.Or(err, gaps.failedTo("read", t.Name))
}
