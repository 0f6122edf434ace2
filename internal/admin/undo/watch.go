package undo

import (
	"bytes"
	"context"
	"fmt"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
	"github.com/kbroker/kbroker/protocol/record"
)

// maxWatchedKeys bounds the memory for the keys that others write to one partition during a run.
const maxWatchedKeys = 500_000

// watcher follows what others write to a partition behind the records of a plan (undo.U5).
type watcher struct {
	request   *Request
	partition int32
	// next is the first offset that has not been seen.
	next int64
	// written has the last record of each key, and before that the last one with other content, if any. The last record alone would not
	// do, because a batch of ours that was sent twice hides what came before it.
	written map[digest][2]otherWrite
	content []byte
}

// otherWrite is a record that no acknowledgement has shown to be ours. The zero value is none.
type otherWrite struct {
	offset  int64
	content digest
}

func (p *Plan) watch(partition int32) *watcher {
	return &watcher{request: p.request, partition: partition, next: p.ends[partition], written: map[digest][2]otherWrite{}}
}

func (w *watcher) name() string { return admin.PartitionName(w.request.Topic.Name, w.partition) }

// read visits the records up to the end of the partition, whether they are committed or not.
func (w *watcher) read(ctx context.Context, visit func(*record.Record) error) (end int64, err error) {
	topic := *w.request.Topic
	topic.Partitions = []int32{w.partition}
	spans, err := topic.Read(ctx, keys.Reader{From: w.next, Uncommitted: true, Visit: func(_ int32, r *record.Record) error { return visit(r) }})
	return spans[w.partition].End, err
}

// catchUp notes all new records.
func (w *watcher) catchUp(ctx context.Context) (err error) {
	w.next, err = w.read(ctx, func(r *record.Record) error {
		if w.request.phaseOf(r.Timestamp) == within {
			return fmt.Errorf("%s has a write of the period at offset %d that was not committed when the topic was read; stop its producer, "+
				"wait until 'kbroker transaction list' shows no open transaction there, and run the command again", w.name(), r.Offset)
		}
		return w.note(r)
	})
	return err
}

func (w *watcher) note(r *record.Record) error {
	if len(w.written) >= maxWatchedKeys {
		return fmt.Errorf("producers have written more than %d keys to %s meanwhile; pause them, and run the command again",
			maxWatchedKeys, w.name())
	}
	if r.Key != nil {
		w.content = keys.AppendContent(w.content[:0], r.Value, r.Headers())
		key, write := digestOf(r.Key), otherWrite{r.Offset, digestOf(w.content)}
		writes := w.written[key]
		if writes[0].content != write.content {
			writes[1] = writes[0]
		}
		w.written[key] = [2]otherWrite{write, writes[1]}
	}
	return nil
}

// conflict returns the offset at which a key has got other content than ours. The same content is no conflict: it is our own batch
// whose acknowledgement was lost, or another undo.
func (w *watcher) conflict(key, content []byte) (offset int64, found bool) {
	if len(w.written) == 0 {
		return 0, false
	}
	for _, other := range w.written[digestOf(key)] {
		if other != (otherWrite{}) && other.content != digestOf(content) {
			return other.offset, true
		}
	}
	return 0, false
}

func (w *watcher) refuseIfWritten(key, content []byte) error {
	if offset, found := w.conflict(key, content); found {
		return fmt.Errorf("a producer has written one of the keys meanwhile, or in an open transaction, at offset %d of %s; "+
			"stop it or let it finish, and run the command again, which leaves the keys that were written again", offset, w.name())
	}
	return nil
}

// passOwn moves on to the end of our own batch. It returns the tombstones of the erasures that came before that batch.
func (w *watcher) passOwn(ctx context.Context, offset int64, count int) (erasures map[string]keys.Write, err error) {
	if offset < w.next {
		return nil, fmt.Errorf("%s has lost records in an election meanwhile; run the command again", w.name())
	}
	if offset > w.next {
		erasures = map[string]keys.Write{}
		_, err = w.read(ctx, func(r *record.Record) error {
			if r.Offset >= offset {
				return nil
			}
			if err := w.note(r); err != nil {
				return err
			}
			if keys.IsErasure(r) {
				erasures[string(r.Key)] = keys.WriteOf(bytes.Clone(r.Key), bytes.Clone(w.content))
			}
			return nil
		})
	}
	w.next = offset + int64(count)
	return erasures, err
}
