package dataplane

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/private"
)

// askLeaderTimeout is well below the request timeouts of producers, so that they retry with the next leader instead of giving up.
const askLeaderTimeout = 5 * time.Second

// fenced implements txncoord.Options.Fenced. Only a partition that has had a tier can have fenced a producer without its coordinator.
func (t *txnRouter) fenced(ctx context.Context, id int64, epoch int16, partitions []model.TopicPartition) (bool, error) {
	img := t.o.Image()
	byLeader := map[int32][]model.TopicPartition{}
	for _, tp := range partitions {
		if p := img.Partition(tp); p != nil && img.Topic(tp.Topic).EverTiered {
			byLeader[p.Leader] = append(byLeader[p.Leader], tp)
		}
	}
	var failed error
	for _, leader := range lists.SortedKeys(byLeader) { // One that cannot answer must not hide the others.
		latest, err := t.latestEpoch(ctx, leader, id, byLeader[leader])
		if latest > epoch {
			return true, nil
		}
		failed = cmp.Or(failed, err)
	}
	return false, failed
}

// latestEpoch returns the highest epoch that some partitions of one leader know of a producer. Beside an error, it is that of
// the partitions that have answered.
func (t *txnRouter) latestEpoch(ctx context.Context, leader int32, id int64, partitions []model.TopicPartition) (latest int16, failed error) {
	if leader == model.NoLeader {
		return 0, fmt.Errorf("%s: %w", partitions[0], kerr.LeaderNotAvailable)
	}
	if leader != t.o.Broker.NodeID {
		return t.askLatestEpoch(ctx, leader, id, partitions)
	}
	latest = model.NoProducerEpoch
	for _, tp := range partitions {
		states, err := t.plane.Broker.DescribeLeadersProducer(tp, id)
		failed = cmp.Or(failed, err)
		for _, s := range states {
			latest = max(latest, s.Epoch)
		}
	}
	return latest, failed
}

func (t *txnRouter) askLatestEpoch(ctx context.Context, leader int32, id int64, partitions []model.TopicPartition) (latest int16, failed error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	private.SetAskedProducer(req, id)
	for _, tp := range partitions {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: tp.Topic, Partitions: []int32{tp.Partition}})
	}
	ctx, cancel := context.WithTimeout(ctx, askLeaderTimeout)
	defer cancel()
	answer, err := t.o.Peers.Do(ctx, leader, req)
	if err != nil {
		return 0, err
	}
	resp, ok := answer.(*kmsg.DescribeProducersResponse)
	if !ok {
		return 0, fmt.Errorf("broker %d answered %T to DescribeProducers", leader, answer)
	}
	latest = model.NoProducerEpoch
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				failed = fmt.Errorf("%s: %w", model.TopicPartition{Topic: topic.Topic, Partition: p.Partition}, err)
			}
			for _, s := range p.ActiveProducers {
				if s.ProducerID == id {
					latest = max(latest, int16(s.ProducerEpoch))
				}
			}
		}
	}
	return latest, failed
}
