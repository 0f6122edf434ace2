package metadata

import (
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// MirrorState is the state of a topic in its mirror. Commands show these words.
type MirrorState string

// The states of a topic. A promoted topic is an ordinary one.
const (
	MirrorFollowing MirrorState = "following"
	MirrorStopped   MirrorState = "stopped"
	MirrorPromoted  MirrorState = "promoted"
)

// StopReason says why a mirrored topic has stopped.
type StopReason string

// The reasons for a stop. All but StopPaused make the cluster unhealthy.
const (
	StopPaused      StopReason = "paused"
	StopDiverged    StopReason = "diverged"
	StopUnsupported StopReason = "unsupported"
	// StopResuming locks producers out while a promotion is being undone. The partitions keep the PartitionMirror of the promotion.
	StopResuming StopReason = "resuming"
)

// TopicMirror says where the records of a topic come from. That of a promoted topic outlives its mirror, so that the old source
// can adopt its own topic on the way back.
type TopicMirror struct {
	// Name and MirrorID are those of the mirror.
	Name            string
	MirrorID        model.UUID
	SourceClusterID string
	// SourceID is the topic's id in the source. It is zero if the source has no topic ids.
	SourceID model.UUID
	State    MirrorState
	// Reason and Detail explain a stop. A failover of a stopped topic keeps them.
	Reason StopReason
	Detail string
	// AdoptedMs is the Unix time at which the mirror adopted the topic, or 0 if it created it.
	AdoptedMs int64
	// Acknowledged is nil unless an operator has acknowledged late writes to the source of a promoted topic.
	Acknowledged *SourceEnds
}

// SourceEnds says where the partitions of a topic have ended in the source. That may have more partitions than the copy, or be a
// new topic of the same name.
type SourceEnds struct {
	SourceID model.UUID `json:"sourceId,omitzero"`
	Ends     []int64    `json:"ends"`
}

// OpenFill is the fill end of a partition whose fill has not reached the source's end yet.
const OpenFill = math.MaxInt64

// PartitionMirror is what the metadata know about one partition of a mirrored or promoted topic.
type PartitionMirror struct {
	// FillEnd is the offset below which a key may still have an older value than in the source, or none. It is 0 without a fill.
	FillEnd int64
	// FirstEpoch is the first leader epoch of the mirror. It is 0 unless the partition was adopted.
	FirstEpoch int32
	// LastEpoch is the last leader epoch of the mirror. It has a meaning only in a promoted topic.
	LastEpoch int32
	// SwitchOffset is where the log ended at the promotion of a promoted topic, and otherwise at its adoption. It is
	// model.NoOffset after a failover, which does not wait for the logs, and once the leader has confirmed an adoption.
	SwitchOffset int64
	// BeginOffset is where the property start.from has made the copy begin, or 0.
	BeginOffset int64
}

// beginOffsetVersion is the version of a record with a PartitionMirror.BeginOffset.
const beginOffsetVersion = 1

// TopicMirrorRecord sets Topic.Mirror.
type TopicMirrorRecord struct {
	TopicID model.UUID
	Mirror  TopicMirror
}

// PartitionMirrorRecord sets the PartitionMirror of a partition. It raises no epoch, and a Delta lists only the topic.
type PartitionMirrorRecord struct {
	ID     model.PartitionID
	Mirror PartitionMirror
}

// Mirrored reports whether the topic belongs to a mirror, whether it follows or has stopped. The topic may be nil.
//
// A promotion, its undoing and an adoption raise all leader epochs in the batch that changes this result. So it holds for the whole of each
// partition's present leader epoch, and a replica may keep it with its role.
func (t *Topic) Mirrored() bool {
	return t != nil && t.Mirror != nil && t.Mirror.State != MirrorPromoted
}

// MirroredBy returns the name of the mirror if the topic is Mirrored, and "" otherwise.
func (t *Topic) MirroredBy() string {
	if !t.Mirrored() {
		return ""
	}
	return t.Mirror.Name
}

// Following reports whether the topic is Mirrored and has not stopped.
func (t *Topic) Following() bool { return t.Mirrored() && t.Mirror.State == MirrorFollowing }

// Resuming reports whether the topic has stopped with StopResuming. The topic may be nil.
func (t *Topic) Resuming() bool { return t.Mirrored() && t.Mirror.Reason == StopResuming }

// PartitionMirror returns the value of a partition. It is zero until a record has set it.
func (t *Topic) PartitionMirror(index int32) PartitionMirror {
	if index < 0 || int(index) >= len(t.partitionMirrors) {
		return PartitionMirror{}
	}
	return t.partitionMirrors[index]
}

// MirrorRefusal returns the text that refuses a change of a mirrored topic. rule continues "so it", as in "takes no writes".
func MirrorRefusal(mirror, topic, rule string) string {
	return fmt.Sprintf("Topic %s is a copy that mirror %s keeps, so it %s. Do this in the source cluster, or switch to this one "+
		"with 'kbroker mirror promote %[2]s %[1]s'.", topic, mirror, rule)
}

func (*TopicMirrorRecord) kind() recordKind     { return kindTopicMirror }
func (*PartitionMirrorRecord) kind() recordKind { return kindPartitionMirror }

func (r *TopicMirrorRecord) code(c *coder) {
	m := &r.Mirror
	c.uuid(&r.TopicID)
	c.str(&m.Name)
	c.uuid(&m.MirrorID)
	c.str(&m.SourceClusterID)
	c.uuid(&m.SourceID)
	c.str((*string)(&m.State))
	c.str((*string)(&m.Reason))
	c.str(&m.Detail)
	c.i64(&m.AdoptedMs)
	if m.Acknowledged != nil {
		c.version = mirrorControlVersion
	}
	if c.version >= mirrorControlVersion {
		optional(c, &m.Acknowledged, func(e *SourceEnds) {
			c.uuid(&e.SourceID)
			c.i64s(&e.Ends)
		})
	}
}

func (r *PartitionMirrorRecord) code(c *coder) {
	c.uuid(&r.ID.Topic)
	c.i32(&r.ID.Partition)
	c.i64(&r.Mirror.FillEnd)
	c.i32(&r.Mirror.FirstEpoch)
	c.i32(&r.Mirror.LastEpoch)
	c.i64(&r.Mirror.SwitchOffset)
	if r.Mirror.BeginOffset != 0 {
		c.version = beginOffsetVersion
	}
	if c.version >= beginOffsetVersion {
		c.i64(&r.Mirror.BeginOffset)
	}
}

func (r *TopicMirrorRecord) applyMirror(b *Builder) error {
	if !slices.Contains([]MirrorState{MirrorFollowing, MirrorStopped, MirrorPromoted}, r.Mirror.State) {
		return mismatch("topic %s has the state %q in its mirror", r.TopicID, r.Mirror.State)
	}
	e, err := b.edit(r.TopicID)
	if err == nil {
		e.topic.Mirror = &r.Mirror
	}
	return err
}

func (r *PartitionMirrorRecord) applyMirror(b *Builder) error {
	e, err := b.edit(r.ID.Topic)
	if err != nil {
		return err
	}
	t := e.topic
	if t.Mirror == nil || t.Partition(r.ID.Partition) == nil {
		return mismatch("partition %s-%d does not exist or has no mirror", t.Name, r.ID.Partition)
	}
	if !e.ownsPartitionMirrors || len(t.partitionMirrors) < len(t.Partitions) {
		own := make([]PartitionMirror, len(t.Partitions))
		copy(own, t.partitionMirrors)
		t.partitionMirrors, e.ownsPartitionMirrors = own, true
	}
	t.partitionMirrors[r.ID.Partition] = r.Mirror
	return nil
}

func (t *Topic) yieldMirror(yield func(Record) bool) bool {
	if !yield(&TopicMirrorRecord{TopicID: t.ID, Mirror: *t.Mirror}) {
		return false
	}
	for i, p := range t.partitionMirrors {
		id := model.PartitionID{Topic: t.ID, Partition: int32(i)}
		if p != (PartitionMirror{}) && !yield(&PartitionMirrorRecord{ID: id, Mirror: p}) {
			return false
		}
	}
	return true
}
