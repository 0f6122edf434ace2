package txncoord

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// endRequest asks for the end of a transaction.
type endRequest struct {
	id       string
	producer coordinator.Producer
	commit   bool
	// version is that of the transaction protocol that the client speaks.
	version int16
	// askFirst refuses the commit of an inherited transaction with an inheritedError.
	askFirst bool
}

func (r *endRequest) decision() State {
	if r.commit {
		return PrepareCommit
	}
	return PrepareAbort
}

// end decides a transaction and returns the producer id and epoch that the client continues with. An ordinary commit passes the
// check at its beginning, whose case is in inherited.go.
func (s *Shard) end(now time.Time, req *endRequest, fresh int64) (coordinator.Result, coordinator.Producer, error) {
	e := s.ids[req.id]
	commitsOpen := req.commit && e != nil && e.state == Ongoing && e.producer == req.producer
	if commitsOpen && e.inherited && req.askFirst {
		return refuse(inheritedError{e.producer, e.partitions})
	}
	if req.version < epochBump {
		return s.endPlain(now, req)
	}
	return s.endBumping(now, req, fresh)
}

// endPlain serves clients that keep their epoch. A repetition looks like the EndTxn of a transaction without partitions, so it succeeds
// if it asks for the outcome that the last one had.
func (s *Shard) endPlain(now time.Time, req *endRequest) (coordinator.Result, coordinator.Producer, error) {
	e, err := s.availableTo(req.id, req.producer)
	if err != nil {
		return refuse(err)
	}
	switch {
	case e.state == Ongoing:
		t := e.next(req.decision(), now.UnixMilli())
		t.nextID, t.version = model.NoProducerID, 0
		return s.decide(req.id, t), nobody, nil
	case e.state == CompleteCommit && req.commit, e.state == CompleteAbort && !req.commit:
		return coordinator.Result{}, nobody, nil
	}
	return refuse(kerr.InvalidTxnState)
}

// endBumping serves clients whose epoch grows with every transaction (KIP-890). Say that a client ends a transaction as 7/5. The markers have
// epoch 6, so a late write of 7/5 cannot slip into the next transaction, and the client goes on as 7/6. A further EndTxn as 7/5 is then a
// repetition, and one as 7/6 is about the next transaction.
func (s *Shard) endBumping(now time.Time, req *endRequest, fresh int64) (coordinator.Result, coordinator.Producer, error) {
	// The state comes before the epoch. A repetition during the markers is told to wait, and is not taken for a fenced producer.
	e, err := s.available(req.id)
	if err != nil {
		return refuse(err)
	}
	if e.isRetry(req.producer) {
		return s.repeatEnd(now, req, e, fresh)
	}
	if err := e.check(req.producer); err != nil {
		return refuse(err)
	}
	// If no partition has joined, there is nothing to commit. An abort is decided all the same: the client may have given up on a write
	// that is still on its way, and only a new epoch keeps that from beginning a transaction later.
	if req.commit && e.state != Ongoing {
		return refuse(kerr.InvalidTxnState)
	}
	return s.decideBumping(now, req, e, fresh)
}

// isRetry reports whether p is the id and epoch that the end of the last transaction has replaced.
func (e *entry) isRetry(p coordinator.Producer) bool {
	// In Ongoing, the owner has used the present epoch already, and in Empty that comes from InitProducerId. An EndTxn before version 2
	// replaces no epoch. So in these cases the epoch before belongs to a late request, or to another client.
	if e.state == Ongoing || e.state == Empty || e.version < epochBump {
		return false
	}
	missedNewEpoch := p.ID == e.producer.ID && int32(p.Epoch)+1 == int32(e.producer.Epoch)
	missedNewID := p.ID == e.previousID && p.Epoch == lastUsableEpoch && e.producer.Epoch == 0
	return missedNewEpoch || missedNewID
}

// repeatEnd answers a client whose transaction is complete: its first answer was lost, or the coordinator has aborted the transaction.
func (s *Shard) repeatEnd(now time.Time, req *endRequest, e *entry, fresh int64) (coordinator.Result, coordinator.Producer, error) {
	switch {
	case req.commit && e.state == CompleteAbort:
		// This usually follows a timeout. Kafka Streams recovers from this error, but not from INVALID_TXN_STATE (KAFKA-20785).
		return refuse(kerr.ProducerFenced)
	case !req.commit && e.state == CompleteCommit:
		return refuse(kerr.InvalidTxnState)
	case e.producer.Epoch > lastUsableEpoch:
		// A timeout has taken the epoch that no client may get. An empty transaction brings a new producer id (txncoord.T4).
		return s.decideBumping(now, req, e, fresh)
	}
	return coordinator.Result{}, e.producer, nil
}

// decideBumping decides a transaction with the next epoch. After 7/32766, the markers have 7/32767, because partitions know the transaction
// by producer id 7, and the client goes on as 8/0.
func (s *Shard) decideBumping(now time.Time, req *endRequest, e *entry, fresh int64) (coordinator.Result, coordinator.Producer, error) {
	t := e.next(req.decision(), now.UnixMilli())
	t.nextID = model.NoProducerID
	if e.exhausted() {
		if fresh == model.NoProducerID {
			return refuse(errNeedsID)
		}
		t.nextID = fresh
	}
	if e.state != Ongoing { // An empty transaction is being aborted.
		t.startedMs = t.updatedMs
	}
	t.version, t.lastEpoch = epochBump, e.producer.Epoch
	t.producer.Epoch = nextEpoch(e.producer.Epoch)
	return s.decide(req.id, t), t.identity(), nil
}
