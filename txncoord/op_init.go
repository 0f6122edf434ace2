package txncoord

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// Two kinds of client send InitProducerId. Say that the transactional id has producer id 7 at epoch 5:
//
//	the client sends   it is                                   it gets
//	nothing            new, and takes the id over              7/6, which fences whoever has 7/5
//	7/5                the owner, recovering from an error     7/6, which voids its own requests that are still on their way (KIP-360)
//	7/4                the owner, which has not heard of 7/5   7/5 again; txn.lastEpoch is 4 in this case
//	7/4                a client that was replaced              PRODUCER_FENCED; txn.lastEpoch is not 4
//
// Were the last one given an epoch, it would fence its successor, and go on from a position in its input that is out of date.
// testdata/stories/recover.txt and fencing.txt play these cases.

// initRequest asks for the identity of a producer.
type initRequest struct {
	id        string
	timeoutMs int32
	// expected is the id and epoch of a client that wants to recover. It is nil for a new client.
	expected *coordinator.Producer
}

// initProducer returns the id and epoch that a client goes on with. fresh is an unused producer id, or NoProducerID.
// If it has to abort a transaction first, it returns nobody, and the caller repeats it. So a new client that finds 7/5 open gets 7/7, because
// the markers take epoch 6. If those take longer than completionWait, it gets CONCURRENT_TRANSACTIONS, and asks again.
func (s *Shard) initProducer(now time.Time, req *initRequest, fresh int64) (coordinator.Result, coordinator.Producer, error) {
	e, recovers := s.ids[req.id], req.expected != nil
	switch {
	case e == nil:
		// The id is new or has expired. There is nobody to fence, so it does not matter what the client has had.
		return s.initFirst(now, req, fresh)
	case e.state.decided():
		// If a write of the new epoch reached a partition before the marker, the marker would be refused as too old (txncoord.T1).
		return refuse(concurrentError{e.completion()})
	case recovers && !e.isOwnedBy(*req.expected):
		return refuse(kerr.ProducerFenced)
	case e.state == Ongoing:
		// Nobody can know whether the open transaction has all its records, and read_committed consumers wait at its first one.
		return s.fence(now, e), nobody, nil
	case recovers && req.expected.Epoch != e.producer.Epoch && e.producer.Epoch <= lastUsableEpoch:
		// The present epoch was made for this client, by a request whose answer was lost or by the abort of its transaction. It gets that
		// one, and everything by which it was recognized stays, because this answer may be lost too.
		t := e.next(Empty, now.UnixMilli())
		t.previousID = e.previousID
		return s.initialized(now, req, t)
	}
	return s.initNext(now, req, e, fresh)
}

// isOwnedBy reports whether a client that wants to recover is the last one that has initialized the id (txncoord.T3).
func (t *txn) isOwnedBy(p coordinator.Producer) bool {
	if t.state == Ongoing {
		// The owner has begun this transaction with the present epoch, so any other request is late. Kafka aborts it all the same.
		return p == t.producer
	}
	// A client at 7/32766 may not have heard that it goes on as 8/0.
	missedNewID := p.ID == t.previousID && p.Epoch >= lastUsableEpoch
	if p.ID != t.producer.ID && !missedNewID {
		return false
	}
	missedNewEpoch := t.lastEpoch != model.NoProducerEpoch && p.Epoch == t.lastEpoch
	return p.Epoch == t.producer.Epoch || missedNewEpoch
}

func (s *Shard) initFirst(now time.Time, req *initRequest, fresh int64) (coordinator.Result, coordinator.Producer, error) {
	if fresh == model.NoProducerID {
		return refuse(errNeedsID)
	}
	return s.initialized(now, req, &txn{
		producer: coordinator.Producer{ID: fresh}, previousID: model.NoProducerID, nextID: model.NoProducerID, lastEpoch: model.NoProducerEpoch,
	})
}

// initNext assigns the next epoch, or epoch 0 of a new producer id if there is none (txncoord.T4).
func (s *Shard) initNext(now time.Time, req *initRequest, e *entry, fresh int64) (coordinator.Result, coordinator.Producer, error) {
	t := e.next(Empty, now.UnixMilli())
	switch {
	case !e.exhausted():
		t.producer.Epoch++
	case fresh == model.NoProducerID:
		return refuse(errNeedsID)
	default:
		t.producer = coordinator.Producer{ID: fresh}
	}
	// A client that recovers may have to repeat its request with the epoch that it has now. After a new client, that epoch belongs to the
	// one that it has replaced.
	t.lastEpoch = model.NoProducerEpoch
	if req.expected != nil {
		t.lastEpoch = e.producer.Epoch
	}
	return s.initialized(now, req, t)
}

// initialized writes t as an id without a transaction, and returns its producer.
func (s *Shard) initialized(now time.Time, req *initRequest, t *txn) (coordinator.Result, coordinator.Producer, error) {
	t.state, t.partitions, t.startedMs = Empty, nil, -1
	t.timeoutMs, t.updatedMs = req.timeoutMs, now.UnixMilli()
	return s.write(req.id, t), t.producer, nil
}
