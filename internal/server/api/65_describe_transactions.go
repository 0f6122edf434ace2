package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol"
)

// DescribeTransactions (key 65) returns the state of transactional ids (KIP-664).
func describeTransactionsAPI() API {
	return API{Key: 65, Min: 0, Max: 0, serve: answer((*Service).describeTransactions)}
}

func (s *Service) describeTransactions(ctx context.Context, r *Request, q *kmsg.DescribeTransactionsRequest) *kmsg.DescribeTransactionsResponse {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range q.TransactionalIDs {
		describe := func() transactionState { return s.describeTransaction(ctx, r, id) }
		refuse := func(err error) transactionState { return refusedTransaction(id, err) }
		resp.TransactionStates = append(resp.TransactionStates, withinLimit(s, r, describe, refuse))
	}
	return resp
}

type transactionState = kmsg.DescribeTransactionsResponseTransactionState

func (s *Service) describeTransaction(ctx context.Context, r *Request, id string) transactionState {
	if !s.may(r, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTransactionalId, id) {
		return refusedTransaction(id, kerr.TransactionalIDAuthorizationFailed)
	}
	st := s.Transactions.Describe(ctx, id)
	st.Topics = slices.DeleteFunc(st.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
		return !s.maySeeTopic(r, t.Topic)
	})
	return st
}

func refusedTransaction(id string, err error) transactionState {
	st := kmsg.NewDescribeTransactionsResponseTransactionState()
	st.TransactionalID, st.ErrorCode = id, protocol.CodeOf(err)
	return st
}
