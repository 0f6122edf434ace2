package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// AddPartitionsToTxn (key 24) adds partitions to a transaction. Clients send versions up to 3. Brokers send the newer ones to
// verify or add the partitions that their clients write to (KIP-890).
func addPartitionsToTxnAPI() API {
	return API{
		Key: 24, Min: 0, Max: 5,
		Since: []string{"v2 PRODUCER_FENCED (KIP-588)", "v4 batched requests from brokers, verify-only mode (KIP-890)",
			"v5 transaction version 2 (KIP-890)"},
		Deviations: []string{"The request waits up to 100 ms for the previous transaction to complete before it returns CONCURRENT_TRANSACTIONS."},
		serve:      answer((*Service).addPartitionsToTxn),
	}
}

// addToTxnFromBrokers is the first version that is not for clients.
const addToTxnFromBrokers = 4

func (s *Service) addPartitionsToTxn(ctx context.Context, r *Request, q *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if q.Version >= addToTxnFromBrokers {
		if !s.mayCluster(r, kmsg.ACLOperationClusterAction) {
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return resp
		}
		return s.addPartitionsForBroker(ctx, q)
	}
	if errs := s.refuseAddPartitions(r, q); errs != nil {
		for i := range q.Topics {
			t := kmsg.NewAddPartitionsToTxnResponseTopic()
			t.Topic = q.Topics[i].Topic
			for _, p := range q.Topics[i].Partitions {
				rp := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
				rp.Partition, rp.ErrorCode = p, errs[model.TopicPartition{Topic: t.Topic, Partition: p}].Code
				t.Partitions = append(t.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, t)
		}
		return resp
	}
	return s.Transactions.AddPartitionsToTxn(ctx, q)
}

// addPartitionsForBroker refuses the transactions that name an unknown partition and passes the others to the coordinator.
func (s *Service) addPartitionsForBroker(ctx context.Context, q *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	img := s.Cluster.Image()
	var refused []kmsg.AddPartitionsToTxnResponseTransaction
	q.Transactions = slices.DeleteFunc(q.Transactions, func(txn kmsg.AddPartitionsToTxnRequestTransaction) (unknown bool) {
		out := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: txn.TransactionalID}
		for _, t := range txn.Topics {
			rt := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				rp := kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: kerr.OperationNotAttempted.Code}
				if img.Partition(model.TopicPartition{Topic: t.Topic, Partition: p}) == nil {
					rp.ErrorCode, unknown = kerr.UnknownTopicOrPartition.Code, true
				}
				rt.Partitions = append(rt.Partitions, rp)
			}
			out.Topics = append(out.Topics, rt)
		}
		if unknown {
			refused = append(refused, out)
		}
		return unknown
	})
	resp := s.Transactions.AddPartitionsToTxn(ctx, q)
	resp.Transactions = append(resp.Transactions, refused...)
	return resp
}

// refuseAddPartitions returns nil if every partition can be added. Otherwise none is added, and each gets an error.
func (s *Service) refuseAddPartitions(r *Request, q *kmsg.AddPartitionsToTxnRequest) map[model.TopicPartition]*kerr.Error {
	errs := map[model.TopicPartition]*kerr.Error{}
	allowed := s.may(r, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, q.TransactionalID)
	refused := !allowed // also for a request without partitions, which would begin a transaction
	img := s.Cluster.Image()
	for i := range q.Topics {
		name := q.Topics[i].Topic
		writable := allowed && !model.IsInternalTopic(name) && s.mayTopic(r, kmsg.ACLOperationWrite, name)
		for _, p := range q.Topics[i].Partitions {
			tp := model.TopicPartition{Topic: name, Partition: p}
			err := kerr.OperationNotAttempted
			switch {
			case !allowed:
				err = kerr.TransactionalIDAuthorizationFailed
			case !writable:
				err = kerr.TopicAuthorizationFailed
			case img.Partition(tp) == nil:
				err = kerr.UnknownTopicOrPartition
			}
			errs[tp] = err
			refused = refused || err != kerr.OperationNotAttempted
		}
	}
	if !refused {
		return nil
	}
	return errs
}
