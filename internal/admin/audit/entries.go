package audit

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol/record"
)

// Marker is the end of a transaction that a control batch stands for.
type Marker int8

// The kinds of batches by what they end.
const (
	NoMarker Marker = iota
	Commit
	Abort
)

// Entry is a batch with its meaning for a read_committed consumer.
type Entry struct {
	record.Batch
	// Aborted data is skipped.
	Aborted bool
	Marker  Marker
	// First is set for an ABORT marker. It is the first offset of the transaction on this replica, or -1 if all its data
	// was gone before the replica copied the marker.
	First int64
}

// Entries iterates over the batches and marks the aborted ones. As in all Kafka clients, a producer's data is aborted from
// the offset in the list of aborted transactions up to its next ABORT marker. An unreadable marker ends the iteration with
// an error.
func (c *Chunk) Entries(yield func(Entry, error) bool) {
	waiting := slices.Clone(c.Aborted)
	lists.SortStableFunc(waiting, func(a, b Aborted) int { return cmp.Compare(a.First, b.First) })
	void := map[int64]int64{} // producer -> first offset of its aborted transaction
	for _, b := range c.Batches {
		for len(waiting) > 0 && waiting[0].First <= b.LastOffset() {
			void[waiting[0].ProducerID] = waiting[0].First
			waiting = waiting[1:]
		}
		e, err := entry(b, void)
		if !yield(e, err) || err != nil {
			return
		}
	}
}

func entry(b record.Batch, void map[int64]int64) (Entry, error) {
	e := Entry{Batch: b, First: -1}
	first, aborted := void[b.ProducerID()]
	if !b.IsControl() {
		e.Aborted = aborted && b.IsTransactional()
		return e, nil
	}
	commit, _, ends, err := record.ParseEndTxnMarker(b)
	switch {
	case err != nil || !ends:
		return e, err
	case commit:
		e.Marker = Commit
	default:
		e.Marker = Abort
		if aborted {
			e.First = first
			delete(void, b.ProducerID())
		}
	}
	return e, nil
}

// Read visits a replica's batches from an offset up to the end that the log had when the reading began, so that fast writers
// cannot keep a throttled reader for ever. It returns the offset up to which it has read and the bounds that the replica gave
// last. The first batch may begin before the offset. A batch holds until visit returns.
func (r *Replica) Read(ctx context.Context, from int64, visit func(Entry) error) (next int64, b Bounds, err error) {
	for end := int64(math.MaxInt64); ; {
		c, err := r.Fetch(ctx, from)
		if err != nil {
			return from, b, err
		}
		b = c.Bounds
		for e, err := range c.Entries {
			if err == nil {
				err = visit(e)
			}
			if err != nil {
				return from, b, err
			}
		}
		end = min(end, r.end(b))
		if from = c.Next; from >= end {
			return from, b, nil
		}
	}
}
