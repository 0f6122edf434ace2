package txncoord

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
)

// This file serves only a cluster at kbroker.version 5, where a replica may run release 0.5.0. Such a replica syncs a transaction's
// records only at a sync marker. At every other level, Durability names no partitions and no loss epochs. At later levels,
// replicas have synced whatever they acknowledge of such a transaction.
//
// A mixed transaction has records in a topic that does not sync, and records or offsets of a topic with flush.messages=1. The synced
// part and the decision survive any power failure, so the commit first makes the rest durable (txncoord.T8).

// Durability tells a coordinator which topics sync their records. Safe for concurrent use.
type Durability interface {
	// Unsynced returns the partitions of a transaction that would need sync markers, in order, and whether the transaction also writes to a
	// synced topic. It returns none while the cluster uses no sync markers. It does not block.
	Unsynced(partitions []model.TopicPartition) (unsynced []model.TopicPartition, writesSynced bool)
	// HasSyncedOffsets reports whether a producer's open transaction may have offsets of a synced topic in a partition of the offsets topic.
	HasSyncedOffsets(ctx context.Context, producerID int64, partition int32) bool
	// LossEpoch returns a number that changes whenever a partition may have lost acknowledged records. It does not block.
	LossEpoch(tp model.TopicPartition) int32
}

// syncWait is well below the request timeouts of producers, so that they repeat a commit instead of giving up.
const syncWait = 5 * time.Second

// unsyncedError asks the caller to run prepareCommit, and then to repeat the operation.
type unsyncedError struct {
	txn        *txn
	partitions []model.TopicPartition
	// mixed is false if that depends on the transaction's offsets.
	mixed bool
}

func (unsyncedError) Error() string { return "the transaction has records that may not be durable" }

func (unsyncedError) Unwrap() error { return kerr.ConcurrentTransactions }

// preparedCommit is the result of prepareCommit. It holds only for that very state of the transaction.
type preparedCommit struct {
	txn *txn
	// synced are the partitions that have committed a sync marker. There are none unless the transaction is mixed.
	synced []model.TopicPartition
}

func holdsOffsets(tp model.TopicPartition) bool { return tp.Topic == model.GroupMetadataTopic }

// mayBeMixed returns the work for the commit of a transaction, or false if it is certain that there is none.
func (s *Shard) mayBeMixed(t *txn) (unsyncedError, bool) {
	if s.durability == nil {
		return unsyncedError{}, false
	}
	unsynced, mixed := s.durability.Unsynced(t.partitions)
	return unsyncedError{t, unsynced, mixed}, len(unsynced) > 0 && (mixed || slices.ContainsFunc(t.partitions, holdsOffsets))
}

// prepareCommit makes the records of a mixed transaction durable on all in-sync replicas.
func (c *Coordinator) prepareCommit(ctx context.Context, id string, open unsyncedError) (preparedCommit, error) {
	hasSyncedOffsets := func(tp model.TopicPartition) bool {
		return holdsOffsets(tp) && c.o.Durability.HasSyncedOffsets(ctx, open.txn.producer.ID, tp.Partition)
	}
	if !open.mixed && !slices.ContainsFunc(open.txn.partitions, hasSyncedOffsets) {
		return preparedCommit{txn: open.txn}, nil
	}
	written := loop.NewHint()
	d := &delivery{Decision: Decision{TransactionalID: id, Partitions: open.partitions, unsynced: open.partitions}, home: c.PartitionFor(id), written: written}
	c.sender.send(d)
	c.loops.Sleep(ctx, syncWait, written)
	if missing := c.sender.withdraw(d); len(missing) > 0 {
		c.limitedLog.Warn("a commit waits for a partition to sync its records, because the transaction includes a topic with flush.messages=1; "+
			"bring back the partition's leader and in-sync replicas before the transaction times out",
			zap.String("transactional_id", id), zap.Stringer("partition", missing[0]), zap.Int("partition_count", len(missing)))
		return preparedCommit{}, kerr.CoordinatorLoadInProgress
	}
	return preparedCommit{open.txn, open.partitions}, nil
}

// checkDurable precedes the decision to commit an open transaction. It returns an error unless that may be written.
func (s *Shard) checkDurable(e *entry, prepared preparedCommit) error {
	if prepared.txn != e.txn {
		if open, ok := s.mayBeMixed(e.txn); ok {
			return open
		}
		return nil
	}
	// For example, a partition acknowledges offsets 10 to 19 in leader epoch 4, and all its replicas lose power. In epoch 6 the sync
	// marker gets offset 10. Neither the log nor the producer can tell that records are missing, but the loss epoch is now 6.
	for _, tp := range prepared.synced {
		if s.durability.LossEpoch(tp) > e.lossEpochAtJoin(tp) {
			s.o.Logger.Warn("a transaction cannot be committed: it includes a topic with flush.messages=1, and an unsynced partition may have lost "+
				"its records in a crash of all in-sync replicas", zap.String("transactional_id", e.id), zap.Stringer("partition", tp))
			return kerr.TransactionAbortable
		}
	}
	return nil
}

// needSyncMarkers returns the partitions in which a sync marker must follow the marker of a decided transaction. Replicas sync ABORT
// markers without being asked.
func (s *Shard) needSyncMarkers(e *entry) []model.TopicPartition {
	if e.state != PrepareCommit || e.notMixed {
		return nil
	}
	if open, ok := s.mayBeMixed(e.txn); ok {
		return open.partitions
	}
	return nil
}

// withJoined is txn.withPartitions, and notes the loss epochs of the new partitions.
func (s *Shard) withJoined(t *txn, tps []model.TopicPartition, version int16, now time.Time) *txn {
	n := t.withPartitions(tps, version, now.UnixMilli())
	if s.durability == nil {
		return n
	}
	for i, tp := range n.partitions {
		epoch := t.lossEpochAtJoin(tp)
		if !t.has(tp) {
			epoch = s.durability.LossEpoch(tp)
		}
		if epoch == 0 {
			continue
		}
		if n.lossEpochs == nil {
			n.lossEpochs = make([]int32, len(n.partitions))
		}
		n.lossEpochs[i] = epoch
	}
	return n
}

func (t *txn) lossEpochAtJoin(tp model.TopicPartition) int32 {
	if t.lossEpochs == nil {
		return 0
	}
	if i, found := slices.BinarySearchFunc(t.partitions, tp, comparePartitions); found {
		return t.lossEpochs[i]
	}
	return 0
}
