package txncoord

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// The request versions that introduced a feature.
const (
	initFenced    = 4 // PRODUCER_FENCED is known to clients
	otherFenced   = 2 // the same for the other requests
	addBatched    = 4 // many transactions at once, from brokers
	addEpochBump  = 5
	endsWithEpoch = 5
)

// codeOf returns the error code for a request version. fenced is the first version that knows PRODUCER_FENCED.
func codeOf(err error, version, fenced int16) int16 {
	return versionedCode(coordinator.ErrorOf(err), version, fenced)
}

// versionedCode is codeOf for an error that has already been translated for clients.
func versionedCode(e *kerr.Error, version, fenced int16) int16 {
	switch {
	case e == nil:
		return 0
	case e == kerr.ProducerFenced && version < fenced:
		return kerr.InvalidProducerEpoch.Code
	}
	return e.Code
}

// InitProducerID handles InitProducerId 0-5 of producers with a transactional id, which is not empty.
func (c *Coordinator) InitProducerID(ctx context.Context, q *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.Version, resp.ProducerID, resp.ProducerEpoch = q.Version, model.NoProducerID, model.NoProducerEpoch
	if t := q.TransactionTimeoutMillis; t <= 0 || int64(t) > c.o.Config.MaxTimeout.Milliseconds() {
		resp.ErrorCode = kerr.InvalidTransactionTimeout.Code
		return resp
	}
	req := &initRequest{id: *q.TransactionalID, timeoutMs: q.TransactionTimeoutMillis}
	if q.ProducerID != model.NoProducerID {
		req.expected = &coordinator.Producer{ID: q.ProducerID, Epoch: q.ProducerEpoch}
	}
	p, err := c.initProducer(ctx, req)
	resp.ErrorCode = codeOf(err, q.Version, initFenced)
	if err == nil {
		resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
	}
	return resp
}

// initProducer runs Shard.initProducer until it assigns a producer. With an open transaction, the first run aborts that, the second waits
// for its markers, and the third assigns the epoch.
func (c *Coordinator) initProducer(ctx context.Context, req *initRequest) (p coordinator.Producer, err error) {
	err = c.retryConcurrent(ctx, func() error {
		for {
			p, err = c.assignProducer(ctx, req.id, func(s *Shard, now time.Time, fresh int64) (coordinator.Result, coordinator.Producer, error) {
				if s.ids[req.id] == nil && !c.admitNewID(s, req.id) {
					return coordinator.Result{}, coordinator.Producer{}, kerr.PolicyViolation
				}
				return s.initProducer(now, req, fresh)
			})
			if err != nil || p.ID != model.NoProducerID {
				return err
			}
			// An open transaction was aborted: the next attempt waits for its end.
		}
	})
	return p, err
}

// admitNewID logs why it refuses an id, because the response has no field for that.
func (c *Coordinator) admitNewID(s *Shard, id string) bool {
	if limit := c.limit(); s.memory.Reached(limit) {
		c.limitedLog.Warn("the transaction coordinator is full and refuses new transactional ids: "+
			"reuse ids, lower transactional.id.expiration.ms, or raise transaction.coordinator.max.bytes",
			zap.String("transactional_id", id), zap.Int64("limit", limit))
		return false
	}
	if c.o.AdmitID == nil {
		return true
	}
	err := c.o.AdmitID()
	if err != nil {
		c.limitedLog.Warn("the transaction coordinator refuses new transactional ids", zap.String("transactional_id", id), zap.Error(err))
	}
	return err == nil
}

// EndTxn handles EndTxn 0-5.
func (c *Coordinator) EndTxn(ctx context.Context, q *kmsg.EndTxnRequest) *kmsg.EndTxnResponse {
	resp := kmsg.NewPtrEndTxnResponse()
	resp.Version, resp.ProducerID, resp.ProducerEpoch = q.Version, model.NoProducerID, model.NoProducerEpoch
	if q.TransactionalID == "" {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	req := &endRequest{id: q.TransactionalID, producer: coordinator.Producer{ID: q.ProducerID, Epoch: q.ProducerEpoch}, commit: q.Commit}
	if q.Version >= endsWithEpoch {
		req.version = epochBump
	}
	req.askFirst = c.o.Fenced != nil
	p, err := c.end(ctx, req)
	resp.ErrorCode = codeOf(err, q.Version, otherFenced)
	if err == nil {
		resp.ProducerID, resp.ProducerEpoch = p.ID, p.Epoch
	}
	return resp
}

// end decides a transaction. One that the load has found open may come from a backup, and its partitions may know better (txncoord.T6).
func (c *Coordinator) end(ctx context.Context, req *endRequest) (coordinator.Producer, error) {
	op := func(s *Shard, now time.Time, fresh int64) (coordinator.Result, coordinator.Producer, error) {
		return s.end(now, req, fresh)
	}
	p, err := c.assignProducer(ctx, req.id, op)
	if inherited, ok := errors.AsType[inheritedError](err); ok {
		// An earlier attempt of this commit may have succeeded meanwhile, and its markers have a later epoch too. So the answer
		// always comes from the state of the transaction.
		if err := c.abortIfFenced(ctx, req.id, inherited); err != nil {
			c.limitedLog.Info("a commit waits for the leader of a tiered partition", zap.String("transactional_id", req.id), zap.Error(err))
			return p, kerr.CoordinatorLoadInProgress
		}
		req.askFirst = false
		p, err = c.assignProducer(ctx, req.id, op)
	}
	return p, err
}
