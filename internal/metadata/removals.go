package metadata

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"

	"github.com/kbroker/kbroker/internal/base/model"
)

const (
	kindRemoval   recordKind = 35
	kindUntracked recordKind = 36
	// kindLaterRemoval is kindRemoval with Removal.PreviousMs.
	kindLaterRemoval recordKind = 56
	// kindRequestedRemoval is kindLaterRemoval with Removal.RemoveBelow and Removal.ErasedBelow.
	kindRequestedRemoval recordKind = 130
)

// The configs that make the removal of tombstones wait for groups. Topics and brokers use the same names.
const (
	HeldGroupsKey  = "compaction.coordination.groups"
	HoldTimeoutKey = "compaction.coordination.group.timeout.ms"
)

// MaxUpcoming bounds Removal.Upcoming.
const MaxUpcoming = 8

// Removal says which tombstones of a partition may be gone, and which go next. The partition's leader writes it before
// any replica removes a tombstone. It is immutable.
type Removal struct {
	// Below is the offset after the last tombstone that was released for removal.
	Below int64
	// LeaderEpoch is that of the leader that wrote this. Below says nothing about the records of later epochs. It is
	// model.NoEpoch after a recovery, and nothing counts as released then.
	LeaderEpoch int32
	// ReleasedMs is the Unix time at which Below last rose, or 0 if it is not known.
	ReleasedMs int64
	// PreviousMs is the ReleasedMs before this one, or 0. It shows a coordinator that it has not seen a release.
	PreviousMs int64
	// ExposedMs is a Unix time. A group that began to read later cannot have seen a value that those tombstones delete.
	ExposedMs int64
	// Upcoming covers the tombstones from Below on that have a delete horizon, by ascending offset. Its first run has the oldest of
	// them, and its last one the horizon of the newest.
	Upcoming []model.TombstoneRun
	// RemoveBelow and ErasedBelow are the offsets of coord.Requests. They need LevelRemovalRequests.
	RemoveBelow, ErasedBelow int64
}

// Equal reports whether two values are the same.
func (r *Removal) Equal(o *Removal) bool {
	return r.Below == o.Below && r.LeaderEpoch == o.LeaderEpoch && r.ReleasedMs == o.ReleasedMs &&
		r.PreviousMs == o.PreviousMs && r.ExposedMs == o.ExposedMs && slices.Equal(r.Upcoming, o.Upcoming) &&
		r.RemoveBelow == o.RemoveBelow && r.ErasedBelow == o.ErasedBelow
}

// CompactedBelow returns the offset after the last tombstone that the leader is known to have compacted.
func (r *Removal) CompactedBelow() int64 {
	if n := len(r.Upcoming); n > 0 {
		return max(r.Below, r.Upcoming[n-1].End)
	}
	return r.Below
}

// RemovalRecord replaces the Removal of a partition.
type RemovalRecord struct {
	ID model.PartitionID
	Removal
}

func (r *RemovalRecord) kind() recordKind {
	switch {
	case r.RemoveBelow != 0 || r.ErasedBelow != 0:
		return kindRequestedRemoval
	case r.PreviousMs != 0:
		return kindLaterRemoval
	}
	return kindRemoval
}

func (r *RemovalRecord) code(c *coder) {
	const smallestRun = 2
	c.uuid(&r.ID.Topic)
	c.i32(&r.ID.Partition)
	c.i64(&r.Below)
	c.i32(&r.LeaderEpoch)
	c.i64(&r.ReleasedMs)
	c.i64(&r.ExposedMs)
	list(c, &r.Upcoming, smallestRun, func(run *model.TombstoneRun) {
		c.i64(&run.End)
		c.i64(&run.DueMs)
	})
	kind := r.kind()
	if kind != kindRemoval {
		c.i64(&r.PreviousMs)
	}
	if kind == kindRequestedRemoval {
		c.i64(&r.RemoveBelow)
		c.i64(&r.ErasedBelow)
	}
	if r.kind() != kind {
		c.fail("the removal lacks the fields of its kind")
	}
}

// UntrackedRecord marks a topic that may have lost tombstones without a RemovalRecord. beginTracking marks
// all topics, and snapshots keep the marks with this record.
type UntrackedRecord struct{ TopicID model.UUID }

func (*UntrackedRecord) kind() recordKind { return kindUntracked }

func (r *UntrackedRecord) code(c *coder) { c.uuid(&r.TopicID) }

// TopicRemovals has the removals of one topic. An offset commit needs one lookup for all its partitions.
type TopicRemovals struct {
	partitions []*Removal
	untracked  bool
	// owner is the batch that may change partitions in place.
	owner *editToken
}

// Of returns what was released in a partition, or nil if its leaders have written nothing.
func (t TopicRemovals) Of(partition int32) *Removal {
	if partition < 0 || int(partition) >= len(t.partitions) {
		return nil
	}
	return t.partitions[partition]
}

// KeepsRemovalRequests reports whether the cluster has reached LevelRemovalRequests.
func (img *Image) KeepsRemovalRequests() bool {
	return img.Feature(FeatureKbrokerVersion) >= LevelRemovalRequests
}

// HasRemovals reports whether any partition may have a Removal.
func (img *Image) HasRemovals() bool { return mapLen(img.removals) > 0 }

