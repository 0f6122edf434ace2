package tiered

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/partition"
)

// tieredLog is a replica as one of its tiers sees it. It implements tier.Replica.
type tieredLog struct {
	r  *Replica
	id model.UUID
}

func (t tieredLog) Log() *partition.Partition        { return t.r.core.Log() }
func (t tieredLog) ConfirmedLogStart() (int64, bool) { return t.r.core.Stored.ConfirmedLogStart() }
func (t tieredLog) HandleError(err error)            { t.r.core.Stored.HandleError(err) }
func (t tieredLog) RequestFlush()                    { t.r.core.Stored.RequestFlush() }
func (t tieredLog) CompactedOffset() int64           { return t.r.core.Stored.CompactedOffset() }
func (t tieredLog) TierFloor() int64                 { return t.r.core.State().Integrity.Value().TierFloor }
func (t tieredLog) Erased() *erased.List             { return t.r.host.Compaction().Erased() }

func (t tieredLog) CheckMayGiveUp(hole partition.Damage) error { return t.r.host.CheckMayGiveUp(hole) }

func (t tieredLog) ReleasedOffset() int64 {
	if permit := t.r.s.o.Applied().Removal(t.r.core.PartitionID()); permit != nil {
		return permit.Below
	}
	return 0
}

func (t tieredLog) ManifestChanged() {
	t.r.host.Compaction().Check()
	t.r.CheckDownload() // The object at which a download has stopped may be replaced.
}

func (t tieredLog) Change(fn func(*partition.Partition) error) error {
	_, err := t.edit(replica.Tier, model.NoEpoch, fn)
	return err
}

// Recover lets an elected replica lead once fn has made its log continue the tier.
func (t tieredLog) Recover(leaderEpoch int32, fn func(*partition.Partition) error) error {
	moved, err := t.edit(replica.TierRecovery, leaderEpoch, func(log *partition.Partition) error {
		return t.r.core.RunTruncation(func() error { return fn(log) })
	})
	if moved.Any(replica.Truncated) {
		t.r.s.o.Logs.Checkpoint() // A crash must not apply the old recovery point to new records (logstore.L2).
	}
	if err == nil {
		t.r.host.Recovered(leaderEpoch)
	}
	return err
}

// edit is one of the log's jobs. It refuses a tier that the replica has given up. That cannot happen while fn runs, because Set needs the role.
func (t tieredLog) edit(w replica.Writer, epoch int32, fn func(*partition.Partition) error) (moved replica.Move, err error) {
	core := t.r.core
	err = core.Stored.Do(t.r.s.ctx, logstore.Tier, func(context.Context) (err error) {
		moved, err = core.Edit(w, epoch, func(log *partition.Partition) error {
			if own := t.r.Partition(); own == nil || own.ID().Topic != t.id {
				return fmt.Errorf("%s has left this tier: %w", core.Name, kerr.NotLeaderForPartition)
			}
			return fn(log)
		})
		return err
	})
	return moved, err
}
