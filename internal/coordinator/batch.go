package coordinator

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// recordOverhead is an upper bound on a record's framing: six varints, most of them one byte long.
	recordOverhead = 40
	// maxLoadedBatch bounds the decompressed size of a batch during a load. It is far above what a coordinator writes and limits the
	// cost of a corrupt batch.
	maxLoadedBatch = 256 << 20
)

// chunk returns how many records fit into a batch of at most limit bytes, but at least one. A limit of 0 means no limit.
func chunk(recs []Record, limit int) int {
	size := record.HeaderSize
	for i, r := range recs {
		size += len(r.Key) + len(r.Value) + recordOverhead
		if i > 0 && limit > 0 && size > limit {
			return i
		}
	}
	return len(recs)
}

// buildBatch builds one batch. Like the log, it refuses a batch larger than limit bytes. Limit 0 means no limit.
func buildBatch(recs []Record, txn *Producer, codec record.Codec, timestamp int64, limit int) (record.Batch, error) {
	o := record.Options{Codec: codec, BaseSequence: model.NoSequence}
	if txn != nil {
		o.Idempotent, o.Transactional = true, true
		o.ProducerID, o.ProducerEpoch = txn.ID, txn.Epoch
	}
	b := record.NewBuilder(o)
	for _, r := range recs {
		b.Add(timestamp, r.Key, r.Value)
	}
	batch, err := b.Finish()
	if err != nil {
		return nil, err
	}
	if limit > 0 && len(batch) > limit {
		return nil, fmt.Errorf("a batch of %d records takes %d bytes, the limit is %d: %w", len(recs), len(batch), limit, kerr.MessageTooLarge)
	}
	return batch, nil
}

// loaded counts what was replayed.
type loaded struct{ records, bytes int64 }

// replayBatches replays whole batches from offset from on; records below it are skipped.
func replayBatches(s Shard, batches []byte, from int64) (loaded, error) {
	var n loaded
	d := record.NewDecoder(maxLoadedBatch)
	defer d.Release()
	for b, err := range record.Split(batches) {
		if err != nil {
			return n, err
		}
		n.bytes += int64(len(b))
		if b.IsControl() {
			err = replayControl(s, b, from)
		} else {
			n.records, err = replayData(s, b, d, from, n.records)
		}
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

func position(b record.Batch, offset int64) Position {
	return Position{
		Offset: offset, Transactional: b.IsTransactional(), ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(), LeaderEpoch: b.LeaderEpoch(),
	}
}

func replayControl(s Shard, b record.Batch, from int64) error {
	commit, _, ok, err := record.ParseEndTxnMarker(b)
	if err != nil {
		return err
	}
	if ok && b.BaseOffset() >= from {
		s.ReplayMarker(position(b, b.BaseOffset()), commit)
	}
	return nil
}

func replayData(s Shard, b record.Batch, d *record.Decoder, from, count int64) (int64, error) {
	if b.Count() == 0 {
		return count, nil // the remnant of a batch whose records were all cleaned away
	}
	for r, err := range b.Records(d) {
		if err != nil {
			return count, err
		}
		if r.Offset < from {
			continue
		}
		if err := s.Replay(position(b, r.Offset), Record{Key: r.Key, Value: r.Value}); err != nil {
			return count, fmt.Errorf("record at offset %d: %w", r.Offset, err)
		}
		count++
	}
	return count, nil
}

// FitsOneBatch reports whether the records stay together in a Result with Split, given Log.MaxBatchBytes.
func FitsOneBatch(recs []Record, limit int) bool { return chunk(recs, limit) == len(recs) }
