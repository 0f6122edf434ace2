package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/txncoord"
)

// Transactions asks the coordinator of a transactional id to verify that partitions are in the open transaction, or to add them. Join
// returns one error per partition. It must be safe for concurrent use.
type Transactions interface {
	Join(ctx context.Context, m *txncoord.Membership) []error
}

// abortableErrors is the first Produce version whose clients know TRANSACTION_ABORTABLE (KIP-890).
const abortableErrors = 11

// txnCheck is the coordinator's verdict on one partition of a Produce request.
type txnCheck struct {
	producer.Verification
	// log is where the verification began. Its guard means nothing to another log.
	log *partition.Partition
	err error
	// confirmed is set if the coordinator has just answered that the partition is in the transaction.
	confirmed bool
}

// explain returns the error for a refused append. If the log was replaced during the verification, as at the end of a move between
// directories, the producer has done nothing wrong, and INVALID_TXN_STATE would be fatal to it.
func (c *txnCheck) explain(err error, r *hosted) error {
	if errors.Is(err, kerr.InvalidTxnState) && c.log != nil && c.log != r.Log() {
		return fmt.Errorf("the log of %s was opened again while the transaction was looked up: %w", r.Name, kerr.NotEnoughReplicas)
	}
	return err
}

// verifyTxn asks the coordinator, in one call, about the partitions in which the request begins a transaction. It runs before any append,
// because a late request must not open a transaction that is never ended (KIP-890). The connection waits meanwhile, which keeps later
// batches in order. The result is nil if no check applies. Newer clients rely on this call to add their partitions, so it is made for them
// even if verification is off.
func (b *Broker) verifyTxn(ctx context.Context, req *ProduceRequest) []txnCheck {
	required := b.Config().Transactions.VerifyPartitions
	if b.o.Transactions == nil || req.TransactionalID == nil && !anyTransactional(req) || !required && !req.ImplicitAdd {
		return nil
	}
	out := make([]txnCheck, len(req.Partitions))
	m := txncoord.Membership{VerifyOnly: !req.ImplicitAdd, EpochBump: req.ImplicitAdd}
	if req.TransactionalID != nil {
		m.TransactionalID = *req.TransactionalID
	}
	var asked []int
	for i := range req.Partitions {
		out[i].Required = required
		tp, sender, needed := b.beginsTransaction(req, i, &out[i])
		switch {
		case !needed || m.TransactionalID == "":
		case len(asked) > 0 && sender != m.Producer:
			out[i].err = fmt.Errorf("the request is of producers %d and %d: %w", m.Producer.ID, sender.ID, kerr.InvalidProducerIDMapping)
		default:
			m.Producer, m.Partitions = sender, append(m.Partitions, tp)
			asked = append(asked, i)
		}
	}
	if len(asked) == 0 {
		return out
	}
	for k, err := range b.o.Transactions.Join(ctx, &m) {
		out[asked[k]].confirmed = err == nil
		if err != nil {
			out[asked[k]].err = fmt.Errorf("%s is not part of transaction %q: %w", m.Partitions[k], m.TransactionalID, txnVerificationError(err, req))
		}
	}
	return out
}

func anyTransactional(req *ProduceRequest) bool {
	for i := range req.Partitions {
		if h, err := record.ParseHeader(req.Partitions[i].Records); err == nil && h.IsTransactional() {
			return true
		}
	}
	return false
}

// beginsTransaction reports whether the coordinator must be asked about a partition. It leaves the errors of the batch to the append.
func (b *Broker) beginsTransaction(req *ProduceRequest, i int, e *txnCheck) (tp model.TopicPartition, sender coordinator.Producer, needed bool) {
	p := &req.Partitions[i]
	h, err := record.ParseHeader(p.Records)
	if err != nil || !h.IsTransactional() {
		return tp, sender, false
	}
	r, err := b.produceTarget(req, p)
	if err == nil {
		err = r.CheckLeaderEpoch(model.NoEpoch, true)
	}
	if err != nil {
		e.err = err // the broker may lead by the time of the append, and the batch is not verified
		return tp, sender, false
	}
	e.log = r.Log()
	e.Guard, needed, e.err = e.log.StartVerification(h.ProducerID, h.ProducerEpoch, h.BaseSequence, req.ImplicitAdd, time.Now())
	return r.Name, coordinator.Producer{ID: h.ProducerID, Epoch: h.ProducerEpoch}, needed && e.err == nil
}

// txnVerificationError translates a coordinator's error for a Produce response. Clients would not retry the coordinator's own codes there.
func txnVerificationError(err error, req *ProduceRequest) error {
	switch {
	case errors.Is(err, kerr.ProducerFenced):
		return fmt.Errorf("%w: %w", kerr.InvalidProducerEpoch, err)
	case errors.Is(err, kerr.TransactionAbortable) && req.Version < abortableErrors:
		return fmt.Errorf("%w: %w", kerr.InvalidTxnState, err)
	case errors.Is(err, kerr.ConcurrentTransactions) && req.ImplicitAdd:
		return err
	}
	for _, e := range []error{kerr.ConcurrentTransactions, kerr.NetworkException, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator} {
		if errors.Is(err, e) {
			return fmt.Errorf("%w: the transaction cannot be looked up now: %w", kerr.NotEnoughReplicas, err)
		}
	}
	return err
}
