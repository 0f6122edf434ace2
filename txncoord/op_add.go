package txncoord

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// Markers go only to the partitions that the coordinator knows of. Say that a late write reaches offset 100 of a partition after its
// transaction has been aborted. It would open a transaction there that nobody ends, and read_committed consumers would stay at 100 for ever.
// So before a leader appends the first batch of a transaction, it asks the coordinator. In transaction version 2, that adds the partition.
// An older client has added it itself, and the leader only verifies that.

// upcoming lists the partitions that asked to join the next transaction while the previous one was completing.
type upcoming struct {
	producer   coordinator.Producer
	partitions []model.TopicPartition
}

// addPartitions makes partitions part of the producer's transaction, beginning one when there is none. Version is that of the
// transaction protocol the client speaks.
func (s *Shard) addPartitions(now time.Time, id string, p coordinator.Producer, tps []model.TopicPartition, version int16) (coordinator.Result, error) {
	e, err := s.available(id)
	if err == nil {
		err = e.check(p)
	}
	if err != nil {
		if version >= epochBump && errors.Is(err, kerr.ConcurrentTransactions) {
			s.ids[id].queueForNext(p, tps)
		}
		return coordinator.Result{}, err
	}
	anyNew := slices.ContainsFunc(tps, func(tp model.TopicPartition) bool { return !e.has(tp) })
	if e.state == Ongoing && !anyNew { // The answer still waits until the record that has added them is committed.
		return coordinator.Result{}, nil
	}
	return s.write(id, e.withPartitions(tps, version, now.UnixMilli())), nil
}

// queueForNext remembers an early request, so that the next transaction begins in the batch that completes this one. That saves the
// waiting broker one round of replication. To the client it looks like a request whose response was lost. It needs transaction version
// 2, where the epoch proves that the request is not a late one from the ending transaction.
func (e *entry) queueForNext(p coordinator.Producer, tps []model.TopicPartition) {
	if e.version < epochBump || e.identity() != p {
		return
	}
	if e.upcoming == nil {
		e.upcoming = &upcoming{producer: p}
	}
	for _, tp := range tps {
		if !slices.Contains(e.upcoming.partitions, tp) { // clients retry
			e.upcoming.partitions = append(e.upcoming.partitions, tp)
		}
	}
}

// verifyPartitions reports for each partition whether it is part of the producer's transaction. It changes nothing.
func (s *Shard) verifyPartitions(id string, p coordinator.Producer, tps []model.TopicPartition) ([]*kerr.Error, error) {
	e, err := s.availableTo(id, p)
	if err != nil {
		return nil, err
	}
	errs := make([]*kerr.Error, len(tps))
	for i, tp := range tps {
		if !e.has(tp) {
			errs[i] = kerr.TransactionAbortable
		}
	}
	return errs, nil
}
