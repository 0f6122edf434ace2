package txncoord

import (
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// Release 0.5.0 synced the records of a transaction only at its commit, and refused the commit if a power failure had come in between. This
// release cannot make that check. So the migration of such a cluster raises the loss epoch of the coordinator's partition above all its leader
// epochs, and a transaction that was last written below the loss epoch is aborted as if its time were up (txncoord.T8).

// noteLoss follows the replay of a stored record. Until the abort is written, Shard.available refuses to commit or extend the transaction.
func (s *Shard) noteLoss(e *entry, at coordinator.Position) {
	e.mayLackRecords = e.state == Ongoing && at.LeaderEpoch < s.lossEpoch
	if e.mayLackRecords {
		s.timers.Set(&e.deadline, time.UnixMilli(0))
	}
}

func (s *Shard) abortAfterLoss(now time.Time, e *entry) coordinator.Result {
	s.o.Logger.Warn("transaction is aborted: it was open at kbroker.version 5, where a power failure may have cost some of its records",
		zap.String("transactional_id", e.id), zap.Int64("producer_id", e.producer.ID))
	return s.fence(now, e)
}
