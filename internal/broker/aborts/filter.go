package aborts

import (
	"cmp"
	"slices"

	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// Filter follows the aborted transactions through the batches of one read.
type Filter struct {
	ahead []partition.AbortedTxn
	open  map[int64]bool
}

// NewFilter takes the aborted transactions of a read, and sorts them.
func NewFilter(txns []partition.AbortedTxn) Filter {
	slices.SortFunc(txns, func(a, b partition.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return Filter{txns, map[int64]bool{}}
}

// Covers reports whether a batch is aborted. It must see every batch, in order.
func (f *Filter) Covers(h *record.Header) bool {
	for ; len(f.ahead) > 0 && f.ahead[0].FirstOffset <= h.LastOffset(); f.ahead = f.ahead[1:] {
		f.open[f.ahead[0].ProducerID] = true
	}
	if h.IsControl() {
		delete(f.open, h.ProducerID)
	}
	return h.IsTransactional() && f.open[h.ProducerID]
}
