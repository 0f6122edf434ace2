package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/keys"
)

// batchBytes is a quarter of the largest batch that a topic takes by default.
const batchBytes = 256 << 10

// Execute writes a plan that has passed Check, and counts the writes in Written. They are not one transaction, because that would
// need a permission on a transactional id.
func (p *Plan) Execute(ctx context.Context) error {
	writer, err := p.request.Topic.NewWriter(batchBytes)
	if err != nil {
		return err
	}
	defer writer.Close()
	e := &execution{plan: p, writer: writer}
	err = p.eachWrite(ctx, func(partition int32, key, content []byte) error {
		isNext := e.watcher == nil || e.watcher.partition != partition
		if isNext || e.pendingBytes >= batchBytes {
			if err := e.flush(ctx); err != nil {
				return err
			}
		}
		if isNext {
			e.watcher = p.watch(partition)
		}
		content = bytes.Clone(content)
		e.pending, e.contents = append(e.pending, keys.WriteOf(bytes.Clone(key), content)), append(e.contents, content)
		e.pendingBytes += len(key) + len(content)
		return nil
	})
	if err != nil {
		return err
	}
	return e.flush(ctx)
}

// execution writes one partition after another.
type execution struct {
	plan    *Plan
	writer  *keys.Writer
	watcher *watcher
	// pending are the next writes, and contents has each of them in its encoded form.
	pending      []keys.Write
	contents     [][]byte
	pendingBytes int
}

func (e *execution) flush(ctx context.Context) error {
	for len(e.pending) > 0 {
		if err := e.watcher.catchUp(ctx); err != nil {
			return err
		}
		for i := range e.pending {
			if err := e.watcher.refuseIfWritten(e.pending[i].Key, e.contents[i]); err != nil {
				return err
			}
		}
		// An interrupt waits for the batch and its check, which the topic's patience bounds. No later run could make up for that check.
		count, err := e.writeBatch(context.WithoutCancel(ctx))
		e.plan.Written += count
		if err != nil {
			return err
		}
		e.pending, e.contents = e.pending[count:], e.contents[count:]
	}
	e.pendingBytes = 0
	return nil
}

// writeBatch appends the first pending writes, and fails if they have replaced a record that came just before them.
func (e *execution) writeBatch(ctx context.Context) (count int, err error) {
	w := e.watcher
	count, offset, err := e.writer.AppendBatch(ctx, w.partition, e.pending)
	if errors.Is(err, keys.ErrMayBeWritten) {
		// A read could not settle this, because the batch may become visible much later.
		return 0, fmt.Errorf("%w, and may have overwritten what producers wrote to %s from offset %d on; look at those records, "+
			"and repeat any erasure among them, before you run the command again", err, w.name(), w.next)
	}
	if err != nil {
		return 0, err
	}
	erasures, err := w.passOwn(ctx, offset, count)
	if err != nil {
		return count, fmt.Errorf("records of %s just below offset %d may have been overwritten: %w", w.name(), offset, err)
	}
	var overwritten []string
	var again []keys.Write
	for i, write := range e.pending[:count] {
		if at, found := w.conflict(write.Key, e.contents[i]); found {
			overwritten = append(overwritten, fmt.Sprint(at))
		}
		if tombstone, erased := erasures[string(write.Key)]; erased {
			again = append(again, tombstone)
		}
	}
	if len(overwritten) == 0 {
		return count, nil
	}
	return count, errors.Join(fmt.Errorf("a producer has written some of the keys at the same moment, and the undo has overwritten its records "+
		"in %s at the offsets %s; stop it, and write those records again unless they are erasures, which were repeated",
		w.name(), admin.Abridge(overwritten)), e.repeatErasures(ctx, again))
}

// repeatErasures upholds undo.U4.
func (e *execution) repeatErasures(ctx context.Context, tombstones []keys.Write) error {
	for len(tombstones) > 0 {
		count, _, err := e.writer.AppendBatch(ctx, e.watcher.partition, tombstones)
		if err != nil {
			return fmt.Errorf("an erasure could not be repeated, so erase its keys again: %w", err)
		}
		tombstones = tombstones[count:]
	}
	return nil
}
