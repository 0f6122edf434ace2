package monitoring

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// listOffsetsVersion is served by every release of kbroker.
	listOffsetsVersion = 7
)

// LocalBroker is what Leaders needs of this node's broker.
type LocalBroker interface {
	Image() *metadata.Image
	ListOffsets(context.Context, broker.ListOffsetsRequest) []broker.ListedOffset
}

// Leaders asks the leaders of partitions for their offsets. It is safe for concurrent use.
type Leaders struct {
	NodeID int32
	Local  LocalBroker
	// Send carries a request to another broker, and returns when ctx ends.
	Send func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
}

// Range is what admin.Lag needs to know of a partition.
type Range struct{ Start, RecordsEnd int64 }

// Ranges asks all leaders at the same time. The result lacks the partitions without an answer.
func (l Leaders) Ranges(ctx context.Context, wanted map[model.TopicPartition]struct{}) map[model.TopicPartition]Range {
	img, byLeader := l.Local.Image(), map[int32][]model.TopicPartition{}
	for tp := range wanted {
		if p := img.Partition(tp); p != nil && p.Leader != model.NoLeader {
			byLeader[p.Leader] = append(byLeader[p.Leader], tp)
		}
	}
	answers := make(chan map[model.TopicPartition]Range)
	for leader, partitions := range byLeader {
		go func() { answers <- l.rangesAt(ctx, leader, partitions) }()
	}
	ranges := map[model.TopicPartition]Range{}
	for range byLeader {
		maps.Copy(ranges, <-answers)
	}
	return ranges
}

func (l Leaders) rangesAt(ctx context.Context, leader int32, partitions []model.TopicPartition) map[model.TopicPartition]Range {
	list := func(timestamp int64) map[model.TopicPartition]int64 {
		if leader == l.NodeID {
			return l.listLocal(ctx, partitions, timestamp)
		}
		return l.listRemote(ctx, leader, partitions, timestamp)
	}
	starts, ranges := list(admin.EarliestTimestamp), map[model.TopicPartition]Range{}
	for tp, end := range list(admin.LatestTimestamp) {
		if start, known := starts[tp]; known {
			ranges[tp] = Range{start, end}
		}
	}
	return ranges
}

// listLocal bypasses the network, because a single node often cannot reach its own advertised address.
func (l Leaders) listLocal(ctx context.Context, partitions []model.TopicPartition, timestamp int64) map[model.TopicPartition]int64 {
	req := broker.ListOffsetsRequest{ReplicaID: model.NoLeader}
	for _, tp := range partitions {
		req.Partitions = append(req.Partitions, broker.ListOffsetsPartition{
			Topic: tp.Topic, Partition: tp.Partition, Timestamp: timestamp, CurrentLeaderEpoch: model.NoEpoch, RecordsEnd: true,
		})
	}
	ends := map[model.TopicPartition]int64{}
	for i, found := range l.Local.ListOffsets(ctx, req) {
		if found.Err == nil {
			ends[partitions[i]] = found.Offset
		}
	}
	return ends
}

func (l Leaders) listRemote(ctx context.Context, leader int32, partitions []model.TopicPartition, timestamp int64) map[model.TopicPartition]int64 {
	req := admin.LagOffsetsRequest(partitions, timestamp)
	req.Version = listOffsetsVersion
	answer, err := l.Send(ctx, leader, req)
	resp, ok := answer.(*kmsg.ListOffsetsResponse)
	if err != nil || !ok {
		return nil
	}
	ends := map[model.TopicPartition]int64{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				ends[model.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
	return ends
}
