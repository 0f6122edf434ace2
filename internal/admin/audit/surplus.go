package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/protocol/record"
)

// Surplus visits, in the order of their offsets, the newest values on one replica that the source replica does not serve. They are
// what a copy from the source would remove, and the logs often cannot prove that they are wrong.
func (a *Auditor) Surplus(ctx context.Context, p Partition, broker, source int32, visit func(*kgo.Record) error) (err error) {
	w := &work{Auditor: a, p: &p, hasher: newHasher()}
	own, theirs, wanted := w.newSurvey(), w.newSurvey(), &table{limit: a.tableLimit}
	defer func() { err = errors.Join(err, own.close(), theirs.close(), wanted.close()) }()

	ownReading, theirReading := w.reading(broker, p.Start), w.reading(source, p.Start)
	ownReading.consume, theirReading.consume = own.consume, theirs.consume
	ownReading.advance(ctx)
	stable := ownReading.end
	ownReading.readUnstable(ctx)
	theirReading.advance(ctx)
	theirReading.reach(ctx, goal{end: stable, highWatermark: math.MaxInt64})
	if err := cmp.Or(ownReading.err, theirReading.err); err != nil {
		return err
	}

	read := []span{ownReading.span, theirReading.span}
	var putErr error
	err = merge([]*table{&own.keys, &theirs.keys}, func(_ id, states []newest) {
		if putErr == nil && states[0].alive() && !agree(states, read) {
			putErr = wanted.put(row{id{lo: uint64(states[0].offset())}, states[0]})
		}
	})
	if err = cmp.Or(err, putErr); err != nil {
		return err
	}
	return w.readOffsets(ctx, broker, wanted, visit)
}

// readUnstable goes on beyond the last stable offset, where a replica that waits for a missing marker has most of its log. The
// broker lists no aborted transactions there, so a first pass finds them. A transaction without an end counts as aborted.
func (r *reading) readUnstable(ctx context.Context) {
	if r.err != nil || r.end >= r.bounds.HighWatermark {
		return
	}
	all := *r.replica
	all.Uncommitted = true
	open, aborted := map[int64]int64{}, map[int64][]span{}
	end, _, err := all.Read(ctx, r.end, func(e Entry) error {
		first, isOpen := open[e.ProducerID()]
		switch {
		case e.Marker != NoMarker:
			if isOpen && e.Marker == Abort {
				aborted[e.ProducerID()] = append(aborted[e.ProducerID()], span{first, e.BaseOffset()})
			}
			delete(open, e.ProducerID())
		case !isOpen && e.IsTransactional() && !e.IsControl():
			open[e.ProducerID()] = e.BaseOffset()
		}
		return nil
	})
	if r.err = err; err != nil {
		return
	}
	for producer, first := range open {
		aborted[producer] = append(aborted[producer], span{first, end})
	}
	_, _, r.err = all.Read(ctx, r.end, func(e Entry) error {
		if e.BaseOffset() >= end {
			return nil
		}
		spans := aborted[e.ProducerID()]
		i, _ := slices.BinarySearchFunc(spans, e.BaseOffset(), func(s span, offset int64) int { return cmp.Compare(s.end-1, offset) })
		e.Aborted = e.IsTransactional() && i < len(spans) && spans[i].covers(e.BaseOffset())
		return r.consume(e)
	})
	r.end = end
}

// readOffsets visits the records at the offsets in a table. In a log that is not compacted, an offset stands for the batch that it
// ends. A record that the cleaner has removed meanwhile was superseded, and is left out.
func (w *work) readOffsets(ctx context.Context, broker int32, offsets *table, visit func(*kgo.Record) error) error {
	var mergeErr error
	next, stop := iter.Pull(func(yield func(int64) bool) {
		more := true
		mergeErr = merge([]*table{offsets}, func(at id, _ []newest) { more = more && yield(int64(at.lo)) })
	})
	defer stop()
	wanted, more := next()
	if !more {
		return mergeErr
	}
	isWanted := func(offset int64) bool {
		for more && wanted < offset {
			wanted, more = next()
		}
		return more && wanted == offset
	}
	decoder := record.NewDecoder(maxBatchBytes)
	defer decoder.Release()
	r := w.reading(broker, wanted)
	r.replica.Uncommitted = true
	r.consume = func(e Entry) error {
		if e.IsControl() || !w.p.Compacted && !isWanted(e.LastOffset()) {
			return nil
		}
		for rec, err := range e.Records(decoder) {
			if err == nil && (!w.p.Compacted || isWanted(rec.Offset)) {
				err = visit(w.clientRecord(&rec))
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	r.advance(ctx)
	return cmp.Or(r.err, mergeErr)
}

func (w *work) clientRecord(r *record.Record) *kgo.Record {
	out := &kgo.Record{
		Topic: w.p.Topic, Partition: w.p.ID, Offset: r.Offset, Timestamp: time.UnixMilli(r.Timestamp),
		Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value),
	}
	for h := range r.Headers() {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: string(h.Key), Value: bytes.Clone(h.Value)})
	}
	return out
}