// TopicsWithRemovals iterates over the topics in which a partition has a Removal.
func (img *Image) TopicsWithRemovals(yield func(model.UUID) bool) {
	for id, t := range mapFrom(img.removals, nil) {
		if len(t.partitions) > 0 && !yield(id) {
			return
		}
	}
}

// Removals returns the removals of a topic.
func (img *Image) Removals(topic model.UUID) TopicRemovals {
	t, _ := mapGet(img.removals, topic)
	return t
}

// Removal is TopicRemovals.Of for one partition.
func (img *Image) Removal(id model.PartitionID) *Removal {
	return img.Removals(id.Topic).Of(id.Partition)
}

// Untracked reports whether a topic is older than the permits or was restored from its tier, so that a missing Removal proves nothing.
func (img *Image) Untracked(topic model.UUID) bool { return img.Removals(topic).untracked }

// ReleaseBasis is a hash of all that tells a leader which groups to wait for and which coordinators to ask. The
// controller refuses a release that was decided on another basis.
func (img *Image) ReleaseBasis(topic string, leader int32) uint64 {
	h := fnv.New64a()
	resources := []ConfigResource{{ResourceTopic, topic}, {ResourceBroker, ""}, {ResourceBroker, strconv.Itoa(int(leader))}}
	for _, res := range resources {
		for _, key := range []string{HeldGroupsKey, HoldTimeoutKey} {
			value, set := img.Config(res.Type, res.Name)[key]
			_, _ = fmt.Fprintf(h, "%t%q", set, value) // a hash accepts every write
		}
	}
	for _, name := range []string{model.GroupMetadataTopic, model.ShareGroupStateTopic} {
		if t := img.Topic(name); t != nil {
			_, _ = fmt.Fprint(h, name, t.ID, len(t.Partitions))
		}
	}
	return h.Sum64()
}

// tombstoneRecord is a record about the removal of tombstones, or about their readers.
type tombstoneRecord interface {
	Record
	applyTombstones(b *Builder) error
}

func (r *RemovalRecord) applyTombstones(b *Builder) error {
	if t := b.next.TopicByID(r.ID.Topic); t == nil || t.Partition(r.ID.Partition) == nil {
		return mismatch("removal of tombstones in unknown partition %d of topic %s", r.ID.Partition, r.ID.Topic)
	}
	t := b.next.Removals(r.ID.Topic)
	if t.owner != b.token {
		t.partitions, t.owner = slices.Clone(t.partitions), b.token
	}
	for len(t.partitions) <= int(r.ID.Partition) {
		t.partitions = append(t.partitions, nil)
	}
	t.partitions[r.ID.Partition] = &r.Removal
	b.next.removals = mapPut(b.next.removals, b.token, r.ID.Topic, t)
	b.removals = append(b.removals, r.ID)
	return nil
}

func (r *UntrackedRecord) applyTombstones(b *Builder) error {
	if b.next.TopicByID(r.TopicID) == nil {
		return mismatch("unknown topic %s is untracked", r.TopicID)
	}
	b.markUntracked(r.TopicID)
	return nil
}

func (b *Builder) markUntracked(topic model.UUID) {
	t := b.next.Removals(topic)
	t.untracked = true
	b.next.removals = mapPut(b.next.removals, b.token, topic, t)
}

// firstLevelWithPermits is the level of FeatureKbrokerVersion from which a stored log has a RemovalRecord for every removal.
const firstLevelWithPermits = 3

// beginTracking marks the existing topics if a record raises the level to firstLevelWithPermits or beyond. A snapshot lists its
// features before its topics, so it marks none.
func (b *Builder) beginTracking(r *FeatureRecord) {
	if r.Name != FeatureKbrokerVersion || r.Level < firstLevelWithPermits || b.next.Feature(r.Name) >= firstLevelWithPermits {
		return
	}
	for t := range b.next.AllTopics() {
		b.markUntracked(t.ID)
	}
}

// dropRemovals forgets the removals of a deleted topic.
func (b *Builder) dropRemovals(topic model.UUID) {
	if _, ok := mapGet(b.next.removals, topic); ok {
		b.next.removals = mapRemove(b.next.removals, b.token, topic)
	}
}

func (img *Image) yieldRemovals(yield func(Record) bool) bool {
	for topic, t := range mapFrom(img.removals, nil) {
		if t.untracked && !yield(&UntrackedRecord{TopicID: topic}) {
			return false
		}
		for i, r := range t.partitions {
			if r != nil && !yield(&RemovalRecord{ID: model.PartitionID{Topic: topic, Partition: int32(i)}, Removal: *r}) {
				return false
			}
		}
	}
	return true
}

// changedRemovals lists the partitions whose Removal is new or different in the second image.
func changedRemovals(from, to *Image) (ids []model.PartitionID) {
	for topic, t := range mapFrom(to.removals, nil) {
		before := from.Removals(topic)
		for i, r := range t.partitions {
			if old := before.Of(int32(i)); r != nil && (old == nil || !old.Equal(r)) {
				ids = append(ids, model.PartitionID{Topic: topic, Partition: int32(i)})
			}
		}
	}
	return ids
}
