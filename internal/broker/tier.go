package broker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/broker/tiered"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/tierapi"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// This file connects the broker and its replicas with package tiered.

func (b *Broker) newTiered() *tiered.Service {
	o := &b.o
	return tiered.New(b.ctx, tiered.Options{
		NodeID: o.NodeID, Store: o.TierStore, Config: b.Config, Applied: b.Image, Newest: b.newest.Load,
		Dirs: o.Dirs, CacheDir: o.Config.Tier.CacheDir, CacheFS: o.CacheFS, Logs: b.store,
		Logger: b.log, RareLogger: b.rareLog, Loops: &b.loops, Background: b.background,
		ProposeRecord: o.ProposeRecord, TierExisted: o.TierExisted, BeforeVerdict: o.BeforeTierVerdict,
		ClockTrusted: b.ClockTrusted, RetentionTime: o.RetentionTime, GaveUp: b.reportGivenUp, ObjectIsLive: b.objectIsLive,
	})
}

// AwaitTierVerdict waits a moment until the cluster knows whether it was restarted or restored.
func (b *Broker) AwaitTierVerdict(ctx context.Context) {
	if b.o.TierStore != nil {
		b.tiered.Stamps.Await(ctx)
	}
}

// RefreshTiers has all tiered replicas read their manifests again.
func (b *Broker) RefreshTiers() { b.tiered.Tiers.RefreshAll() }

// TierProblems describes the tiered replicas that need attention.
func (b *Broker) TierProblems() []model.Problem { return b.tiered.Tiers.Problems() }

// ColdReadProblems describes what keeps readers of tiered storage waiting, for kbroker health.
func (b *Broker) ColdReadProblems() []model.Problem {
	if b.tiered.Reader == nil {
		return nil
	}
	return b.tiered.Reader.Problems()
}

// TierLogEnds returns the ends of the tiered partitions that this broker leads.
func (b *Broker) TierLogEnds() []tierapi.TopicEnds { return b.tiered.Tiers.LogEnds() }

// Tier returns the tier of a replica on this broker. id has the ID of the topic.
func (b *Broker) Tier(id model.PartitionID) (*tier.Partition, error) {
	r, err := b.lookup(TopicRef{ID: id.Topic}, id.Partition)
	if err != nil {
		return nil, err
	}
	if t := r.tier.Partition(); t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("%s does not use tiered storage: %w", r.Name, kerr.InvalidRequest)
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
		b.tiered.Tiers.MarksChanged()
	}
	if t.Old == nil || t.Old.TierID == t.New.TierID {
		return
	}
	for _, r := range b.hostTopic(t.New).all() {
		if r == nil || r.Log() == nil || !r.HasRole() || r.Is(replica.Retired) { // activate has done it for a new replica.
			continue
		}
		r.tier.Set(t.New.TierID)
		if change := r.Apply(r.State(), r.Role().Mirror, true); change.Source { // A new tier is empty, so any log continues it.
			c.newSource = append(c.newSource, r)
		}
	}
}

// startPointFor tells a follower where to go on.
func (b *Broker) startPointFor(req *private.StartPointRequest) (private.StartPointResponse, error) {
	r, err := b.lookup(TopicRef{ID: req.TopicID}, req.Partition)
	if err != nil {
		return private.StartPointResponse{}, err
	}
	return r.tier.StartPoint(req)
}

// Restarted implements replication.RestartObserver.
func (r *hosted) Restarted(err error) { r.tier.Restarted(err) }

// tierHost implements tiered.Host.
type tierHost struct{ r *hosted }

func (h tierHost) Compaction() *compaction.Replica            { return h.r.compaction }
func (h tierHost) CheckMayGiveUp(hole partition.Damage) error { return h.r.damage.CheckMayGiveUp(hole) }
func (h tierHost) Refilling()                                 { h.r.erasure.noteRefill(h.r.Log().LogEndOffset()) }
func (h tierHost) Report()                                    { h.r.Report() }

func (h tierHost) ReadBatches(ctx context.Context, from int64, maxBytes int) ([]byte, int64, error) {
	return h.r.readColdBatches(ctx, from, maxBytes)
}

// Recovered waits until no image is half applied, because calls of Apply must not overlap.
func (h tierHost) Recovered(leaderEpoch int32) {
	r := h.r
	r.b.applying.Lock()
	defer r.b.applying.Unlock()
	if p := r.State(); r.Is(replica.Recovering) && p.LeaderEpoch == leaderEpoch {
		r.Apply(p, r.Role().Mirror, true)
		r.compaction.Check()
	}
}
