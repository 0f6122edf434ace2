package keys

import (
	"context"
	"slices"

	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// tombstoneBatchBytes is the batch size of Kafka's Java producer.
	tombstoneBatchBytes = 16 << 10
	// erasedHeader tells the tombstone of an erasure from that of an application, which an undo may take back.
	erasedHeader = "kbroker.erased"
)

// IsErasure reports whether a record is a tombstone that an erasure has written.
func IsErasure(r *record.Record) bool {
	if r.Value != nil {
		return false
	}
	for h := range r.Headers() {
		if string(h.Key) == erasedHeader {
			return true
		}
	}
	return false
}

// TombstoneFor returns a write that deletes the key of a record.
func TombstoneFor(r *record.Record) Write { return Write{Key: r.Key, Headers: keyHeaders(r)} }

// writeTombstones raises ends past the tombstones of each partition.
func (t *Topic) writeTombstones(ctx context.Context, keys map[int32][]*Match, ends map[int32]int64) error {
	if len(keys) == 0 {
		return nil
	}
	w, err := t.NewWriter(tombstoneBatchBytes)
	if err != nil {
		return err
	}
	defer w.Close()
	mark, writers := []record.KeyValue{{Key: []byte(erasedHeader), Value: []byte("true")}}, map[int32]*partitionWriter{}
	for p, matches := range keys {
		writers[p] = &partitionWriter{Writer: *w}
		for _, m := range matches {
			writers[p].records = append(writers[p].records, Write{Key: m.Bytes, Headers: slices.Concat(m.headers, mark)})
		}
	}
	err = w.run(ctx, writers)
	for p, w := range writers {
		ends[p] = max(ends[p], w.end)
	}
	return err
}
