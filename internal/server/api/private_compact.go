package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// Compact (private) has this broker's replicas of a topic compacted now.
func compactAPI() API {
	return API{Key: private.KeyCompact, At: AtBrokers, serve: answer((*Service).compact)}
}

func (s *Service) compact(_ context.Context, r *Request, q *private.CompactRequest) *private.CompactResponse {
	topic := s.Cluster.Image().TopicByID(q.TopicID)
	switch {
	case topic == nil:
		return &private.CompactResponse{ErrorCode: kerr.UnknownTopicID.Code}
	case !s.mayTopic(r, kmsg.ACLOperationAlter, topic.Name):
		return &private.CompactResponse{ErrorCode: kerr.TopicAuthorizationFailed.Code}
	}
	replicas, err := s.Compact(topic, q.Partitions)
	return &private.CompactResponse{ErrorCode: protocol.CodeOf(err), Replicas: replicas}
}
