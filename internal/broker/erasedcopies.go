package broker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction/eraser"
	"github.com/kbroker/kbroker/internal/broker/erasure"
)

// ReplicaOf implements erasure.Host.
func (b *Broker) ReplicaOf(id model.PartitionID, q erasure.Question) (erasure.Replica, error) {
	r, err := b.lookup(TopicRef{ID: id.Topic}, id.Partition)
	if errors.Is(err, errNotOpenYet) {
		return erasure.Replica{}, nil
	}
	if err != nil {
		return erasure.Replica{}, err
	}
	refills, refilling := r.Stored.Refills() // This comes first, so that the next answer differs if a job begins during this one.
	log, state, t := r.Log(), r.State(), r.tier.Partition()
	if err := log.Err(); err != nil {
		return erasure.Replica{}, err
	}
	found := erasure.Replica{
		InSync: slices.Contains(state.ISR, b.o.NodeID), Matched: r.SyncedEpoch() == state.LeaderEpoch, Refilling: refilling,
		Start: log.LogStartOffset(), End: log.LogEndOffset(), Memos: &r.erasure.records,
	}
	leads := state.Leader == b.o.NodeID
	if leads {
		found.EpochAt = log.EpochAt
	}
	found.ConfirmedStart, _ = r.Stored.ConfirmedLogStart()
	goneBelow := erasure.GoneBelow(q.Searched, found.ConfirmedStart)
	r.erasure.goneBelow.Store(max(r.erasure.goneBelow.Load(), goneBelow))
	var objects int64
	if t != nil && leads {
		objects = erasure.TierVersion(t.Writable(), q.List, goneBelow)
	}
	disk, inTier := r.compaction.Erasure(eraser.Query{List: q.List, EmptyBelow: goneBelow, Reread: q.Reread})
	found.Disk = erasure.Copy{Pending: pendingIn(&disk, "segments"), First: disk.First, Leftovers: r.Stored.Leftovers,
		Version: erasure.Fingerprint(refills, disk.Changes, int64(state.LeaderEpoch))}
	switch {
	case t == nil:
	case inTier == nil:
		return found, fmt.Errorf("%s is opening or closing its tier", r.Name)
	case leads:
		found.Tier = &erasure.Copy{Pending: pendingIn(inTier, "objects"), First: inTier.First, Leftovers: t.Leftovers,
			Version: erasure.Fingerprint(objects, inTier.Changes)}
	default: // A follower with an older manifest takes replaced objects for live ones, and may have them in its cache.
		found.Disk.Pending = cmp.Or(found.Disk.Pending, inTier.Obstacle)
	}
	return found, nil
}

// pendingIn also fails a verification that had to remove records again, because the receipt was not true when it began.
func pendingIn(c *eraser.Copy, parts string) *copies.Obstacle {
	if c.Obstacle != nil || c.Returned == 0 {
		return c.Obstacle
	}
	return &copies.Obstacle{Kind: copies.KindReplica, NeedsOperator: true,
		What:   fmt.Sprintf("erased records had come back in %d of the %s, and have now been removed again", c.Returned, parts),
		Remedy: "find out who has put old files back, then verify the receipt again"}
}
