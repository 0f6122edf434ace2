package keys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/lists"
)

const (
	// tombstoneBatchBytes is the batch size of Kafka's Java producer, which even a small max.message.bytes allows for.
	tombstoneBatchBytes = 16 << 10
	batchOverhead       = 512
	tombstonesAtOnce    = 5000
)

// writeTombstones raises ends past the tombstones of each partition.
func (t *Topic) writeTombstones(ctx context.Context, keys map[int32][][]byte, ends map[int32]int64) error {
	batchBytes := tombstoneBatchBytes
	for _, list := range keys {
		for _, key := range list {
			batchBytes = max(batchBytes, len(key)+batchOverhead)
		}
	}
	// A repeated tombstone does no harm, so an erasure need not leave a producer id in every partition.
	producer, err := kgo.NewClient(append(slices.Clone(t.Client.Kgo.Opts()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytes(int32(batchBytes)))...)
	if err != nil {
		return err
	}
	defer producer.Close()
	var records []*kgo.Record
	for _, p := range lists.SortedKeys(keys) {
		for _, key := range keys[p] {
			if records = append(records, &kgo.Record{Topic: t.Name, Partition: p, Key: key}); len(records) < tombstonesAtOnce {
				continue
			}
			if err := t.produce(ctx, producer, records, ends); err != nil {
				return err
			}
			records = nil
		}
	}
	return t.produce(ctx, producer, records, ends)
}

// produce goes on for as long as the leaders acknowledge some records, however much a quota slows it.
func (t *Topic) produce(ctx context.Context, producer *kgo.Client, records []*kgo.Record, ends map[int32]int64) error {
	results := make(chan kgo.ProduceResult, len(records))
	for _, r := range records {
		producer.Produce(ctx, r, func(r *kgo.Record, err error) { results <- kgo.ProduceResult{Record: r, Err: err} })
	}
	stalled := time.NewTimer(t.Patience)
	defer stalled.Stop()
	for range records {
		select {
		case res := <-results:
			p := res.Record.Partition
			if res.Err != nil {
				return fmt.Errorf("%s-%d: %w", t.Name, p, res.Err)
			}
			ends[p] = max(ends[p], res.Record.Offset+1)
			stalled.Reset(t.Patience)
		case <-stalled.C:
			return fmt.Errorf("no leader has answered for %v; kbroker health shows whether enough replicas are in sync", t.Patience)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
