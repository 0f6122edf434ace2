package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Timestamps with a special meaning in ListOffsets.
const (
	LatestTimestamp   = -1
	EarliestTimestamp = -2
)

// ListOffsets looks one timestamp up in some partitions. Each partition is in one of the results, with offset -1 if it has no
// such record. With committedOnly, the last stable offset counts as the end.
func (c *Client) ListOffsets(
	ctx context.Context, partitions []model.TopicPartition, timestamp int64, committedOnly bool,
) (offsets map[model.TopicPartition]int64, failed map[model.TopicPartition]error) {
	offsets, failed = map[model.TopicPartition]int64{}, map[model.TopicPartition]error{}
	const tries = 5 // a new leader needs a moment before it answers
	for try := 0; len(partitions) > 0 && try < tries; try++ {
		_ = Sleep(ctx, time.Duration(try)*100*time.Millisecond) // the request reports an ended context
		resp, err := ListOffsetsRequest(partitions, timestamp, committedOnly).RequestWith(ctx, c.Kgo)
		for _, tp := range partitions {
			failed[tp] = cmp.Or[error](err, kerr.LeaderNotAvailable)
		}
		for _, t := range cmp.Or(resp, &kmsg.ListOffsetsResponse{}).Topics {
			for _, p := range t.Partitions {
				tp := model.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				failed[tp] = kerr.ErrorForCode(p.ErrorCode)
				if p.ErrorCode == 0 {
					offsets[tp] = p.Offset
					delete(failed, tp)
				}
			}
		}
		partitions = slices.DeleteFunc(slices.Clone(partitions), func(tp model.TopicPartition) bool {
			return !kerr.IsRetriable(failed[tp])
		})
	}
	return offsets, failed
}

// ListOffsetsRequest returns the request of ListOffsets, for a caller that chooses the broker itself.
func ListOffsetsRequest(partitions []model.TopicPartition, timestamp int64, committedOnly bool) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	if committedOnly {
		req.IsolationLevel = 1
	}
	for _, t := range SetOf(partitions).Sorted() {
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Topic}
		for _, n := range t.Partitions {
			topic.Partitions = append(topic.Partitions,
				kmsg.ListOffsetsRequestTopicPartition{Partition: n, Timestamp: timestamp, CurrentLeaderEpoch: -1})
		}
		req.Topics = append(req.Topics, topic)
	}
	return req
}

// SetOf converts a list of partitions.
func SetOf(partitions []model.TopicPartition) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, tp := range partitions {
		set.Add(tp.Topic, tp.Partition)
	}
	return set
}
