package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/protocol/record"
)

const (
	// kilobyteValue is the size of a value whose record takes 1,000 bytes of a log.
	kilobyteValue = 979
	// A broker that transfers less than quietBytes in quietTime is not compacting.
	quietTime  = 4 * time.Second
	quietBytes = 200_000
)

// keyedLog is the only partition of a broker. It is compacted, and its keys are numbers from 0.
type keyedLog struct {
	*cluster
	producer *kgo.Client
	keys     int
	value    []byte
	// produced is the size of all batches that the broker has acknowledged.
	produced atomic.Int64
	// busyUntil is the broker's CPU time when awaitQuiet last saw it compact.
	busyUntil time.Duration
}

// logLayout describes a log of distinct keys.
type logLayout struct {
	keys, valueBytes int
	// segmentBytes is 0 for the default.
	segmentBytes int
	// deleteRetention, if set, leaves a tombstone in the log that is due after that time.
	deleteRetention time.Duration
}

// withCompactedLog calls fn with a new broker that has just compacted a log.
func (e *env) withCompactedLog(k kind, layout logLayout, fn func(*keyedLog) error) error {
	configs := map[string]*string{"cleanup.policy": new("compact"), dirtyRatio: new("1")}
	if layout.segmentBytes > 0 {
		configs["segment.bytes"] = new(fmt.Sprint(layout.segmentBytes))
	}
	if layout.deleteRetention > 0 {
		configs["delete.retention.ms"] = new(fmt.Sprint(layout.deleteRetention.Milliseconds()))
	}
	return e.withNewCluster(k, func(c *cluster) (err error) {
		if err := c.start(e.ctx); err != nil {
			return err
		}
		if err := c.createTopic(e.ctx, configs, 1); err != nil {
			return err
		}
		l := &keyedLog{cluster: c, value: make([]byte, layout.valueBytes)}
		if l.producer, err = newProducer(c, kgo.ProducerBatchMaxBytes(16<<10), kgo.WithHooks(l)); err != nil {
			return err
		}
		defer l.producer.Close()
		if err := l.fillAndCompact(e.ctx, layout); err != nil {
			return err
		}
		return fn(l)
	}, cleanerSettings...)
}

// fillAndCompact writes records that are older than the default segment.ms, so that one of today seals them all. The last of
// their keys is written twice, which shows when the cleaner has got there.
func (l *keyedLog) fillAndCompact(ctx context.Context, layout logLayout) error {
	keys, old := layout.keys, time.Now().AddDate(0, 0, -8)
	for l.keys < keys {
		records := make([]*kgo.Record, min(20_000, keys-l.keys))
		for i := range records {
			records[i] = l.newKey()
			records[i].Timestamp = old
		}
		if err := l.write(ctx, records...); err != nil {
			return err
		}
	}
	again := l.record(keys - 1)
	if again.Timestamp = old; layout.deleteRetention > 0 {
		again.Value = nil
	}
	if err := errors.Join(l.write(ctx, again), l.write(ctx, l.newKey()), allowCleaning(ctx, l.cluster)); err != nil {
		return err
	}
	return errors.Join(l.awaitRemoved(ctx, again.Offset-1, func() error { return nil }), l.configure(ctx, dirtyRatio, "0.5"))
}

func (l *keyedLog) record(key int) *kgo.Record {
	return &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(key)), Value: l.value}
}

func (l *keyedLog) newKey() *kgo.Record {
	l.keys++
	return l.record(l.keys - 1)
}

func (l *keyedLog) write(ctx context.Context, records ...*kgo.Record) error {
	return l.producer.ProduceSync(ctx, records...).FirstErr()
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (l *keyedLog) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	l.produced.Add(int64(record.HeaderSize + m.CompressedBytes))
}

func (l *keyedLog) setTimers(ctx context.Context, timers map[string]time.Duration) (err error) {
	for name, d := range timers {
		err = errors.Join(err, l.configure(ctx, name, fmt.Sprint(d.Milliseconds())))
	}
	return err
}

// awaitRemoved waits until the record at an offset is gone. It calls stalled whenever the broker is quiet and still has it.
func (l *keyedLog) awaitRemoved(ctx context.Context, offset int64, stalled func() error) error {
	for begin := time.Now(); time.Since(begin) < compactLimit; {
		if _, err := l.awaitQuiet(ctx); err != nil {
			return err
		}
		if there, err := l.has(ctx, offset); err != nil || !there {
			return err
		}
		if err := stalled(); err != nil {
			return err
		}
	}
	return fmt.Errorf("offset %d was not removed in %s", offset, compactLimit)
}

// has reports whether there is a record at an offset, which must not be the last one.
func (l *keyedLog) has(ctx context.Context, offset int64) (bool, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(l.leader.addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.topic: {0: kgo.NewOffset().At(offset)}}))
	if err != nil {
		return false, err
	}
	defer cl.Close()
	for {
		fetched := cl.PollRecords(ctx, 1)
		if err := fetched.Err(); err != nil {
			return false, err
		}
		if records := fetched.Records(); len(records) > 0 {
			return records[0].Offset == offset, nil
		}
	}
}

// transferred counts the bytes of a process's read and write calls, whether or not they reached a disk.
type transferred struct{ read, written int64 }

// overhead returns what the broker has transferred since its start, less the batches of the producer, which it has read from
// a socket and written to the log once.
func (l *keyedLog) overhead() (t transferred, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", l.leader.cmd.Process.Pid))
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &t.read, &t.written)
	}
	return transferred{t.read - l.produced.Load(), t.written - l.produced.Load()}, err
}

// awaitQuiet waits until the broker is not compacting, and returns the overhead.
func (l *keyedLog) awaitQuiet(ctx context.Context) (now transferred, err error) {
	var busy transferred
	for since := time.Now(); time.Since(since) < quietTime && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if now, err = l.overhead(); err != nil {
			return now, err
		}
		if now.read-busy.read+now.written-busy.written >= quietBytes {
			busy, since = now, time.Now()
			if l.busyUntil, err = l.leader.cpu(); err != nil {
				return now, err
			}
		}
	}
	return now, ctx.Err()
}
