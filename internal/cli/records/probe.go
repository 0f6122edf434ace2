package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
)

// A probe looks only for batches without records, which are small.
const (
	probePartitionBytes = 32 << 10
	probeBytes          = 1 << 20
)

// partitionQuery is a survey's copy of a cursor, so that no lock is held during requests.
type partitionQuery struct {
	cursor     *readCursor
	topicID    [16]byte
	from       logBound
	seen       int64 // the cursor's position when the survey began
	first      int64 // where the range begins, if this survey has found that out; a probe can move next beyond it
	next, stop int64
	caughtUp   bool
	// held is set if the read ends at an open transaction, and would go on without it.
	held bool
	err  error
}

// partitionQueries holds partitions of one leader.
type partitionQueries map[model.TopicPartition]*partitionQuery

// byTopic lists the partitions that have not failed.
func (qs partitionQueries) byTopic() map[string][]model.TopicPartition {
	topics := map[string][]model.TopicPartition{}
	for tp, q := range qs {
		if q.err == nil {
			topics[tp.Topic] = append(topics[tp.Topic], tp)
		}
	}
	return topics
}

// listOffsets asks for one timestamp. A partition is either in the result or has failed.
func (qs partitionQueries) listOffsets(
	ctx context.Context, leader *kgo.Broker, committed bool, timestamp int64,
) map[model.TopicPartition]int64 {
	req := admin.ListOffsetsRequest(slices.Concat(slices.Collect(maps.Values(qs.byTopic()))...), timestamp, committed)
	if len(req.Topics) == 0 {
		return nil
	}
	offsets := map[model.TopicPartition]int64{}
	resp, err := req.RequestWith(ctx, leader)
	if err == nil {
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if tp := (model.TopicPartition{Topic: topic.Topic, Partition: p.Partition}); qs[tp] != nil {
					offsets[tp], qs[tp].err = p.Offset, kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	}
	for tp, q := range qs {
		if _, answered := offsets[tp]; !answered {
			q.err = cmp.Or[error](q.err, err, kerr.UnknownTopicOrPartition)
		}
	}
	return offsets
}

// resolveBounds turns the bounds of the range into offsets where that has not happened yet.
func (t *topicReader) resolveBounds(ctx context.Context, leader *kgo.Broker, queries partitionQueries) {
	open := partitionQueries{}
	for tp, q := range queries {
		if q.next == unresolved || t.bounded() && q.stop == unresolved {
			open[tp] = q
		}
	}
	starts := open.listOffsets(ctx, leader, t.committed, admin.EarliestTimestamp)
	var uncommittedEnds map[model.TopicPartition]int64
	if t.committed && t.bounded() { // These come first, so that a record that arrives in between does not look like an open transaction.
		uncommittedEnds = open.listOffsets(ctx, leader, false, admin.LatestTimestamp)
	}
	ends := open.listOffsets(ctx, leader, t.committed, admin.LatestTimestamp)
	byTime := map[logBound]map[model.TopicPartition]int64{}
	for _, b := range []logBound{t.from, t.until} {
		if b.kind == boundTime {
			byTime[b] = open.listOffsets(ctx, leader, t.committed, b.n)
		}
	}
	for tp, q := range open {
		if q.err == nil && q.next == unresolved {
			q.next = q.from.offsetIn(starts[tp], ends[tp], byTime[q.from][tp])
			q.first = q.next
		}
		if q.err == nil && t.bounded() && q.stop == unresolved {
			q.stop = min(t.until.offsetIn(starts[tp], ends[tp], byTime[t.until][tp]), ends[tp])
			q.held = min(t.until.offsetIn(starts[tp], uncommittedEnds[tp], byTime[t.until][tp]), uncommittedEnds[tp]) > q.stop
		}
	}
}

// offsetIn places the bound in a log. atTime is the first offset at or after a bound's time, or negative if there is none.
func (b logBound) offsetIn(start, end, atTime int64) int64 {
	switch {
	case b.kind == boundEarliest:
		return start
	case b.kind == boundLatest:
		return max(start, end+b.n)
	case b.kind == boundOffset:
		return b.n
	case atTime < 0:
		return end
	}
	return atTime
}

// probe fetches at each position and moves it up to the next data record. That skips what the consumer never returns:
// batches that compaction has emptied, and aborted records.
func (t *topicReader) probe(ctx context.Context, leader *kgo.Broker, queries partitionQueries) {
	level, isolation := t.isolationLevel()
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.MaxBytes, req.SessionEpoch = isolation, probeBytes, -1
	names := map[[16]byte]string{} // newer versions answer with the ID alone
	for name, partitions := range queries.byTopic() {
		topic := kmsg.FetchRequestTopic{Topic: name, TopicID: queries[partitions[0]].topicID}
		names[topic.TopicID] = name
		for _, tp := range partitions {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = tp.Partition, queries[tp].next, probePartitionBytes
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	if len(req.Topics) == 0 {
		return
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		for _, q := range queries {
			q.err = err
		}
		return
	}
	decompressor := kgo.DefaultDecompressor()
	for _, topic := range resp.Topics {
		for i, p := range topic.Partitions {
			q := queries[model.TopicPartition{Topic: cmp.Or(topic.Topic, names[topic.TopicID]), Partition: p.Partition}]
			if q == nil {
				continue
			}
			fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: q.next, IsolationLevel: level,
				KeepControlRecords: t.markers}, &topic.Partitions[i], decompressor, nil)
			switch {
			case fetched.Err != nil:
				q.err = fetched.Err
			case len(fetched.Records) > 0:
				q.next = fetched.Records[0].Offset
			default:
				q.next, q.caughtUp = next, next >= t.visibleEnd(&fetched)
				if !t.bounded() {
					q.held = q.caughtUp && next < fetched.HighWatermark
				}
			}
		}
	}
}

// surveyError words the reason why a partition cannot be read.
func surveyError(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return fmt.Errorf("a broker is down, or its advertised.listeners names an address that cannot be reached from here (%w)", op)
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return admin.Code(code)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("a broker does not answer")
	}
	return err
}
