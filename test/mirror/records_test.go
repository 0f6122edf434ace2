package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	compacted = "cleanup.policy=compact "
	// fillerKey is that of the records which make Kafka roll a segment.
	fillerKey = "filler"
)

// eager returns the configs that make Kafka compact all the time, and remove a tombstone within half a second. Kafka 2 compares the
// dates of its cleaned segments for that. A small log has only one, so it would keep tombstones for ever with any retention but 0.
func (c *trial) eager() string {
	const configs = "segment.ms=200 min.cleanable.dirty.ratio=0.0 max.compaction.lag.ms=31536000000 delete.retention.ms="
	if strings.HasPrefix(c.source.version, "2.") {
		return configs + "0"
	}
	return configs + "500"
}

// pairs makes a record for the first partition of each "key=value", and a tombstone of each "key".
func pairs(topic string, texts ...string) (records []*kgo.Record) {
	for _, text := range texts {
		key, value, hasValue := strings.Cut(text, "=")
		r := &kgo.Record{Topic: topic, Key: []byte(key)}
		if hasValue {
			r.Value = []byte(value)
		}
		records = append(records, r)
	}
	return records
}

// numbered formats each number in [from, to).
func numbered(format string, from, to int) (texts []string) {
	for i := from; i < to; i++ {
		texts = append(texts, fmt.Sprintf(format, i))
	}
	return texts
}

func (s *site) produce(cl *kgo.Client, records ...*kgo.Record) []*kgo.Record {
	s.t.Helper()
	s.must(cl.ProduceSync(s.ctx, records...).FirstErr())
	return records
}

func (s *site) put(topic string, texts ...string) []*kgo.Record {
	s.t.Helper()
	return s.produce(s.client, pairs(topic, texts...)...)
}

// tryWrite returns the answer to a new producer.
func (s *site) tryWrite(topic string, partition int32) error {
	cl := s.connect()
	defer cl.Close()
	return cl.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Partition: partition, Key: []byte("tried"), Value: []byte("1")}).FirstErr()
}

// begin opens a transaction, and writes each record in a batch of its own.
func (s *site) begin(id, topic string, texts ...string) (end func(kgo.TransactionEndTry)) {
	cl := s.connect(kgo.TransactionalID(id))
	s.must(cl.BeginTransaction())
	for _, r := range pairs(topic, texts...) {
		s.produce(cl, r)
	}
	return func(outcome kgo.TransactionEndTry) { s.must(cl.EndTransaction(s.ctx, outcome)) }
}

func (s *site) transact(outcome kgo.TransactionEndTry, topic string, texts ...string) {
	s.begin(topic, topic, texts...)(outcome)
	s.awaitDecided(topic)
}

// repeat calls round in the background until stop is called.
func (s *site) repeat(round func(n int) error) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			if err := round(n); s.ctx.Err() != nil || !assert.NoError(s.t, err) {
				return
			}
			time.Sleep(pollInterval / 2)
		}
	})
	stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(stop)
	return stop
}

// poll returns the next records of a consumer.
func (s *site) poll(cl *kgo.Client, count int) (records []*kgo.Record) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	for len(records) < count {
		fetches := cl.PollRecords(ctx, count-len(records))
		s.must(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// The isolation levels of a Fetch.
const readUncommitted, readCommitted int8 = 0, 1

// read returns the records of all partitions. It sends the fetches itself, since a consumer does not say when it is at the end.
func (s *site) read(topic string, isolation int8) (records []*kgo.Record) {
	ends := s.ends(topic)
	for p, offset := range s.starts(topic) {
		for offset < ends[p] {
			s.await(func() error {
				fetched, next, err := s.fetch(topic, int32(p), offset, isolation)
				if err != nil || next <= offset {
					return cmp.Or(err, fmt.Errorf("a reader of %s-%d is stuck at offset %d of %d", topic, p, offset, ends[p]))
				}
				records, offset = append(records, fetched...), next
				return nil
			})
		}
	}
	return records
}

func (s *site) fetch(topic string, partition int32, offset int64, isolation int8) (_ []*kgo.Record, next int64, err error) {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 16<<20
	req.IsolationLevel, req.Topics = isolation, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(s.ctx, s.client.Broker(int(s.leader(topic, partition))))
	if err != nil {
		return nil, 0, err
	}
	opts := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: topic, Partition: partition}
	if isolation == readCommitted {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	fetched, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], s, nil)
	return fetched.Records, next, fetched.Err
}

