package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/protocol/record"
)

// batchOverhead is room for the header of a batch, and for the lengths in a record.
const batchOverhead = 512

// ErrMayBeWritten goes with the failure of a batch that a broker may have appended.
var ErrMayBeWritten = errors.New("the last batch may have been written all the same")

// Write is a record to append. A nil value makes it a tombstone.
type Write struct {
	Key, Value []byte
	Headers    []record.KeyValue
}

// Size returns about how many bytes the record takes.
func (w *Write) Size() int {
	size := len(w.Key) + len(w.Value)
	for _, h := range w.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// Writer appends to the partitions of a topic, and must be closed. It sends the requests itself, because kgo's producer drops the
// broker's message and hides the errors that it retries. A repeated write leaves a table as it is, so it needs no producer id.
type Writer struct {
	topic    *Topic
	producer *kgo.Client
	// batchBytes is halved until the topic takes it.
	batchBytes int
}

// NewWriter returns a writer whose batches have at most about that size.
func (t *Topic) NewWriter(batchBytes int) (*Writer, error) {
	// kgo puts the acks of the client into every Produce request.
	producer, err := kgo.NewClient(append(slices.Clone(t.Client.Kgo.Opts()), kgo.RequiredAcks(kgo.AllISRAcks()))...)
	return &Writer{t, producer, batchBytes}, err
}

// Close ends the writer's connections.
func (w *Writer) Close() { w.producer.Close() }

// AppendBatch writes as many of the first records as fit into one batch. It returns their number, and the offset of the first.
func (w *Writer) AppendBatch(ctx context.Context, partition int32, records []Write) (count int, offset int64, err error) {
	one := &partitionWriter{Writer: *w, records: records, oneBatch: true}
	err = w.run(ctx, map[int32]*partitionWriter{partition: one})
	if err != nil && one.inDoubt {
		err = fmt.Errorf("%w\n%w", err, ErrMayBeWritten)
	}
	w.batchBytes, count = one.batchBytes, len(records)-len(one.records)
	return count, one.end - int64(count), err
}

func (w *Writer) run(ctx context.Context, writers map[int32]*partitionWriter) error {
	selected := *w.topic
	selected.Partitions = lists.SortedKeys(writers)
	gaps, err := selected.eachPartition(ctx, func(p int32) step { return writers[p].step })
	return cmp.Or(err, gaps.failedTo("write to", selected.Name))
}

// partitionWriter writes to one partition.
type partitionWriter struct {
	Writer
	// records are not acknowledged yet. end is the offset after the others.
	records []Write
	end     int64

	oneBatch bool
	// inDoubt is set once a request has failed in a way that does not rule out an append.
	inDoubt bool
	// codec is set for a record that is too large, since its producer may have compressed it.
	codec record.Codec
}

func (w *partitionWriter) nextBatch() (record.Batch, error) {
	b, now := record.NewBuilder(record.Options{Codec: w.codec}), time.Now().UnixMilli()
	for _, r := range w.records {
		if b.Count() > 0 && b.Size()+r.Size()+batchOverhead > w.batchBytes {
			break
		}
		b.Add(now, r.Key, r.Value, r.Headers...)
	}
	return b.Finish()
}

func (w *partitionWriter) step(ctx context.Context, l *leader) (p progress, err error) {
	batch, err := w.nextBatch()
	if err != nil {
		return p, fatal{err}
	}
	deadline, _ := ctx.Deadline()
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(min(time.Until(deadline), time.Minute).Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: l.Topic, TopicID: l.TopicID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: l.Partition, Records: batch}}}}}
	resp, err := req.RequestWith(ctx, w.producer.Broker(int(l.Broker)))
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		w.inDoubt = true
		return p, cmp.Or(err, errNoLeader)
	}
	answer := &resp.Topics[0].Partitions[0]
	switch code := kerr.TypedErrorForCode(answer.ErrorCode); {
	case code == nil:
	case errors.Is(code, kerr.TopicAuthorizationFailed):
		return p, fatal{admin.Refused("topic "+l.Topic, code, "writing to it needs the permission WRITE")}
	case batch.Count() > 1 && (errors.Is(code, kerr.MessageTooLarge) || errors.Is(code, kerr.RecordListTooLarge)):
		w.batchBytes = len(batch) / 2
		return progress{advanced: true}, nil
	case w.codec == record.None && errors.Is(code, kerr.MessageTooLarge):
		w.codec = record.Gzip
		return progress{advanced: true}, nil
	case code.Retriable:
		w.inDoubt = w.inDoubt || !errors.Is(code, kerr.NotEnoughReplicas)
		return p, fmt.Errorf("broker %d: %s (%w); see kbroker health", l.Broker, *cmp.Or(answer.ErrorMessage, &code.Description), admin.Code(code))
	default:
		return p, fatal{admin.Refused(fmt.Sprintf("%s-%d", l.Topic, l.Partition), code, *cmp.Or(answer.ErrorMessage, &code.Description))}
	}
	w.records, w.end = w.records[batch.Count():], max(w.end, answer.BaseOffset+int64(batch.Count()))
	return progress{advanced: true, done: w.oneBatch || len(w.records) == 0, throttle: time.Duration(resp.ThrottleMillis) * time.Millisecond}, nil
}
