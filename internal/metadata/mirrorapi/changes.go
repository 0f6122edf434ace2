package mirrorapi

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
)

// ApplyChange is the operation of AlterMirror. The controller writes a change as one entry of the metadata log, or refuses it.
const ApplyChange operation.Name[Change, Applied] = "change"

// Change names a mirror, and has exactly one of the fields from Create on. Only Create may come with Copy.
type Change struct {
	Mirror string `json:"mirror"`
	// MirrorID keeps a late request from changing a new mirror of the same name. Create has none.
	MirrorID     model.UUID `json:"mirrorId,omitzero"`
	ValidateOnly bool       `json:"validateOnly,omitempty"`

	Create     *NewMirror     `json:"create,omitempty"`
	Properties *NewProperties `json:"properties,omitempty"`
	Copy       []CopiedTopic  `json:"copy,omitempty"`
	Reports    []Report       `json:"reports,omitempty"`
	Pause      *TopicNames    `json:"pause,omitempty"`
	Resume     *TopicNames    `json:"resume,omitempty"`
	Promote    []TopicEnds    `json:"promote,omitempty"`
	FailOver   *TopicNames    `json:"failOver,omitempty"`
	Delete     bool           `json:"delete,omitempty"`

	// BeginUndo locks the producers of promoted topics out. FinishUndo then lets the topics follow, or CancelUndo promotes them again.
	BeginUndo  []TopicEnds  `json:"beginUndo,omitempty"`
	FinishUndo []TopicEnds  `json:"finishUndo,omitempty"`
	CancelUndo []model.UUID `json:"cancelUndo,omitempty"`
	// Prune deletes those of the topics that are still mirrored.
	Prune       []model.UUID      `json:"prune,omitempty"`
	Acknowledge []Acknowledgement `json:"acknowledge,omitempty"`

	// NoteSwitch marks the mirror as switched if all its selected topics are promoted.
	NoteSwitch bool `json:"noteSwitch,omitempty"`
}

// Acknowledgement accepts the late writes to the source of a promoted topic, up to some ends.
type Acknowledgement struct {
	TopicID model.UUID `json:"topicId"`
	// LateTopic takes the place of TopicID for a topic that was never copied.
	LateTopic string `json:"lateTopic,omitempty"`
	metadata.SourceEnds
}

// Applied is the controller's result. MetadataOffset is that of the entry, or 0 if none was needed.
type Applied struct {
	Changed
	MetadataOffset int64 `json:"metadataOffset"`
}

// Changed is the result of a change.
type Changed struct {
	// Topics are those whose state has changed.
	Topics []string `json:"topics"`
	// Refused has the reason for each topic of Change.Copy that was left out.
	Refused map[string]string `json:"refused,omitempty"`
	// Notes are sentences for the operator.
	Notes []string `json:"notes,omitempty"`
}

// TopicNames selects topics of a mirror. No name means the whole mirror.
type TopicNames struct {
	Names []string `json:"names,omitempty"`
}

// NewMirror creates a mirror together with the topics that it adopts.
type NewMirror struct {
	SourceClusterID string                    `json:"sourceClusterId"`
	Properties      metadata.MirrorProperties `json:"properties"`
	Adopt           []TopicEnds               `json:"adopt,omitempty"`
}

// NewProperties replaces all properties, provided that the mirror still has the previous ones.
type NewProperties struct {
	Previous metadata.MirrorProperties `json:"previous"`
	Next     metadata.MirrorProperties `json:"next"`
}

// CopiedTopic is a topic as the source has it. The controller creates it, or brings the mirrored topic into line.
type CopiedTopic struct {
	Name       string     `json:"name"`
	SourceID   model.UUID `json:"sourceId,omitzero"`
	Partitions int32      `json:"partitions"`
	// Configs replace the overrides for which metadata.MirrorCopiesConfig holds.
	Configs map[string]string `json:"configs"`
}

// TopicEnds says where the logs of a topic end, and in which leader epochs that was seen. Both lists are by partition.
type TopicEnds struct {
	ID model.UUID `json:"id"`
	// SourceID is set for an adoption.
	SourceID     model.UUID `json:"sourceId,omitzero"`
	Ends         []int64    `json:"ends"`
	LeaderEpochs []int32    `json:"leaderEpochs"`
}

// Report is what the leader of a partition has found.
type Report struct {
	TopicID     model.UUID `json:"topicId"`
	Partition   int32      `json:"partition"`
	Leader      int32      `json:"leader"`
	LeaderEpoch int32      `json:"leaderEpoch"`

	FillEnd     *int64 `json:"fillEnd,omitempty"`
	BeginOffset *int64 `json:"beginOffset,omitempty"`
	// Adopted confirms that the log still ended at its switch offset when producers were locked out.
	Adopted bool `json:"adopted,omitempty"`
	// Stop stops the whole topic, and Detail says why.
	Stop   metadata.StopReason `json:"stop,omitempty"`
	Detail string              `json:"detail,omitempty"`
}
