package mirrorapi

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
)

// The operations of the Mirror request that brokers send.
const (
	// Logs describes the partitions that the receiver leads.
	Logs operation.Name[LogsArguments, []TopicLogs] = "logs"
	// CopyOffsets commits group offsets at their coordinator.
	CopyOffsets operation.Name[[]GroupOffsets, CopiedOffsets] = "copy-offsets"
	// LocalGroups describes the groups that have offsets in a mirror's topics.
	LocalGroups operation.Name[LocalGroupsArguments, []LocalGroup] = "local-groups"
	// Promotions comes from another cluster that wants to adopt its topics. Given that cluster's id, it returns the topics that
	// were promoted from there, by name.
	Promotions operation.Name[string, map[string]Promotion] = "promotions"
)

// LogsArguments select partitions.
type LogsArguments struct {
	// Mirror is empty for the topics that are not mirrored.
	Mirror string `json:"mirror"`
	// MetadataOffset makes the receiver act on the metadata up to there before it answers.
	MetadataOffset int64 `json:"metadataOffset,omitempty"`
}

// TopicLogs has some partitions of a topic.
type TopicLogs struct {
	ID         model.UUID  `json:"id"`
	Partitions []Partition `json:"partitions"`
}

// GroupOffsets has committed offsets of one group.
type GroupOffsets struct {
	Group   string   `json:"group"`
	Offsets []Offset `json:"offsets"`
	// CompareOnly commits nothing, and asks for CopiedOffsets.Conflicts.
	CompareOnly bool `json:"compareOnly,omitempty"`
	// Without an Action, the offsets are committed.
	Action OffsetAction `json:"action,omitempty"`
}

// OffsetAction changes those offsets of a group without members that still have the given values.
type OffsetAction string

// The actions.
const (
	// RemoveCopies deletes copied offsets.
	RemoveCopies OffsetAction = "remove"
	// TagAsCopies lets the mirror replace offsets that the group has committed in this cluster.
	TagAsCopies OffsetAction = "tag"
)

// LocalGroupsArguments select groups and offsets.
type LocalGroupsArguments struct {
	Mirror string `json:"mirror"`
	// Partitions are those of the offsets topic. The receiver must lead them all.
	Partitions []int32 `json:"partitions"`
	// Promoted also selects the offsets in promoted topics.
	Promoted bool `json:"promoted,omitempty"`
}

// LocalGroup is a group in this cluster.
type LocalGroup struct {
	Group      string `json:"group"`
	HasMembers bool   `json:"hasMembers,omitempty"`
	// HasCommitted is set if the group has an offset of its own in any topic.
	HasCommitted bool          `json:"hasCommitted,omitempty"`
	Offsets      []LocalOffset `json:"offsets"`
}

// LocalOffset is a committed offset in this cluster. One from before an adoption is neither Copied nor Own.
type LocalOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Copied    bool   `json:"copied,omitempty"`
	// Own is set if the group has committed it here, or does so in an open transaction.
	Own bool `json:"own,omitempty"`
}

// TopicPartition returns the offset's partition.
func (o LocalOffset) TopicPartition() model.TopicPartition {
	return model.TopicPartition{Topic: o.Topic, Partition: o.Partition}
}

// Offset is a committed offset in a topic of this cluster.
type Offset struct {
	TopicID   model.UUID `json:"topicId"`
	Partition int32      `json:"partition"`
	Offset    int64      `json:"offset"`
	// Metadata need not be UTF-8, which a string in JSON would.
	Metadata []byte `json:"metadata,omitempty"`
}

// CopiedOffsets is the result of CopyOffsets.
type CopiedOffsets struct {
	// InUse are the groups that have kept an offset, because they have members or commits in this cluster.
	InUse []string `json:"inUse,omitempty"`
	// Failed has the error of each group whose offsets could not be committed.
	Failed map[string]string `json:"failed,omitempty"`
	// Conflicts has an example for each group without members whose own commits in this cluster differ from the given offsets.
	Conflicts map[string]string `json:"conflicts,omitempty"`
}

// Promotion describes a promoted topic.
type Promotion struct {
	ID       model.UUID `json:"id"`
	SourceID model.UUID `json:"sourceId"`
	// Mirror is the name of the mirror that has promoted it, if that still exists.
	Mirror string `json:"mirror,omitempty"`
	// Doubt says why the copied records may differ from the source's.
	Doubt string `json:"doubt,omitempty"`
	// Ends has Partition.MirroredEnd by partition.
	Ends []int64 `json:"ends"`
}
