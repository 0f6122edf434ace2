package broker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/stamps"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/partition"
)

func (b *Broker) newTiers() *tier.Manager {
	return tier.New(tier.Options{
		NodeID: b.o.NodeID, Store: b.o.TierStore, Config: func() *config.Tier { return &b.Config().Tier },
		Logger: b.log.Named("tier"), Scheduler: b.o.Scheduler, ClockTrusted: b.ClockTrusted, RetentionTime: b.o.RetentionTime,
		Cluster: func() metadata.TierStore { return b.newest.Load().TierStore() }, Reelect: b.reelect,
		Image: b.newest.Load, Propose: b.propose, Stamps: b.stamps,
		GaveUp: b.reportGivenUp,
	})
}

func (b *Broker) newStamps() *stamps.Keeper {
	return stamps.New(stamps.Options{
		NodeID: b.o.NodeID, Store: b.o.TierStore, Image: b.newest.Load, Propose: b.propose, BeforeVerdict: b.o.BeforeTierVerdict,
		Loops: &b.loops, Logger: b.log.Named("tier"),
	})
}

// AwaitTierVerdict waits a moment until the cluster knows whether it was restarted or restored.
func (b *Broker) AwaitTierVerdict(ctx context.Context) {
	if b.o.TierStore != nil {
		b.stamps.Await(ctx)
	}
}

func (b *Broker) propose(ctx context.Context, r metadata.Record) error {
	ctx, cancel := context.WithTimeout(ctx, b.Config().Tier.Timeout)
	defer cancel()
	return b.o.ProposeRecord(ctx, r)
}

// reelect implements tier.Options.Reelect.
func (b *Broker) reelect(ctx context.Context, tp model.TopicPartition, e tier.Reelection) error {
	img := b.newest.Load()
	p := img.Partition(tp)
	if p == nil || p.Leader != b.o.NodeID || p.LeaderEpoch != e.Epoch || b.o.ProposeRecord == nil {
		return tier.ErrNotLeader
	}
	want := metadata.Partition{Leader: p.Leader, LeaderEpoch: e.Wanted, PartitionEpoch: p.PartitionEpoch, Recovering: e.Recovering}
	if !e.RenewFollowers {
		want.Replicas, want.Directories, want.Incarnations = p.Replicas, p.Directories, p.Incarnations
	}
	return b.propose(ctx, &metadata.PartitionRecord{TopicID: img.Topic(tp.Topic).ID, Index: tp.Partition, State: want})
}

// RefreshTiers has all tiered replicas read their manifests again.
func (b *Broker) RefreshTiers() { b.tiers.RefreshAll() }

// TierProblems describes the tiered replicas that need attention.
func (b *Broker) TierProblems() []model.Problem { return b.tiers.Problems() }

// TierLogEnds returns the ends of the tiered partitions that this broker leads.
func (b *Broker) TierLogEnds() []tierapi.TopicEnds { return b.tiers.LogEnds() }

// Tier returns the tier of a replica on this broker. id has the ID of the topic.
func (b *Broker) Tier(id model.PartitionID) (*tier.Partition, error) {
	r, err := b.lookup(TopicRef{ID: id.Topic}, id.Partition)
	if err != nil {
		return nil, err
	}
	if t := r.tier.Load(); t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("%s does not use tiered storage: %w", r.tp, kerr.InvalidRequest)
}

// TierStatus describes the tier of a replica on this broker. id has the ID of the topic.
func (b *Broker) TierStatus(id model.PartitionID) (tier.Status, error) {
	t, err := b.Tier(id)
	if err != nil {
		return tier.Status{}, err
	}
	return t.Status(), nil
}

// applyTier follows a topic whose tier was turned on or off. It comes before the roles.
func (b *Broker) applyTier(t *metadata.TopicDelta, c *roleChanges) {
	if t.New.HasUncheckedTiers() {
		b.tiers.MarksChanged()
	}
	if t.Old == nil || t.Old.TierID == t.New.TierID {
		return
	}
	for _, r := range b.hostTopic(t.New).all() {
		if r == nil || r.log() == nil || !r.hasRole() || r.role.is(retired) { // activate has done it for a new replica
			continue
		}
		r.setTier(t.New.TierID)
		if change := r.setRole(r.partitionState(), r.role.mirror, true); change.source { // a new tier is empty
			c.newSource = append(c.newSource, r)
		}
	}
}

// setTier gives the replica the tier with an ID, or none if it is zero. What was only in another tier is given up.
func (r *replica) setTier(id model.UUID) {
	if _, marked := r.log().TierMark(); !marked && id.IsZero() && r.tier.Load() == nil {
		return
	}
	r.role.Lock()
	r.closeTier()
	log := r.log()
	var err error
	if mark, marked := log.TierMark(); marked && mark.Tier != id {
		err = r.download.leaveTierLocked()
	}
	if err != nil { // it must not offer offsets that nobody has
		log.Fail(err)
	}
	if !id.IsZero() {
		origin := tier.Origin{NewLog: r.stored.IsNew(), TierExisted: r.b.o.TierExisted != nil && r.b.o.TierExisted(id)}
		r.tier.Store(r.b.tiers.Open(model.PartitionID{Topic: id, Partition: r.tp.Partition}, r.tp, tieredReplica{r, id}, origin))
		r.compaction.SetTier(r.tier.Load())
	} else {
		r.compaction.SetTier(nil)
	}
	r.role.Unlock()
	r.stored.HandleError(log.Err())
	r.stored.BoundsChanged()
	r.wakeReaders(anything)
}

