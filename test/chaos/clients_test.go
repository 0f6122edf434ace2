package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const batchesPerRound = 2

func (t *topic) connectProducer() (err error) {
	if t.producer != nil {
		t.producer.Close()
	}
	opts := []kgo.Opt{kgo.DefaultProduceTopic(t.name), kgo.StopProducerOnDataLossDetected(), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if t.transactional { // the timeout outlasts every fault, so the coordinator never has a reason to abort
		opts = append(opts, kgo.TransactionalID(t.name), kgo.TransactionTimeout(10*time.Minute))
	}
	t.producer, err = t.c.connect(opts...)
	return err
}

func (t *topic) connectConsumer() (err error) {
	if t.consumed {
		t.consumer, err = t.c.connect(kgo.ConsumeTopics(t.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(time.Second),
			kgo.ConsumeStartOffset(kgo.NewOffset().At(0)), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	}
	return err
}

func (t *topic) round() error {
	write, commit := t.produce, true
	if t.transactional {
		commit = t.batches/batchesPerRound%3 != 0
		write = func() ([]*kgo.Record, error) { return t.transact(commit) }
	}
	records, err := write()
	if err == nil {
		err = t.enter(records, commit)
	}
	if err == nil && commit && t.consumed {
		err = t.consume(records)
	}
	return err
}

// nextBatch updates a key, adds one and deletes one, in every partition.
func (t *topic) nextBatch() (records []*kgo.Record) {
	t.batches++
	n, now := t.batches, time.Now().Add(-t.age)
	for p := range t.partitions {
		add := func(key string, value []byte) {
			records = append(records, &kgo.Record{Partition: p, Key: []byte(key), Value: value, Timestamp: now})
		}
		value := fmt.Appendf(nil, "%s/%d/%d", t.name, p, n)
		add(fmt.Sprint("hot", n%5), value)
		add(fmt.Sprint("k", n), value)
		if doomed(n) > 0 {
			add(fmt.Sprint("k", doomed(n)), nil)
		}
	}
	return records
}

// produce sends each batch without waiting for the one before, or a slow broker would have nothing to reorder.
func (t *topic) produce() (records []*kgo.Record, err error) {
	var results kgo.FirstErrPromise
	for range batchesPerRound {
		for _, r := range t.nextBatch() {
			records = append(records, r)
			t.producer.Produce(t.c.ctx, r, results.Promise())
		}
		time.Sleep(50 * time.Millisecond)
	}
	if err = results.Err(); errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.UnknownProducerID) {
		err = wrongf("the leader lacks the last acknowledged records: %s", err)
	}
	return records, err
}

// transact writes one transaction. The client gives up when it cannot connect to any node. A new one then takes its place, which
// aborts the unfinished attempt.
func (t *topic) transact(commit bool) ([]*kgo.Record, error) {
	for ; t.c.ctx.Err() == nil; time.Sleep(retryPause) {
		var records []*kgo.Record
		id, epoch, err := t.producer.ProducerID(t.c.ctx)
		if err == nil {
			err = t.producer.BeginTransaction()
		}
		if err == nil {
			records, err = t.produce()
		}
		if err == nil {
			return records, t.endTransaction(&kmsg.EndTxnRequest{TransactionalID: t.name, ProducerID: id, ProducerEpoch: epoch, Commit: commit})
		}
		if isRefusal(err) || errors.Is(err, errWrongData) {
			return nil, err
		}
		if err := t.connectProducer(); err != nil {
			return nil, err
		}
	}
	return nil, t.c.ctx.Err()
}

// endTransaction repeats the request itself if the client gives up, so that the outcome is never in doubt.
func (t *topic) endTransaction(req *kmsg.EndTxnRequest) error {
	err := t.producer.EndTransaction(t.c.ctx, kgo.TransactionEndTry(req.Commit))
	if err == nil || isRefusal(err) {
		return err
	}
	return errors.Join(t.connectProducer(), t.c.retry("the end of a transaction", func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, t.producer)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	}))
}

// isRefusal reports whether an error is a broker's final answer.
func isRefusal(err error) bool {
	answer, ok := errors.AsType[*kerr.Error](err)
	return ok && !answer.Retriable && !errors.Is(err, kerr.ConcurrentTransactions)
}

func entryOf(r *kgo.Record) entry {
	return entry{r.Offset, string(r.Key), string(r.Value), r.Timestamp.UnixMilli()}
}

// enter adds acknowledged records to the ledgers. Only markers and abandoned transactions may take offsets between them.
func (t *topic) enter(records []*kgo.Record, committed bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range records {
		l := t.ledgers[r.Partition]
		if r.Offset < l.end || r.Offset > l.end && !t.transactional {
			return wrongf("partition %d has acknowledged %s, after records up to %d", r.Partition, entryOf(r), l.end)
		}
		if l.end = r.Offset + 1; committed {
			l.entries = append(l.entries, entryOf(r))
		}
	}
	return nil
}

// consume requires that the consumer gets exactly these records next. It fetches in the background, also while they are written.
func (t *topic) consume(want []*kgo.Record) error {
	for len(want) > 0 {
		fetches := t.consumer.PollFetches(t.c.ctx)
		if err := fetches.Err(); errors.Is(err, kerr.OffsetOutOfRange) || errors.As(err, new(*kgo.ErrDataLoss)) {
			return wrongf("the consumer has lost its position: %s", err)
		} else if err != nil {
			return fmt.Errorf("consume: %w", err)
		}
		for got := range fetches.RecordsAll() {
			i := slices.IndexFunc(want, func(r *kgo.Record) bool { return r.Partition == got.Partition })
			if i < 0 || entryOf(got) != entryOf(want[i]) {
				return wrongf("the consumer got %s, which is not the next committed record of partition %d", entryOf(got), got.Partition)
			}
			want = slices.Delete(want, i, i+1)
		}
	}
	return nil
}
