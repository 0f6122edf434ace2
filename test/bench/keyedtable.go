package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/test/bench/javatool"
)

const (
	tableKeyBytes = 8
	// A CDC row is JSON, and a value of a changelog is a few numbers.
	rowBytes, stateBytes = 500, 16
	// snapshotBatch is the least number of records in a batch of a table's first copy.
	snapshotBatch = 100
)

// tableLoad is a set of keys that are written once and then updated. A fifth of them get two thirds of the updates.
type tableLoad struct {
	name             string
	keys, valueBytes int
	codec            kgo.CompressionCodec
	// batch is the number of updates that are sent together. If transactional is set, they are a transaction.
	batch         int
	transactional bool
}

// keyedTable is a tableLoad in a compacted topic of one partition.
type keyedTable struct {
	*keyedLog
	load tableLoad
	// writer sends only when it is flushed, so that its batches have the load's size however fast the broker is.
	writer *kgo.Client
	random *rand.Rand
	rows   [][]byte
}

// newTable creates a topic and writes each key once. The caller closes the table.
func newTable(ctx context.Context, on cluster, topic string, load tableLoad, configs map[string]*string) (*keyedTable, error) {
	on.topic = topic
	configs["cleanup.policy"] = new("compact")
	if err := on.createTopic(ctx, configs, 1); err != nil {
		return nil, err
	}
	t := &keyedTable{keyedLog: &keyedLog{cluster: &on, keys: load.keys, value: []byte("-")}, load: load, random: rand.New(rand.NewPCG(1, 2))}
	if load.valueBytes == rowBytes {
		t.rows = bytes.Split(bytes.TrimSpace(javatool.JSONPayloads(rowBytes)), []byte("\n"))
	}
	options := []kgo.Opt{kgo.ManualFlushing(), kgo.ProducerBatchCompression(load.codec)}
	if load.transactional {
		options = append(options, kgo.TransactionalID(topic))
	}
	var err error
	if t.producer, err = newProducer(&on); err != nil {
		return nil, err
	}
	if t.writer, err = newProducer(&on, options...); err != nil {
		t.producer.Close()
		return nil, err
	}
	if err := t.send(ctx, load.keys, max(snapshotBatch, load.batch), func(i int) int { return i }); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func (t *keyedTable) close() {
	t.writer.Close()
	t.producer.Close()
}

// update writes new values for so many keys.
func (t *keyedTable) update(ctx context.Context, count int) error {
	hot := max(1, t.load.keys/5)
	return t.send(ctx, count, t.load.batch, func(int) int {
		if t.random.IntN(3) < 2 {
			return 5 * t.random.IntN(hot)
		}
		return 5*t.random.IntN(hot) + 1 + t.random.IntN(4)
	})
}

func (t *keyedTable) send(ctx context.Context, count, batch int, key func(i int) int) error {
	for first := 0; first < count; first += batch {
		var records []*kgo.Record
		for i := first; i < min(count, first+batch); i++ {
			r := t.record(key(i))
			r.Value = t.nextValue()
			records = append(records, r)
		}
		if err := t.sendBatch(ctx, records); err != nil {
			return err
		}
	}
	return nil
}

func (t *keyedTable) nextValue() []byte {
	if t.rows != nil {
		return t.rows[t.random.IntN(len(t.rows))]
	}
	value := make([]byte, t.load.valueBytes)
	binary.BigEndian.PutUint64(value, t.random.Uint64())
	return value
}

func (t *keyedTable) sendBatch(ctx context.Context, records []*kgo.Record) error {
	if t.load.transactional {
		if err := t.writer.BeginTransaction(); err != nil {
			return err
		}
	}
	sent := kgo.AbortingFirstErrPromise(t.writer)
	for _, r := range records {
		t.writer.Produce(ctx, r, sent.Promise())
	}
	if err := t.writer.Flush(ctx); err != nil {
		return err
	}
	if err := sent.Err(); err != nil || !t.load.transactional {
		return err
	}
	return t.writer.EndTransaction(ctx, kgo.TryCommit)
}

// seal closes the active segment. It returns the offset of a last record in it that a pass will remove.
func (t *keyedTable) seal(ctx context.Context) (superseded int64, err error) {
	last := t.newKey()
	if err := t.write(ctx, last, t.record(t.keys-1)); err != nil {
		return 0, err
	}
	before, err := t.activeSegment()
	if err == nil {
		err = t.setTimers(ctx, map[string]time.Duration{"segment.ms": 100 * time.Millisecond})
	}
	if err != nil {
		return 0, err
	}
	err = every(500*time.Millisecond).For(ctx, "a new segment of "+t.topic, func(ctx context.Context) error {
		active, err := t.activeSegment()
		if err != nil || active != before {
			return err
		}
		return errors.Join(t.write(ctx, t.newKey()), fmt.Errorf("%s is still active", active))
	})
	return last.Offset, errors.Join(err, t.setTimers(ctx, map[string]time.Duration{"segment.ms": 7 * 24 * time.Hour}))
}

func (t *keyedTable) activeSegment() (string, error) {
	names, err := filepath.Glob(filepath.Join(t.folder(), "*.log"))
	if err != nil || len(names) == 0 {
		return "", errors.Join(err, fmt.Errorf("%s has no segment", t.folder()))
	}
	return slices.Max(names), nil
}

// compact lets the cleaner work until it has removed the record that seal has returned, and is quiet.
func (t *keyedTable) compact(ctx context.Context, superseded int64) error {
	if err := allowCleaning(ctx, t.cluster); err != nil {
		return err
	}
	return t.awaitRemoved(ctx, superseded, func() error { return nil })
}
