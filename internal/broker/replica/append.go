package replica

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
)

// Appended is the result of an append.
type Appended struct {
	partition.AppendResult
	// Epoch is the leader epoch of the records.
	Epoch int32
	// SyncDue is set if the records need a sync before they are committed. The caller must call RequestSync. That is left to it so that
	// all partitions of a request can share one sync.
	SyncDue bool
}

// End returns the exclusive end of the appended records.
func (a Appended) End() int64 { return a.LastOffset + 1 }

// Append appends the batches of a client or a coordinator. With acks -1 it is refused while too few replicas are in sync.
func (r *Replica) Append(batches []byte, acks int16, o partition.AppendOptions, held *Wakeups) (Appended, error) {
	return r.append(Producer, model.NoEpoch, acks, held, func(log *partition.Partition, epoch int32) (partition.AppendResult, error) {
		use := logdir.Produce
		if o.Origin == partition.Coordinator { // It may use the disk's reserve, so that consumers can still commit their offsets.
			use = logdir.Coordinate
		}
		if err := r.Stored.Admit(use, len(batches)); err != nil {
			return partition.AppendResult{}, err
		}
		// With neither a follower nor a sync to wait for, the log commits the records in the same step.
		o.OnlyReplica = len(r.State().Replicas) < 2 && !log.Config().SyncsByCount() && !r.shared.SyncsTransactions.Load()
		return log.AppendAsLeader(batches, epoch, o)
	})
}

// AppendMarker appends an EndTxn marker, under the rule of acks -1, and requests its sync. A disk that is nearly full does not
// refuse it, because the transaction would stay open.
func (r *Replica) AppendMarker(m model.Marker) (Appended, error) {
	res, err := r.append(Producer, model.NoEpoch, -1, nil, func(log *partition.Partition, epoch int32) (partition.AppendResult, error) {
		return log.AppendMarker(m, epoch)
	})
	if res.SyncDue {
		r.RequestSync()
	}
	return res, err
}

// AppendMirrored appends the batches of a mirror at their own offsets, and requests their sync. They may have gaps below gapsBelow.
func (r *Replica) AppendMirrored(epoch int32, batches []byte, gapsBelow int64) error {
	res, err := r.append(Mirror, epoch, -1, nil, func(log *partition.Partition, _ int32) (partition.AppendResult, error) {
		if err := r.Stored.Admit(logdir.Produce, len(batches)); err != nil {
			return partition.AppendResult{}, err
		}
		log.LimitGaps(gapsBelow)
		return log.AppendAsFollower(batches, epoch)
	})
	if res.SyncDue {
		r.RequestSync()
	}
	return err
}

// MayAppendMirrored returns why AppendMirrored would be refused now.
func (r *Replica) MayAppendMirrored(epoch int32) error {
	return r.IfAdmitted(Mirror, epoch, func() error {
		if err := r.checkInSyncLocked(); err != nil {
			return err
		}
		return r.Stored.Admit(logdir.Produce, 0)
	})
}

// append runs write under the role's lock (replica.R1), and then tells all who are concerned.
func (r *Replica) append(w Writer, epoch int32, acks int16, held *Wakeups,
	write func(log *partition.Partition, epoch int32) (partition.AppendResult, error),
) (out Appended, err error) {
	r.role.RLock()
	err = r.admitLocked(w, epoch)
	if err == nil && acks == -1 {
		err = r.checkInSyncLocked()
	}
	if err != nil {
		r.role.RUnlock()
		return out, err
	}
	out.Epoch = r.role.viewLocked().Epoch
	out.AppendResult, err = write(r.Log(), out.Epoch)
	r.role.RUnlock()

	if out.Rolled { // The log may roll before it refuses a batch.
		r.flushAfterRoll(err == nil)
		r.host.Moved(Rolled)
	}
	if err != nil {
		r.Stored.HandleError(err)
		return out, err
	}
	r.notifyReaders(appended, held) // The followers copy the records while this replica syncs them.
	if out.Committed {
		r.highWatermarkAdvanced(nil, held)
	} else if out.SyncDue = r.SyncDue(); !out.SyncDue { // Otherwise Flushed does it.
		r.advanceHighWatermark(held)
	}
	return out, nil
}

// checkInSyncLocked refuses a write that asks for all replicas while too few are in sync. It comes before the append, so that the
// producer's retry stores nothing twice.
func (r *Replica) checkInSyncLocked() error {
	if len(r.State().Replicas) < 2 {
		return nil
	}
	if size, tooFew := r.inSync.belowMinimum(); tooFew {
		return fmt.Errorf("%s has %d replicas in sync, min.insync.replicas asks for %d: %w",
			r.Name, size, r.Log().Config().MinInsyncReplicas, kerr.NotEnoughReplicas)
	}
	return nil
}
