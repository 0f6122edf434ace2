package metadata

import (
	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	kindTierAccess  recordKind = 46
	kindLeaderEpoch recordKind = 47
)

// TierAccess says what a cluster may do in its store.
type TierAccess uint8

const (
	// TierOwned is the normal state. A manifest with another owner means that the partition was taken away.
	TierOwned TierAccess = iota
	// TierReadOnly is the state of a copy. It reads the manifests of any owner, and writes and deletes nothing.
	TierReadOnly
	// TierTakingOver means that the cluster may write, and still reads the manifests that it has not taken over yet.
	TierTakingOver
)

// TierAccessRecord sets TierStore.Access and TierStore.Origin. A TierStoreRecord resets them.
type TierAccessRecord struct {
	Access TierAccess
	Origin model.UUID
}

// LeaderEpochRecord raises the leader epoch of a partition whose tier has a later one.
type LeaderEpochRecord struct {
	TopicID            model.UUID
	Index, LeaderEpoch int32
}

func (*TierAccessRecord) kind() recordKind  { return kindTierAccess }
func (*LeaderEpochRecord) kind() recordKind { return kindLeaderEpoch }

func (r *TierAccessRecord) code(c *coder) {
	c.u8((*uint8)(&r.Access))
	c.uuid(&r.Origin)
}

func (r *LeaderEpochRecord) code(c *coder) {
	c.uuid(&r.TopicID)
	c.i32(&r.Index)
	c.i32(&r.LeaderEpoch)
}

func (r *TierAccessRecord) applyTier(b *Builder) error {
	if r.Access > TierTakingOver || b.next.tierStore.Owner.IsZero() {
		return mismatch("access %d to the store of %s", r.Access, b.next.tierStore.Owner)
	}
	b.next.tierStore.Access, b.next.tierStore.Origin = r.Access, r.Origin
	b.next.tierRuns = nil // A copy writes no stamps, so the runs begin anew once the cluster owns the store.
	return nil
}

func (r *LeaderEpochRecord) applyTier(b *Builder) error {
	return b.editPartition(r.TopicID, r.Index, func(p *Partition) {
		p.LeaderEpoch, p.PartitionEpoch = max(p.LeaderEpoch, r.LeaderEpoch), p.PartitionEpoch+1
	})
}

// ReadOnly reports whether the cluster is a copy, which may not change its store.
func (s TierStore) ReadOnly() bool { return s.Access == TierReadOnly }

// Borrows reports whether the cluster reads a manifest with an owner, but leaves it to another cluster. The owner of a manifest
// that does not exist is zero.
func (s TierStore) Borrows(owner model.UUID) bool {
	return s.ReadOnly() || s.Access == TierTakingOver && !owner.IsZero() && owner != s.Owner
}

func (s TierStore) yield(yield func(Record) bool) bool {
	plain := TierStore{Owner: s.Owner, Location: s.Location}
	return s.Owner.IsZero() ||
		yield(&TierStoreRecord{Store: plain}) && (s == plain || yield(&TierAccessRecord{Access: s.Access, Origin: s.Origin}))
}
