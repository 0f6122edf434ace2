package txncoord

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// A shard serves many transactional ids, so an operation never waits. If it lacks something, it writes nothing and returns one of four
// errors. The Coordinator then waits outside the shard, and runs the whole operation again, because the state may have changed meanwhile:
//
//	errNeedsID       assignProducer gets a producer id from the controller
//	concurrentError  retryConcurrent waits a moment for the markers of the last transaction; EndTxn leaves that to the client
//	inheritedError   Coordinator.end asks the partitions (inherited.go)
//	unsyncedError    Coordinator.end has them synced (synced.go)

// errNeedsID asks the caller to run the operation again with a new producer id.
var errNeedsID = errors.New("a new producer id is needed")

// concurrentError refuses an operation while a decided transaction is incomplete. The caller may wait for completed and retry.
type concurrentError struct{ completed <-chan struct{} }

func (concurrentError) Error() string { return kerr.ConcurrentTransactions.Message }

func (concurrentError) Unwrap() error { return kerr.ConcurrentTransactions }

// nobody is the producer in an answer that assigns none.
var nobody = coordinator.Producer{ID: model.NoProducerID, Epoch: model.NoProducerEpoch}

// refuse is the result of an operation that would have assigned a producer.
func refuse(err error) (coordinator.Result, coordinator.Producer, error) {
	return coordinator.Result{}, nobody, err
}

// available returns the entry of an id, or CONCURRENT_TRANSACTIONS while its markers are being written (txncoord.T1). A marker names no
// transaction, but ends whatever its producer has open in the partition. If the next transaction could write before the marker has arrived,
// the records of both would get one outcome.
func (s *Shard) available(id string) (*entry, error) {
	e := s.ids[id]
	switch {
	case e == nil:
		return nil, kerr.InvalidProducerIDMapping
	case e.state.decided(), e.mayLackRecords:
		return nil, concurrentError{e.completion()}
	}
	return e, nil
}

// availableTo is like available, but first refuses every producer except the current one (txncoord.T3).
func (s *Shard) availableTo(id string, p coordinator.Producer) (*entry, error) {
	if e := s.ids[id]; e != nil {
		if err := e.check(p); err != nil {
			return nil, err
		}
	}
	return s.available(id)
}

// completion returns a channel that is closed when the decided transaction is complete or the partition is lost.
func (e *entry) completion() <-chan struct{} {
	if e.completed == nil {
		e.completed = make(chan struct{})
	}
	return e.completed
}

// wake releases the requests that wait for the decided transaction to complete.
func (e *entry) wake() {
	if e.completed != nil {
		close(e.completed)
		e.completed = nil
	}
}