// Decompress implements kgo.Decompressor. In message format 0, Kafka gives lz4 frames a wrong checksum, which the client refuses.
func (s *site) Decompress(data []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	const header, wrongSum, rightSum = "\x04\x22\x4d\x18\x60\x40", "\x1a", "\x82"
	if rest, wrong := bytes.CutPrefix(data, []byte(header+wrongSum)); wrong && s.Software() == kafka.ApacheKafka {
		data = append([]byte(header+rightSum), rest...)
	}
	return kgo.DefaultDecompressor().Decompress(data, codec)
}

// awaitRemoved writes to a compacted topic until Kafka has no record of some keys, not even a tombstone.
func (s *site) awaitRemoved(topic string, keys ...string) {
	awaitValue(s, false, func() bool {
		s.put(topic, fillerKey+"=1")
		return slices.ContainsFunc(s.read(topic, readUncommitted), func(r *kgo.Record) bool { return slices.Contains(keys, string(r.Key)) })
	})
}

// line has everything of a record that a mirror must keep.
func line(r *kgo.Record) string {
	text := fmt.Sprintf("%d@%d %s=%s", r.Partition, r.Offset, shown(r.Key), shown(r.Value))
	if millis := r.Timestamp.UnixMilli(); millis >= 0 { // Message format 0 has no timestamps.
		text += fmt.Sprintf(" time %d of type %d", millis, r.Attrs.TimestampType())
	}
	for _, h := range r.Headers {
		text += fmt.Sprintf(" %s:%s", h.Key, shown(h.Value))
	}
	return text
}

func shown(b []byte) string {
	switch {
	case b == nil:
		return "null"
	case len(b) > 40:
		return fmt.Sprintf("%.8x", sha256.Sum256(b))
	}
	return fmt.Sprintf("%q", b)
}

func lines(records []*kgo.Record) (all []string) {
	for _, r := range records {
		all = append(all, line(r))
	}
	return all
}

// table returns the line of each key's newest record, unless that is a tombstone.
func table(records []*kgo.Record) map[string]string {
	newest := map[string]string{}
	for _, r := range records {
		if newest[string(r.Key)] = line(r); r.Value == nil {
			delete(newest, string(r.Key))
		}
	}
	return newest
}

// requireCopyOf compares topics with the committed records of another site. A mirror shows no others at either isolation level.
func (s *site) requireCopyOf(original *site, topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		require.Equal(s.t, original.starts(topic), s.starts(topic), "the starts of %s", topic)
		require.Equal(s.t, original.ends(topic), s.ends(topic), "the ends of %s", topic)
		for _, isolation := range []int8{readUncommitted, readCommitted} {
			if original.config(topic, "cleanup.policy") == "compact" {
				require.Equal(s.t, original.readTable(topic, readCommitted), s.readTable(topic, isolation), topic)
			} else {
				require.Equal(s.t, lines(original.read(topic, readCommitted)), lines(s.read(topic, isolation)), topic)
			}
		}
	}
}

// readTable reads an idle topic until two readings agree. One that the cleaner overtakes may get a value and miss its tombstone.
func (s *site) readTable(topic string, isolation int8) map[string]string {
	for previous := table(s.read(topic, isolation)); ; {
		next := table(s.read(topic, isolation))
		if maps.Equal(previous, next) {
			return next
		}
		previous = next
	}
}
