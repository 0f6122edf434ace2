package cleaner

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/protocol/record"
)

// Source is the replica that a Comparison reads, and the place for the values that it lacks.
type Source interface {
	// Read returns whole batches from an offset on, as the source has them now. It returns none only if none is left below the end of the
	// comparison. The caller may keep them.
	Read(ctx context.Context, from int64) ([]record.Batch, error)
	// KeepUp is called often and may append to the follower's log.
	KeepUp(ctx context.Context) error
	// LogStart returns the source's log start, as last heard.
	LogStart() int64
	// SaveValues makes the records of some batches durable outside the log.
	SaveValues(ctx context.Context, batches []record.Batch) error
}

// ErrOtherLog means that the source of a Comparison has records that it lacked when the follower copied from it (M8).
var ErrOtherLog = errors.New("the log of the source has been replaced")

// Comparison removes the data from a follower's log that its source no longer has (cleaner.C7). It works in steps:
//
//	compare: list the changes ---> search: which values are superseded ---> save the other values (cleaner.C9) ---> prune: rewrite segments
//
// Only the first step needs the source, and only the last changes the log. The fields say how far it has come. They may be stored after
// any error and during any call of the Source, and a comparison goes on from any stored state.
type Comparison struct {
	coord.Verification
	// Changes are the batches that are yet to be rewritten, and Removals the offsets of the records that they lose. Both ascend.
	Changes  []Change
	Removals []int64
	// Unsaved are those of the removed records that may be the newest value of their key, in offset order.
	Unsaved []Value
	// Searched is the offset up to which later records of those keys have been looked for. It is 0 until the search begins.
	Searched int64
	// The totals of all readings. BytesCompared counts the follower's log.
	BytesCompared, RecordsRemoved, ValuesSaved int64
}

// Change is what happens to the data batch at a base offset, beside the loss of records.
type Change struct {
	Base                     int64
	Drop, ClearTransactional bool
}

func compareChange(c Change, base int64) int { return cmp.Compare(c.Base, base) }

// maxChanges bounds the batches and the records that wait for their removal, at less than 100 bytes each. More take more rounds.
const maxChanges = 1 << 20

// errEnough ends a scan early.
var errEnough = errors.New("no further batch is needed")

// rereading is one call of Comparison.Read. It goes once over the follower's log and its source's.
type rereading struct {
	state  *Comparison
	log    FollowerLog
	editor editor
	// aborted are the transactions that the follower's log lists as aborted.
	aborted abortedTxns
	// records and sourceRecords read the batches of the two logs.
	records, sourceRecords *record.Rewriter

	source Source
	// ahead was read from the source and is not compared yet. unread is the offset from which the source has not been read.
	ahead  []record.Batch
	unread int64
	// shared are the offsets of the records in the source's copy of a batch.
	shared []int64
}

// Read completes the present reading, if there is one. Only source.KeepUp may append meanwhile, and no pass may run.
func (c *Comparison) Read(ctx context.Context, l FollowerLog, source Source) error {
	r := &rereading{state: c, log: l, editor: newEditor(l, source.KeepUp), source: source, unread: c.Next}
	defer r.editor.close()
	r.records = r.editor.pass.pipeline.own.records
	r.sourceRecords = record.NewRewriter(maxBatchBytes)
	for c.Next < c.Below || len(c.Changes) > 0 {
		for _, step := range []func(context.Context) error{r.compare, r.search, r.save, r.prune} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		c.Searched = 0
	}
	return nil
}

// keepUp lets the follower fetch, so that a long reading does not leave it behind.
func (r *rereading) keepUp(ctx context.Context) error { return r.editor.pass.settings.Throttle(ctx, 0) }

