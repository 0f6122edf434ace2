package metadata

import (
	"iter"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
)

// The records of tiered storage.
const (
	kindTierStore    recordKind = 40
	kindTopicTier    recordKind = 41
	kindTierDeletion recordKind = 42
	kindTierDeleted  recordKind = 43
)

// TierStore names the cluster's store. It is zero if the cluster has none.
type TierStore struct {
	// Owner is a random id that stands for this cluster in the store: in the object that marks the store as the cluster's,
	// and in every manifest that the cluster may change. The cluster id would not do, because a replacement often reuses it.
	Owner model.UUID
	// Location is how the first broker that used the store was configured to reach it.
	Location string
	// Access says whether the cluster may change the store. Origin is the Owner of the cluster that this one was copied from, if known.
	Access TierAccess
	Origin model.UUID
}

// TierDeletionPhase is how far the deletion of a tier has come.
type TierDeletionPhase uint8

// The phases, in their order.
const (
	// TierKept means that nothing may be deleted yet, and that a restore may take the tier back.
	TierKept TierDeletionPhase = iota
	// TierDeleting means that a broker is to fence the manifests and delete all other objects.
	TierDeleting
	// TierFenced means that only the fenced manifests are left. They stop a leader that has not heard of the deletion.
	TierFenced
)

// TierFenceTime is how long TierFenced lasts.
const TierFenceTime = 7 * 24 * time.Hour

// TierDeletion is a tier that no topic uses any more, immutable (metadata.M1). It is the only permission to delete a
// tier: a topic that the image does not know is none.
type TierDeletion struct {
	// ID is the Topic.TierID that the topic had.
	ID         model.UUID
	TopicID    model.UUID
	Topic      string
	Partitions int32
	Phase      TierDeletionPhase
	// Due is when TierKept or TierFenced ends, or when TierDeleting began, in Unix milliseconds.
	Due int64
}

// TierStoreRecord names the cluster's store.
type TierStoreRecord struct {
	Store TierStore
}

// TopicTierRecord gives a topic a tier, or takes it away if TierID is zero. It cancels a deletion of that tier,
// which must be in the phase TierKept.
type TopicTierRecord struct {
	TopicID, TierID model.UUID
}

// TierDeletionRecord adds a deletion, or replaces that of the same tier.
type TierDeletionRecord struct {
	Deletion TierDeletion
}

// TierDeletedRecord removes a deletion that is complete.
type TierDeletedRecord struct {
	ID model.UUID
}

// tierRecord is one of the records of tiered storage.
type tierRecord interface{ applyTier(*Builder) error }

func newTierRecord(k recordKind) Record {
	switch k {
	case kindTierStore:
		return &TierStoreRecord{}
	case kindTopicTier:
		return &TopicTierRecord{}
	case kindTierDeletion:
		return &TierDeletionRecord{}
	case kindTierDeleted:
		return &TierDeletedRecord{}
	case kindTierAccess:
		return &TierAccessRecord{}
	case kindLeaderEpoch:
		return &LeaderEpochRecord{}
	case kindTierRuns:
		return &TierRunsRecord{}
	case kindTierVerdict:
		return &TierVerdictRecord{}
	case kindTierMarks:
		return &TierMarksRecord{}
	default:
		return newMirrorRecord(k)
	}
}

func (*TierStoreRecord) kind() recordKind    { return kindTierStore }
func (*TopicTierRecord) kind() recordKind    { return kindTopicTier }
func (*TierDeletionRecord) kind() recordKind { return kindTierDeletion }
func (*TierDeletedRecord) kind() recordKind  { return kindTierDeleted }

func (r *TierDeletedRecord) code(c *coder) { c.uuid(&r.ID) }

func (r *TierStoreRecord) code(c *coder) {
	c.uuid(&r.Store.Owner)
	c.str(&r.Store.Location)
}

func (r *TopicTierRecord) code(c *coder) {
	c.uuid(&r.TopicID)
	c.uuid(&r.TierID)
}

func (r *TierDeletionRecord) code(c *coder) {
	d := &r.Deletion
	c.uuid(&d.ID)
	c.uuid(&d.TopicID)
	c.str(&d.Topic)
	c.i32(&d.Partitions)
	c.u8((*uint8)(&d.Phase))
	c.i64(&d.Due)
}

func (r *TierStoreRecord) applyTier(b *Builder) error { //nolint:unparam // It implements tierRecord.
	b.next.tierStore, b.next.tierRuns = r.Store, nil
	return nil
}

func (r *TopicTierRecord) applyTier(b *Builder) error {
	e, err := b.edit(r.TopicID)
	if err != nil {
		return err
	}
	e.topic.TierID, e.topic.EverTiered, e.topic.tierUnchecked = r.TierID, true, nil
	if d := b.next.TierDeletion(r.TierID); d != nil {
		if d.Phase != TierKept {
			return mismatch("topic %s gets the tier %s, which is being deleted", e.topic.Name, r.TierID)
		}
		b.next.tierDeletions = mapRemove(b.next.tierDeletions, b.token, r.TierID)
	}
	return nil
}

func (r *TierDeletionRecord) applyTier(b *Builder) error {
	d := &r.Deletion
	if d.ID.IsZero() || d.Phase > TierFenced {
		return mismatch("deletion of the tier %s in phase %d", d.ID, d.Phase)
	}
	if t := b.next.TopicByID(d.TopicID); t != nil && t.TierID == d.ID {
		return mismatch("deletion of the tier %s, which topic %s uses", d.ID, t.Name)
	}
	b.next.tierDeletions = mapPut(b.next.tierDeletions, b.token, d.ID, d)
	return nil
}

func (r *TierDeletedRecord) applyTier(b *Builder) error {
	if b.next.TierDeletion(r.ID) == nil {
		return mismatch("the tier %s is not being deleted", r.ID)
	}
	b.next.tierDeletions = mapRemove(b.next.tierDeletions, b.token, r.ID)
	return nil
}

// Tiered reports whether the topic uses tiered storage.
func (t *Topic) Tiered() bool { return !t.TierID.IsZero() }

// TierStore returns the cluster's store. A Delta does not list its changes.
func (img *Image) TierStore() TierStore { return img.tierStore }

// TierDeletion returns the deletion of the tier with that id, nil when there is none.
func (img *Image) TierDeletion(id model.UUID) *TierDeletion {
	d, _ := mapGet(img.tierDeletions, id)
	return d
}

// TierDeletions iterates over the deletions of tiers, by id. A Delta does not list their changes.
func (img *Image) TierDeletions() iter.Seq[*TierDeletion] {
	return seconds(mapFrom(img.tierDeletions, nil))
}

// HasTieredTopics reports whether any topic is tiered. It looks at every topic.
func (img *Image) HasTieredTopics() bool {
	for t := range img.AllTopics() {
		if t.Tiered() {
			return true
		}
	}
	return false
}

func (img *Image) yieldTiers(yield func(Record) bool) bool {
	if !img.tierStore.yield(yield) {
		return false
	}
	for t := range img.AllTopics() {
		if t.EverTiered && !yield(&TopicTierRecord{TopicID: t.ID, TierID: t.TierID}) {
			return false
		}
	}
	for d := range img.TierDeletions() {
		if !yield(&TierDeletionRecord{Deletion: *d}) {
			return false
		}
	}
	return img.yieldTierRuns(yield)
}
