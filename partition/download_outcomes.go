package partition

import (
	"slices"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// outcomes makes sure that downloaded transactions end as they do in the tier. The tier lists its aborted transactions, whereas a log
// derives them from its markers, which may be missing: in an object that was given up, or beyond the end of a read-only restore.
//
// Say that the tier lists producer 7's batch 10 as aborted, and has lost the ABORT at 20. On the disk, that producer's COMMIT at 30 would commit
// batch 10 too. A first reading finds such transactions. A second one settles them as compaction would: aborted batches go, and the others
// lose their transactional bit.
type outcomes struct {
	open map[int64]openTxn
	// unmarked holds, by producer, the offsets of the transactions that no marker ends correctly.
	unmarked map[int64][]offsetRange
}

// openTxn describes the batches of a producer since its last marker.
type openTxn struct {
	first              int64
	aborted, committed bool
}

// begin starts a reading.
func (o *outcomes) begin() {
	o.open = map[int64]openTxn{}
	if o.unmarked == nil {
		o.unmarked = map[int64][]offsetRange{}
	}
}

// admit reports whether a batch belongs in the log. It may clear its transactional bit.
func (o *outcomes) admit(b record.Batch, aborted bool) bool {
	id, at := b.ProducerID(), b.BaseOffset()
	switch {
	case b.IsControl():
		if m, ok, _ := markerBatch(b); ok { // applyBatch reports a bad marker.
			o.close(id, at, m.Commit, !m.Commit)
		}
	case !b.IsTransactional():
	case slices.ContainsFunc(o.unmarked[id], func(r offsetRange) bool { return r.from <= at && at < r.to }):
		b.ClearTransactional()
		return !aborted
	default:
		t, known := o.open[id]
		if !known {
			t.first = at
		}
		t.aborted, t.committed = t.aborted || aborted, t.committed || !aborted
		o.open[id] = t
	}
	return true
}

// close ends a producer's transaction at an offset. commits and aborts say what the log makes of it.
func (o *outcomes) close(id, at int64, commits, aborts bool) {
	if t := o.open[id]; (t.committed && !commits) || (t.aborted && !aborts) {
		o.unmarked[id] = append(o.unmarked[id], offsetRange{t.first, at})
	}
	delete(o.open, id)
}

// end completes a reading at the offset where the disk begins, with the producers there and the aborted transactions that span it.
func (o *outcomes) end(at int64, onDisk *producer.State, aborted []segment.Aborted) {
	for id, t := range o.open {
		state, known := onDisk.Get(id)
		continued := known && 0 <= state.TxnFirstOffset && state.TxnFirstOffset <= t.first
		i := slices.IndexFunc(aborted, func(a segment.Aborted) bool { return a.ProducerID == id })
		o.close(id, at, continued && i < 0, continued && i >= 0 && aborted[i].FirstOffset <= t.first)
	}
}