func (r *replica) closeTier() {
	if t := r.tier.Swap(nil); t != nil {
		t.Close()
	}
}

// wakeTier tells the tier that the log's settings or segments have changed.
func (r *replica) wakeTier() {
	if t := r.tier.Load(); t != nil {
		t.Wake()
		r.download.check()
	}
}

// setTierRoleLocked passes the role to the tier.
func (r *replica) setTierRoleLocked(p *metadata.Partition) {
	switch t := r.tier.Load(); {
	case t == nil:
	case r.role.leads() || r.role.is(recovering):
		unclean := len(p.Integrity.Value().Abandoned) > 0
		t.Lead(tier.Leadership{Epoch: p.LeaderEpoch, Recovering: r.role.is(recovering), Unclean: unclean, Alone: len(p.Replicas) == 1})
	default:
		t.Follow()
	}
}

// tieredReplica is a replica as one of its tiers sees it.
type tieredReplica struct {
	r  *replica
	id model.UUID
}

// Log implements tier.Replica.
func (t tieredReplica) Log() *partition.Partition { return t.r.log() }

// ConfirmedLogStart implements tier.Replica.
func (t tieredReplica) ConfirmedLogStart() (int64, bool) { return t.r.stored.ConfirmedLogStart() }

// HandleError implements tier.Replica.
func (t tieredReplica) HandleError(err error) { t.r.stored.HandleError(err) }

// RequestFlush implements tier.Replica.
func (t tieredReplica) RequestFlush() { t.r.stored.RequestFlush() }

// CompactedOffset implements tier.Replica.
func (t tieredReplica) CompactedOffset() int64 { return t.r.stored.CompactedOffset() }

// TierFloor implements tier.Replica.
func (t tieredReplica) TierFloor() int64 { return t.r.partitionState().Integrity.Value().TierFloor }

// CheckMayGiveUp implements tier.Replica.
func (t tieredReplica) CheckMayGiveUp(hole partition.Damage) error {
	return t.r.damage.CheckMayGiveUp(hole)
}

// ReleasedOffset implements tier.Replica.
func (t tieredReplica) ReleasedOffset() int64 {
	if removal := t.r.b.Image().Removal(t.r.key()); removal != nil {
		return removal.Below
	}
	return 0
}

// Erased implements tier.Replica.
func (t tieredReplica) Erased() *erased.List { return t.r.compaction.Erased() }

// ManifestChanged implements tier.Replica.
func (t tieredReplica) ManifestChanged() {
	t.r.compaction.Check()
	t.r.download.check() // The object at which a download has stopped may be replaced.
}

// Change implements tier.Replica.
func (t tieredReplica) Change(fn func(*partition.Partition) error) error {
	return t.r.stored.Do(t.r.b.ctx, logstore.Tier, func(context.Context) error { return t.change(fn) })
}

// change holds the role, so that the tier stays the replica's meanwhile.
func (t tieredReplica) change(fn func(*partition.Partition) error) error {
	r := t.r
	r.role.RLock()
	if own := r.tier.Load(); own == nil || own.ID().Topic != t.id {
		defer r.role.RUnlock()
		return r.notLeaderLocked()
	}
	log := r.log()
	start, local, segments := log.LogStartOffset(), log.LocalStart(), len(log.Segments())
	err := fn(log)
	r.role.RUnlock()
	r.stored.HandleError(err)
	if log.LocalStart() != local || len(log.Segments()) != segments {
		r.stored.BoundsChanged()
		r.compaction.Check()
	}
	if log.LogStartOffset() != start {
		r.stored.BoundsChanged()
		r.wakeReaders(anything)
	}
	return err
}

// Recover implements tier.Replica.
func (t tieredReplica) Recover(leaderEpoch int32, fn func(*partition.Partition) error) error {
	r, b := t.r, t.r.b
	generation := r.log().Generation()
	err := t.Change(func(log *partition.Partition) error {
		if !r.role.is(recovering) || r.role.epoch != leaderEpoch {
			return r.notLeaderLocked()
		}
		return r.RunTruncation(func() error { return fn(log) })
	})
	if r.log().Generation() != generation {
		r.compaction.Truncated()
		r.stored.BoundsChanged()
		b.store.Checkpoint() // logstore.L2
	}
	if err != nil {
		return err
	}
	b.applying.Lock()
	defer b.applying.Unlock()
	if p := r.partitionState(); r.role.is(recovering) && p.LeaderEpoch == leaderEpoch {
		r.setRole(p, r.role.mirror, true)
		r.compaction.Check()
	}
	return nil
}
