package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/metadata"
)

// setTierAccess makes the cluster a copy that only reads its store, or takes a step back from that.
func (v *view) setTierAccess(r *metadata.TierAccessRecord) ([]metadata.Record, error) {
	switch store := v.img.TierStore(); {
	case r.Access == store.Access, r.Access == metadata.TierTakingOver && store.Access == metadata.TierOwned:
		return nil, nil
	case r.Access == metadata.TierReadOnly && v.img.HasTieredTopics():
		return nil, refuse(kerr.InvalidRequest, "This cluster has tiered topics, whose uploads would stop. Restore into a new cluster.")
	case r.Access != metadata.TierReadOnly:
		r.Origin = store.Origin
	}
	return []metadata.Record{r}, nil
}

// reelect gives the leader of a tiered partition a later epoch, because the tier is ahead of the metadata. Of the wanted state,
// Leader and PartitionEpoch must be the present ones, which a deposed leader does not know. With Recovering, the leader continues
// the tier as after an unclean election, and those that Replicas leaves out set their logs aside.
func (v *view) reelect(r *metadata.PartitionRecord) ([]metadata.Record, error) {
	t, want := v.img.TopicByID(r.TopicID), &r.State
	if t == nil || !t.Tiered() || t.Partition(r.Index) == nil {
		return nil, refuse(kerr.InvalidRequest, "The partition does not exist or is not tiered.")
	}
	c := v.newPartitionChange(t, r.Index)
	if want.Leader != c.old.Leader || want.PartitionEpoch != c.old.PartitionEpoch || !c.isCleanCandidate(want.Leader) ||
		want.LeaderEpoch <= c.old.LeaderEpoch {
		return nil, refuse(kerr.InvalidRequest, "The partition has changed meanwhile.")
	}
	var records []metadata.Record
	if want.Recovering {
		followers := lists.Without(c.replicas, []int32{want.Leader})
		c.isr, c.lost, c.renewed, c.recovering = []int32{want.Leader}, followers, lists.Without(followers, want.Replicas), true
		if change := c.record(); change != nil {
			records = append(records, change)
		}
	}
	return append(records, &metadata.LeaderEpochRecord{TopicID: t.ID, Index: r.Index, LeaderEpoch: want.LeaderEpoch}), nil
}
