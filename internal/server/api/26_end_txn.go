package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// EndTxn (key 26) commits or aborts a transaction.
func endTxnAPI() API {
	return API{
		Key: 26, Min: 0, Max: 5,
		Since: []string{"v2 PRODUCER_FENCED (KIP-588)", "v4 TRANSACTION_ABORTABLE (KIP-890)", "v5 the producer's next epoch (KIP-890)"},
		Deviations: []string{"After a change of coordinator, the commit of an open transaction gets COORDINATOR_LOAD_IN_PROGRESS " +
			"until its tiered partitions have leaders."},
		serve: answer((*Service).endTxn),
	}
}

func (s *Service) endTxn(ctx context.Context, r *Request, q *kmsg.EndTxnRequest) *kmsg.EndTxnResponse {
	if !s.may(r, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, q.TransactionalID) {
		resp := kmsg.NewPtrEndTxnResponse()
		resp.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
		resp.ProducerID, resp.ProducerEpoch = model.NoProducerID, model.NoProducerEpoch
		return resp
	}
	return s.Transactions.EndTxn(ctx, q)
}
