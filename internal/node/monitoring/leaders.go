package monitoring

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/metadata"
)

const (
	// latestOffset is the timestamp with which ListOffsets asks for the high watermark.
	latestOffset = -1
	// listOffsetsVersion is served by every release of kbroker.
	listOffsetsVersion = 7
)

// LocalBroker is what Leaders needs of this node's broker.
type LocalBroker interface {
	Image() *metadata.Image
	ListOffsets(context.Context, broker.ListOffsetsRequest) []broker.ListedOffset
}

// Leaders asks the leaders of partitions for their high watermarks. It is safe for concurrent use.
type Leaders struct {
	NodeID int32
	Local  LocalBroker
	// Send carries a request to another broker, and returns when ctx ends.
	Send func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
}

// HighWatermarks sends one request to each leader, all at the same time. The result lacks the partitions without an answer.
func (l Leaders) HighWatermarks(ctx context.Context, wanted map[model.TopicPartition]struct{}) map[model.TopicPartition]int64 {
	img, byLeader := l.Local.Image(), map[int32][]model.TopicPartition{}
	for tp := range wanted {
		if p := img.Partition(tp); p != nil && p.Leader != model.NoLeader {
			byLeader[p.Leader] = append(byLeader[p.Leader], tp)
		}
	}
	ends := l.listLocal(ctx, byLeader[l.NodeID])
	delete(byLeader, l.NodeID)
	answers := make(chan map[model.TopicPartition]int64)
	for leader, partitions := range byLeader {
		go func() { answers <- l.listRemote(ctx, leader, partitions) }()
	}
	for range byLeader {
		maps.Copy(ends, <-answers)
	}
	return ends
}

// listLocal bypasses the network, because a single node often cannot reach its own advertised address.
func (l Leaders) listLocal(ctx context.Context, partitions []model.TopicPartition) map[model.TopicPartition]int64 {
	req := broker.ListOffsetsRequest{ReplicaID: model.NoLeader}
	for _, tp := range partitions {
		req.Partitions = append(req.Partitions, broker.ListOffsetsPartition{Topic: tp.Topic, Partition: tp.Partition, Timestamp: latestOffset, CurrentLeaderEpoch: model.NoEpoch})
	}
	ends := map[model.TopicPartition]int64{}
	for i, found := range l.Local.ListOffsets(ctx, req) {
		if found.Err == nil {
			ends[partitions[i]] = found.Offset
		}
	}
	return ends
}

func (l Leaders) listRemote(ctx context.Context, leader int32, partitions []model.TopicPartition) map[model.TopicPartition]int64 {
	byTopic := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, tp := range partitions {
		byTopic[tp.Topic] = append(byTopic[tp.Topic], kmsg.ListOffsetsRequestTopicPartition{Partition: tp.Partition, Timestamp: latestOffset, CurrentLeaderEpoch: model.NoEpoch})
	}
	req := &kmsg.ListOffsetsRequest{Version: listOffsetsVersion, ReplicaID: model.NoLeader}
	for topic, ps := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: ps})
	}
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
