package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
)

// InitProducerId (key 22) assigns a producer id and epoch. For a transactional id, it fences the previous producer.
func initProducerIDAPI() API {
	return API{
		Key: 22, Min: 0, Max: 5,
		Since: []string{"v3 a producer may ask for a new epoch of its id (KIP-360)", "v4 PRODUCER_FENCED", "v5 retriable transaction errors (KIP-890)"},
		serve: answer((*Service).initProducerID),
	}
}

func (s *Service) initProducerID(ctx context.Context, r *Request, q *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ProducerID, resp.ProducerEpoch = model.NoProducerID, model.NoProducerEpoch
	if err := s.checkInitProducerID(r, q); err != nil {
		resp.ErrorCode = err.Code
		return resp
	}
	if q.TransactionalID != nil {
		return s.Transactions.InitProducerID(ctx, q)
	}
	id, err := s.ProducerIDs.NextProducerID(ctx)
	if err != nil {
		s.limitedLog.Warn("no producer id could be obtained from the controller", zap.Error(err))
		resp.ErrorCode = protocol.CodeOf(err)
		return resp
	}
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return resp
}

func (s *Service) checkInitProducerID(r *Request, q *kmsg.InitProducerIDRequest) *kerr.Error {
	switch {
	case q.TransactionalID != nil && !s.may(r, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, *q.TransactionalID):
		return kerr.TransactionalIDAuthorizationFailed
	case q.TransactionalID == nil && !s.Authorizer.MayWriteAnyTopic(r.Caller()) && !s.mayCluster(r, kmsg.ACLOperationIdempotentWrite):
		return kerr.ClusterAuthorizationFailed
	case (q.ProducerID == model.NoProducerID) != (q.ProducerEpoch == model.NoProducerEpoch):
		return kerr.InvalidRequest
	case q.TransactionalID != nil && *q.TransactionalID == "":
		return kerr.InvalidRequest
	}
	return nil
}