// scan passes the follower's batches from an offset on to visit, until that returns errEnough or another error.
func (r *rereading) scan(ctx context.Context, from int64, visit func(record.Batch) error) error {
	segs, unchecked := r.log.Segments(), 0
	for _, s := range segs[firstReaching(segs, from):] {
		first, ok, err := s.Find(from)
		if ok {
			_, err = s.Scan(first.Pos, nil, func(b record.Batch, _ int64) error {
				unchecked += len(b)
				if unchecked >= pieceBytes {
					unchecked = 0
					if err := r.keepUp(ctx); err != nil {
						return err
					}
				}
				return visit(b)
			})
		}
		if errors.Is(err, errEnough) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// compare lists changes until the reading ends or the list is full.
func (r *rereading) compare(ctx context.Context) (err error) {
	full := func() bool { return max(len(r.state.Changes), len(r.state.Removals)) >= maxChanges }
	if r.state.Searched > 0 || r.state.Next >= r.state.Below {
		return nil
	}
	r.aborted, err = loadAborted(r.log.Segments())
	if err != nil {
		return err
	}
	err = r.scan(ctx, r.state.Next, func(b record.Batch) error {
		if b.BaseOffset() >= r.state.Below || full() {
			return errEnough
		}
		sourceBatch, err := r.readSource(ctx, b.BaseOffset())
		if err == nil && !bytes.Equal(sourceBatch, b) {
			err = r.judge(b, sourceBatch)
		}
		if err == nil {
			r.state.Next, r.state.BytesCompared = b.NextOffset(), r.state.BytesCompared+int64(len(b))
		}
		return err
	})
	if err != nil || full() {
		return err
	}
	if _, err := r.readSource(ctx, r.state.Below); err != nil { // it may have records behind the follower's last one
		return err
	}
	r.state.Next = max(r.state.Next, r.state.Below)
	return nil
}

// readSource returns the source's batch with that base offset, which compaction preserves, or nil. Offsets must ascend. The source's
// batches in between are those that the follower lacks.
func (r *rereading) readSource(ctx context.Context, base int64) (record.Batch, error) {
	for {
		if len(r.ahead) == 0 {
			if err := r.readAhead(ctx, base); err != nil {
				return nil, err
			}
		}
		if len(r.ahead) == 0 || r.ahead[0].BaseOffset() > base {
			return nil, nil
		}
		b := r.ahead[0]
		r.ahead = r.ahead[1:]
		if b.BaseOffset() == base {
			return b, nil
		}
		if b.Count() > 0 && r.state.Copied(b.BaseOffset()) {
			return nil, fmt.Errorf("%w: it has offset %d again", ErrOtherLog, b.BaseOffset())
		}
	}
}

// readAhead reads on, towards the batch at a base offset. Before the first gap it skips what the follower has compacted itself.
func (r *rereading) readAhead(ctx context.Context, base int64) (err error) {
	from := max(r.unread, min(base, r.state.First))
	if from >= r.state.Below {
		return nil
	}
	if err := r.keepUp(ctx); err != nil {
		return err
	}
	r.ahead, err = r.source.Read(ctx, from)
	if err != nil {
		return err
	}
	r.unread = r.state.Below
	if n := len(r.ahead); n > 0 {
		r.unread = r.ahead[n-1].NextOffset()
	}
	return nil
}

// judge lists what happens to a batch that differs from the source's copy, which may be nil. An empty batch stays where the source has
// one, for the producer's sequence.
func (r *rereading) judge(b, sourceBatch record.Batch) error {
	sourceCopy, err := r.listRecords(sourceBatch)
	if err != nil {
		return err
	}
	verdict, dropTombstones := r.state.Judge(b.BaseOffset(), b.IsTransactional(), sourceCopy)
	removed, values, shared, err := r.selectRecords(b, dropTombstones)
	switch {
	case err != nil:
		return err
	case shared < len(r.shared) && r.state.Copied(b.BaseOffset()):
		return fmt.Errorf("%w: it has more records in the batch at offset %d", ErrOtherLog, b.BaseOffset())
	case b.IsControl():
		return nil
	}
	emptied := len(removed) == int(b.Count())
	settles := verdict == coord.Committed || (verdict == coord.Undecided && emptied)
	if verdict == coord.Undecided && !emptied {
		r.state.Postpone(b.BaseOffset())
	}
	if len(removed) > 0 || settles {
		r.state.Changes = append(r.state.Changes, Change{Base: b.BaseOffset(), Drop: emptied && sourceBatch == nil, ClearTransactional: settles})
		r.state.Removals = append(r.state.Removals, removed...)
	}
	if !r.knownAborted(b) {
		r.state.Unsaved = append(r.state.Unsaved, values...)
	}
	return nil
}

// selectRecords returns the offsets of the records that a batch loses, and the values among them that the source has not given up to
// retention. shared counts the records that are in r.shared too.
func (r *rereading) selectRecords(b record.Batch, dropTombstones bool) (removed []int64, values []Value, shared int, err error) {
	if b.Count() == 0 {
		return nil, nil, 0, nil
	}
	start := r.log.LogStartOffset()
	if r.log.Config().CleanupDelete { // otherwise a higher log start may mean that the source has lost its first segments
		start = max(start, r.source.LogStart())
	}
	err = r.records.Scan(b, func(records []record.Outline) {
		for i := range records {
			rec := &records[i]
			if _, ok := slices.BinarySearch(r.shared, rec.Offset); ok {
				shared++
				continue
			}
			if dropTombstones || !rec.Tombstone {
				removed = append(removed, rec.Offset)
			}
			if !rec.Tombstone && rec.Offset >= start {
				values = append(values, Value{Offset: rec.Offset, Key: digestOf(rec.Key)})
			}
		}
	})
	return removed, values, shared, err
}

// listRecords sets r.shared to those of the source's batch, which may be nil.
func (r *rereading) listRecords(b record.Batch) (c coord.Copy, err error) {
	r.shared = r.shared[:0]
	if b == nil {
		return c, nil
	}
	c = coord.Copy{Records: b.Count() > 0, Transactional: b.IsTransactional()}
	if c.Records {
		err = r.sourceRecords.Scan(b, func(records []record.Outline) {
			for i := range records {
				r.shared = append(r.shared, records[i].Offset)
			}
		})
	}
	return c, err
}
