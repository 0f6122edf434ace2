package tiered

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/broker/compaction"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/partition"
)

// Host is what a tier needs of the other features of its replica.
type Host interface {
	// Compaction is nil only if the log could not be opened, and such a log gets no tier.
	Compaction() *compaction.Replica
	// CheckMayGiveUp implements tier.Replica.
	CheckMayGiveUp(hole partition.Damage) error
	// Refilling is called before older records are copied into the log.
	Refilling()
	// Recovered lets an elected replica lead, whose log now continues the tier. It is called without locks, and may wait.
	Recovered(leaderEpoch int32)
	// ReadBatches returns verified batches from an offset on, and the offset behind them. It waits for the store.
	ReadBatches(ctx context.Context, from int64, maxBytes int) (batches []byte, next int64, err error)
	// Report is that of replica.Host.
	Report()
}

// Replica is the tier of one log, which it may also lack. It is safe for concurrent use, and must not be copied.
type Replica struct {
	s    *Service
	core *replica.Replica
	host Host
	// partition is nil unless the topic is tiered and the log is open. It changes only while the role is held exclusively.
	partition atomic.Pointer[tier.Partition]
	download  download
	// manifestAwaited is when readers of the disk last began to wait for the manifest, or nil.
	manifestAwaited atomic.Pointer[time.Time]
}

// Init prepares a replica that has no tier yet.
func (r *Replica) Init(s *Service, core *replica.Replica, host Host) {
	r.s, r.core, r.host, r.download.r = s, core, host, r
}

// Partition returns the open tier, or nil.
func (r *Replica) Partition() *tier.Partition { return r.partition.Load() }

// Set gives the replica the tier with an ID, or none if that is zero. What was only in another tier is given up.
func (r *Replica) Set(id model.UUID) {
	if _, marked := r.core.Log().TierMark(); !marked && id.IsZero() && r.Partition() == nil {
		return
	}
	r.core.EditAlone(func(log *partition.Partition) {
		r.closeLocked()
		if mark, marked := log.TierMark(); marked && mark.Tier != id {
			if err := r.leaveLocked(log); err != nil { // It must not offer offsets that nobody has.
				log.Fail(err)
			}
		}
		if id.IsZero() {
			r.host.Compaction().SetTier(nil)
			return
		}
		origin := tier.Origin{NewLog: r.core.Stored.IsNew(), TierExisted: r.s.o.TierExisted != nil && r.s.o.TierExisted(id)}
		t := r.s.Tiers.Open(model.PartitionID{Topic: id, Partition: r.core.Name.Partition}, r.core.Name, tieredLog{r, id}, origin)
		r.partition.Store(t)
		r.host.Compaction().SetTier(t)
	})
}

// leaveLocked makes the log an ordinary one. If the disk lacks its first records, the new log start is in doubt, so it is not
// passed on and the replica gets back what any other disk has (replica.R5).
func (r *Replica) leaveLocked(log *partition.Partition) error {
	start, local := log.LogStartOffset(), log.LocalStart()
	if local > start {
		r.core.Stored.DoubtLogStart(local)
		r.s.o.Logger.Warn("the topic has left the tier, and this disk lacks its first records; those that no other disk has are gone",
			zap.Stringer("partition", r.core.Name), zap.Int64("first_offset", start), zap.Int64("last_offset", local-1))
	}
	return r.core.RunTruncation(log.By(removal.Operator("the end of the topic's tier")).LeaveTier)
}

func (r *Replica) closeLocked() {
	if t := r.partition.Swap(nil); t != nil {
		t.Close()
	}
}

// RoleChangedLocked is called from that method of replica.Host. So a deposed leader has stopped uploading before it truncates.
func (r *Replica) RoleChangedLocked(c replica.RoleChange) {
	switch t, p := r.Partition(), c.State; {
	case t == nil:
	case c.Kind == replica.Retired:
		r.closeLocked()
	case c.Kind.Leads() || c.Kind == replica.Recovering:
		unclean := len(p.Integrity.Value().Abandoned) > 0
		t.Lead(tier.Leadership{Epoch: p.LeaderEpoch, Recovering: c.Kind == replica.Recovering, Unclean: unclean, Alone: len(p.Replicas) == 1})
	default:
		t.Follow()
	}
}

// MayWriteLocked is called from that method of replica.Host. It refuses an append that could use offsets which the tier has already.
func (r *Replica) MayWriteLocked(w replica.Writer) error {
	t := r.Partition()
	switch {
	case t == nil:
	case w == replica.Producer && t.HoldsWrites():
		return fmt.Errorf("%s takes no writes until it has been compared with tiered storage: %w", r.core.Name, kerr.NotLeaderForPartition)
	case w == replica.Mirror:
		if err := t.MayBeAhead(); errors.Is(err, tier.ErrConflict) { // The mirror then stops the topic.
			return err
		}
		// A producer's write would go on without the bucket, and skip leader epochs. A mirror can wait, since the source keeps the records.
		if t.AwaitsComparison() {
			return fmt.Errorf("%s has not been compared with tiered storage yet", r.core.Name)
		}
		return t.Fenced()
	}
	return nil
}

// CheckFenced refuses records while another cluster owns the tier. It does not apply to markers, or their coordinator would wait for ever.
func (r *Replica) CheckFenced() error {
	if t := r.Partition(); t != nil && r.core.Leads() {
		return t.Fenced()
	}
	return nil
}

// RetentionAuthority narrows or widens what retention may delete from the disk, because the tier keeps the log start.
func (r *Replica) RetentionAuthority(by removal.Authority, now time.Time) removal.Authority {
	t := r.Partition()
	if t == nil {
		return by
	}
	if _, limited := t.LogStartLimit(); limited {
		return removal.None()
	}
	return t.ExtendRetention(by, now)
}

// Moved is called from that method of replica.Host. It ignores the changes that the tier makes itself, such as Segments. A failed
// download would otherwise wake its own repetition, without a pause.
func (r *Replica) Moved(m replica.Move) {
	t := r.Partition()
	if t == nil {
		return
	}
	if m.Any(replica.Synced) {
		t.Flushed() // A sealed segment is uploaded only once it is durable.
	}
	if m.Any(replica.Deleted) {
		t.LogStartMoved() // A restore from the bucket would bring the records back.
	}
	if m.Any(replica.Maintained | replica.StartConfirmed) {
		r.Wake() // The manifest follows only a log start that is confirmed.
	}
}

// Wake tells the tier that the log's settings or segments have changed.
func (r *Replica) Wake() {
	if t := r.Partition(); t != nil {
		t.Wake()
		r.CheckDownload()
	}
}
