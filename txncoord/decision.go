package txncoord

import (
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// Every transaction ends in three steps, whoever ends it: decide writes the outcome, deliver has the markers sent, and Complete frees the id.

// Decision is a transaction whose outcome is committed in the log and has to reach its partitions.
type Decision struct {
	TransactionalID string
	// Producer is the one whose transaction ends, with the epoch that the markers carry.
	Producer   coordinator.Producer
	Commit     bool
	Version    int16
	Partitions []model.TopicPartition
}

// decide writes the outcome of a transaction, and delivers it only once that record is committed (txncoord.T1). Say that partition x got
// a COMMIT marker at once, and that this broker then failed with the only copy of the decision. The next coordinator would find the
// transaction open and abort it in partition y, and consumers would read half of it.
func (s *Shard) decide(id string, t *txn) coordinator.Result {
	r := s.write(id, t)
	r.Then = s.deliverWhenCommitted(id, t.producer)
	return r
}

// deliverWhenCommitted keeps waiting after a timeout, although the client has got an error. The decision is in the log and may still be
// committed, and then no other request would send its markers (txncoord.T5).
func (s *Shard) deliverWhenCommitted(id string, p coordinator.Producer) func(time.Time, error) coordinator.Result {
	return func(_ time.Time, err error) coordinator.Result {
		e := s.ids[id]
		if e == nil || !e.state.decided() || e.producer != p {
			return soft() // The append has failed, so the transaction is still open.
		}
		if err != nil {
			return coordinator.Result{Then: s.deliverWhenCommitted(id, p)}
		}
		s.deliver(e)
		return soft()
	}
}

// deliver starts sending the markers of a decided transaction.
func (s *Shard) deliver(e *entry) {
	if e == nil || !e.state.decided() {
		return
	}
	s.o.Deliver(Decision{
		TransactionalID: e.id, Producer: e.producer, Commit: e.state == PrepareCommit, Version: e.version, Partitions: e.partitions,
	})
}

// Complete ends a decided transaction whose markers are all written. It also begins the next transaction if partitions are waiting to
// join it (op_add.go). It is idempotent, and p keeps a late call from completing a later transaction.
func (s *Shard) Complete(now time.Time, id string, p coordinator.Producer) coordinator.Result {
	e := s.ids[id]
	if e == nil || !e.state.decided() || e.producer != p {
		return soft()
	}
	t := e.next(CompleteAbort, now.UnixMilli())
	if e.state == PrepareCommit {
		t.state = CompleteCommit
	}
	t.producer, t.nextID, t.partitions = e.identity(), model.NoProducerID, nil
	s.o.Stats.completed(t.state)
	if u := e.upcoming; u != nil && t.check(u.producer) == nil {
		return s.write(id, t, t.withPartitions(u.partitions, epochBump, now.UnixMilli()))
	}
	return s.write(id, t)
}

// timedOut aborts a transaction that was open for too long, because read_committed consumers cannot read past its first record. The time
// counts from its first partition, and a new coordinator does not restart it. The log may refuse the decision, so the timer stays armed
// until the decision is replayed.
//
// The timer is an operation like any other, so if it meets a commit, the first of the two to run decides. After the commit, there is nothing
// open to abort. After the timer, the commit has an old epoch, and ends with PRODUCER_FENCED in every transaction version.
func (s *Shard) timedOut(now time.Time, e *entry) coordinator.Result {
	if e.state != Ongoing {
		return soft()
	}
	s.timers.Set(&e.deadline, now.Add(s.o.Config.AbortInterval))
	if e.mayLackRecords {
		return s.abortAfterLoss(now, e)
	}
	s.o.Logger.Info("transaction is aborted: it was open for longer than its producer's transaction.timeout.ms",
		zap.String("transactional_id", e.id), zap.Int64("producer_id", e.producer.ID), zap.Int32("timeout_ms", e.timeoutMs))
	s.o.Stats.timeouts.Add(1)
	return s.fence(now, e)
}

// fence aborts an open transaction without its producer, and raises the epoch in the same record. Say that a client has written a as 7/5,
// and does not know of the abort. With epoch 5 still valid, its write of b would begin another transaction, and it would commit b without a.
func (s *Shard) fence(now time.Time, e *entry) coordinator.Result {
	t := e.next(PrepareAbort, now.UnixMilli())
	// As in Kafka, the client may recover from this only from transaction version 2 on, and only until another one initializes the id.
	t.lastEpoch = model.NoProducerEpoch
	if s.o.Version() >= epochBump {
		t.lastEpoch = e.producer.Epoch
	}
	t.producer.Epoch = nextEpoch(e.producer.Epoch)
	return s.decide(e.id, t)
}

// Loaded implements coordinator.Shard. It resumes the transactions that an earlier coordinator has decided but not completed (txncoord.T5).
// The log does not say which markers were written, so all are sent again. A second marker ends nothing, because the id has begun no other
// transaction. The load may have read decisions that are not committed yet, so the markers wait for that as in decide. doc.go says
// what stops those that the earlier coordinator still has on their way.
func (s *Shard) Loaded(now time.Time) coordinator.Result {
	s.timers.Set(&s.expiry, now.Add(s.o.Config.ExpireInterval))
	left := map[string]coordinator.Producer{}
	var watched []string
	for id, e := range s.ids {
		e.inherited = e.state == Ongoing
		if e.inherited && s.watch != nil {
			watched = append(watched, id)
		}
		if e.state.decided() { // mutant: no-marker-recovery
			left[id] = e.producer
		}
	}
	lists.Sort(watched) // The log must not depend on map order.
	for _, id := range watched {
		s.watch(id, now.Add(firstInheritedCheck))
	}
	return coordinator.Result{Then: s.resumeDeliveries(left)}
}

// resumeDeliveries delivers only the decisions that were found by the load. Later decisions start their own delivery. A duplicate
// delivery could send markers while the next transaction is open, which would end it.
func (s *Shard) resumeDeliveries(left map[string]coordinator.Producer) func(time.Time, error) coordinator.Result {
	return func(_ time.Time, err error) coordinator.Result {
		if err != nil {
			return coordinator.Result{Then: s.resumeDeliveries(left)}
		}
		for _, id := range lists.SortedKeys(left) {
			if e := s.ids[id]; e != nil && e.producer == left[id] {
				s.deliver(e)
			}
		}
		return soft()
	}
}

// Unloaded implements coordinator.Shard.
func (s *Shard) Unloaded() {
	for _, e := range s.ids {
		s.o.Stats.added(e.state, -1)
		s.memory.Add(-e.bytes())
		e.wake()
	}
	s.ids = nil
	s.o.Abandon()
}
