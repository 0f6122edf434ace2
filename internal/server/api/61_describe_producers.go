package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// DescribeProducers (key 61) lists a partition's active producers. Tools use it to find hanging transactions (KIP-664).
func describeProducersAPI() API {
	return API{Key: 61, Min: 0, Max: 0, serve: answer((*Service).describeProducers)}
}

func (s *Service) describeProducers(_ context.Context, r *Request, q *kmsg.DescribeProducersRequest) *kmsg.DescribeProducersResponse {
	resp := kmsg.NewPtrDescribeProducersResponse()
	source := s.Data.DescribeProducers
	id, fromCoordinator := private.AskedProducer(q)
	if fromCoordinator = fromCoordinator && s.mayCluster(r, kmsg.ACLOperationClusterAction); fromCoordinator {
		source = func(tp model.TopicPartition) ([]partition.ProducerState, error) {
			return s.Data.DescribeLeadersProducer(tp, id)
		}
	}
	for i := range q.Topics {
		qt := &q.Topics[i]
		rt := kmsg.NewDescribeProducersResponseTopic()
		rt.Topic = qt.Topic
		var refused error
		switch {
		case model.CheckTopicName(qt.Topic) != nil:
			refused = kerr.InvalidTopicException
		case !fromCoordinator && !s.mayTopic(r, kmsg.ACLOperationRead, qt.Topic):
			refused = kerr.TopicAuthorizationFailed
		}
		for _, p := range qt.Partitions {
			tp := model.TopicPartition{Topic: qt.Topic, Partition: p}
			describe := func(err error) kmsg.DescribeProducersResponseTopicPartition { return producersOf(source, tp, err) }
			rt.Partitions = append(rt.Partitions, withinLimit(s, r, func() kmsg.DescribeProducersResponseTopicPartition {
				return describe(refused)
			}, describe))
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

func producersOf(source func(model.TopicPartition) ([]partition.ProducerState, error), tp model.TopicPartition, err error,
) kmsg.DescribeProducersResponseTopicPartition {
	rp := kmsg.NewDescribeProducersResponseTopicPartition()
	rp.Partition, rp.ActiveProducers = tp.Partition, []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{}
	if err == nil {
		states, descErr := source(tp)
		err = descErr
		for _, st := range states {
			ap := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
			ap.ProducerID, ap.ProducerEpoch = st.ProducerID, int32(st.Epoch)
			ap.LastSequence, ap.LastTimestamp = st.LastSequence, st.LastTimestamp
			ap.CoordinatorEpoch, ap.CurrentTxnStartOffset = st.CoordinatorEpoch, st.TxnFirstOffset
			rp.ActiveProducers = append(rp.ActiveProducers, ap)
		}
	}
	if err != nil {
		rp.ErrorCode, rp.ErrorMessage = protocol.CodeOf(err), protocol.MessageOf(err)
	}
	return rp
}
