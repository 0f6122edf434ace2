package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
)

// DescribeErasure (private) tells the command line and other brokers where deleted values may remain.
func describeErasureAPI() API {
	return API{Key: private.KeyDescribeErasure, At: AtBrokers, LongPoll: true, serve: answer((*Service).describeErasure)}
}

func (s *Service) describeErasure(ctx context.Context, r *Request, q *private.DescribeErasureRequest) *private.DescribeErasureResponse {
	needs := kmsg.ACLOperationDescribe
	if q.OwnCopies {
		needs = kmsg.ACLOperationClusterAction
	}
	if !s.mayCluster(r, needs) {
		return &private.DescribeErasureResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	}
	result, err := s.Erasure(ctx, q.OwnCopies, q.Query, func(op kmsg.ACLOperation, topic string) bool {
		return s.mayQuietly(r, op, kmsg.ACLResourceTypeTopic, topic)
	})
	return &private.DescribeErasureResponse{ErrorCode: protocol.CodeOf(err), ErrorMessage: protocol.MessageOf(err), Result: result}
}
