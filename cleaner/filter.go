package cleaner

import (
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// FilterOptions describe one pass of a Filter.
type FilterOptions struct {
	Config *config.Topic
	// From is the first dirty offset, and End the first one that is not cleaned. Keys is an upper bound of the keys between them.
	From, End, Keys int64
	// MapBytes and LoadFactor are as in Settings.
	MapBytes   int64
	LoadFactor float64
	// Limits alone decide which tombstones and markers go, so they must include the time for slow readers.
	Limits coord.Limits
	// LastBatchEnd is the offset after the last batch. The header of that batch stays.
	LastBatchEnd int64
}

// Filter is a pass over batches that the caller reads and stores. It applies the rules of Run, except that it knows no
// delete horizons and keeps no batch for a producer's state. The caller verifies the batches. It is not safe for concurrent use.
//
// Call Map with the dirty batches in order, then EndMap once, and then Measure and Append with any batches in any order.
type Filter struct {
	sifting
	mapped []slot
}

// Kept describes a tombstone or a marker that stays.
type Kept struct {
	Offset, Bytes int64
	Marker        bool
}

// NewFilter allocates the map.
func NewFilter(o FilterOptions) *Filter {
	c := &criteria{
		config: func() *config.Topic { return o.Config }, decision: coord.Decision{Limits: o.Limits}, untimed: true,
		from: o.From, end: min(o.End, o.From+maxOffsets), upTo: o.LastBatchEnd, lastOffset: o.LastBatchEnd - 1,
		offsets: newOffsetMap(o.From, o.Keys, o.MapBytes, o.LoadFactor, true),
	}
	return &Filter{sifting: sifting{criteria: c, worker: newWorker(), remains: &remains{}}}
}

// SetAborted replaces the aborted transactions. They must include those of the next batches, and be in offset order.
func (f *Filter) SetAborted(list []segment.Aborted) {
	f.txns = abortedTxns{}
	for _, a := range list {
		f.txns[a.ProducerID] = append(f.txns[a.ProducerID], a)
	}
}

// Map enters the keys of a batch. It returns false once the map takes no more, because it is full or has reached the end.
func (f *Filter) Map(b record.Batch) (more bool, err error) {
	f.mapped = f.mapped[:0]
	if _, err := f.appendKeys(&f.mapped, f.worker, b); err != nil {
		return false, err
	}
	if at, full := f.offsets.insertAll(f.mapped); full {
		f.end = at
	}
	return b.NextOffset() < f.end, nil
}

// EndMap returns the offset up to which the pass cleans. It is below FilterOptions.End if the map became full (cleaner.C4).
func (f *Filter) EndMap() (end int64) {
	f.offsets.listNewest(f.end)
	return f.end
}

// Measure estimates the size that Append would leave of a batch, without compressing anything, and tells kept of its
// tombstones and markers that stay. changed is set if a record or a transactional bit has to go.
func (f *Filter) Measure(b record.Batch, kept func(Kept)) (bytes int64, changed bool, err error) {
	if b.BaseOffset() >= f.end {
		return int64(len(b)), false, nil
	}
	f.kept, f.out, f.fingerprints = kept, nil, f.fingerprints[:0]
	defer func() { f.kept = nil }()
	if b.IsControl() {
		err := f.marker(b)
		return int64(len(f.out)), b.Count() > 0 && len(f.out) != len(b), err
	}
	records, _, err := f.choose(b)
	if records == 0 {
		return 0, b.Count() > 0, err
	}
	bytes = record.HeaderSize + int64(len(b)-record.HeaderSize)*int64(records)/int64(b.Count())
	return bytes, records < b.Count() || b.IsTransactional(), err
}

// Append appends what is left of a batch to dst, which is at most one batch.
func (f *Filter) Append(dst []byte, b record.Batch) ([]byte, error) {
	f.out, f.aborted, f.fingerprints = dst, f.aborted[:0], f.fingerprints[:0]
	err := f.batch(b)
	return f.out, err
}
