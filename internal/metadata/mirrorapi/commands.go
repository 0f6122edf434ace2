package mirrorapi

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/operation"
	"github.com/kbroker/kbroker/internal/metadata"
)

// The operations of the Mirror request that change a mirror or wait for it. The command line sends them to the serving broker
// with the lowest id. Those that need its knowledge of the source fail elsewhere with NOT_COORDINATOR.
const (
	Create operation.Name[CreateArguments, Created] = "create"
	Alter  operation.Name[AlterArguments, Altered]  = "alter"
	Pause  operation.Name[Selection, Changed]       = "pause"
	Resume operation.Name[ResumeArguments, Changed] = "resume"
	// Delete reports whether the mirror existed.
	Delete operation.Name[Selection, bool] = "delete"
	// Wait and Promote take one step of their command. Nothing happens between two requests, so a command can be killed.
	Wait    operation.Name[StepArguments, Step] = "wait"
	Promote operation.Name[StepArguments, Step] = "promote"
	// PreviewPromotion tells at once what Promote would meet.
	PreviewPromotion operation.Name[StepArguments, Preview] = "preview-promotion"
	// Prune finds the copies of topics that the source has deleted, and may delete them.
	Prune operation.Name[PruneArguments, Pruned] = "prune"
	// Acknowledge accepts the late writes that have been reported, and returns them.
	Acknowledge operation.Name[Selection, []LateWrite] = "acknowledge"
	// Exposed names the partitions that may lack the output of input which the copied group offsets have passed.
	Exposed  operation.Name[Selection, Exposure] = "exposed"
	FailOver operation.Name[Selection, Changed]  = "fail-over"
	// Unwritable names the partitions of promoted topics whose leaders do not take writes yet.
	Unwritable operation.Name[Selection, []string] = "unwritable"
)

// Selection names a mirror and some of its topics. No topic means the whole mirror.
type Selection struct {
	Mirror string   `json:"mirror"`
	Topics []string `json:"topics,omitempty"`
}

// CreateArguments describe a new mirror.
type CreateArguments struct {
	Mirror     string                    `json:"mirror"`
	Properties metadata.MirrorProperties `json:"properties"`
	Adopt      bool                      `json:"adopt,omitempty"`
	DryRun     bool                      `json:"dryRun,omitempty"`
}

// Created says what a new mirror has found in its source.
type Created struct {
	Mirror          string `json:"mirror"`
	SourceClusterID string `json:"sourceClusterId"`
	DryRun          bool   `json:"dryRun"`
	// Existed is set if the mirror was there with the same properties. The source is not asked then.
	Existed    bool     `json:"existed"`
	Topics     []string `json:"topics"`
	Adopted    []string `json:"adopted"`
	Partitions int      `json:"partitions"`
	Groups     int      `json:"groups"`
	Link       *Link    `json:"link,omitempty"`
	// Size is nil if the mirror existed.
	Size *Size `json:"size,omitempty"`
	// Notes are sentences about what is not copied, or not yet.
	Notes []string `json:"notes"`
}

// Size estimates the first copy of a mirror.
type Size struct {
	// Bytes is one replica of what would be copied, and LeftOutBytes of what start.from leaves out.
	Bytes        int64 `json:"bytes"`
	LeftOutBytes int64 `json:"leftOutBytes"`
	// Sampled is set if some sizes come from a few records, because the source does not show those of its logs.
	Sampled bool `json:"sampled"`
	// Unmeasured has the topics with partitions that the figures do not include.
	Unmeasured []string `json:"unmeasured,omitempty"`
	// Replicas is the replication factor of the copies. FreeBytes is the room on all brokers of this cluster, or Unknown.
	Replicas  int   `json:"replicas"`
	FreeBytes int64 `json:"freeBytes"`
	// Seconds is the time that the copy takes at the mirror's BytesPerSecond. It is Unknown without that limit.
	BytesPerSecond int64 `json:"bytesPerSecond"`
	Seconds        int64 `json:"seconds"`
}

// AlterArguments change properties. The removals come first.
type AlterArguments struct {
	Mirror string                    `json:"mirror"`
	Set    metadata.MirrorProperties `json:"set,omitempty"`
	Delete []string                  `json:"delete,omitempty"`
	// ReplaceClient removes all source.* properties apart from the address.
	ReplaceClient bool `json:"replaceClient,omitempty"`
	DryRun        bool `json:"dryRun,omitempty"`
}

// MayAddTopics reports whether the arguments touch the properties that select topics.
func (a AlterArguments) MayAddTopics() bool {
	return slices.ContainsFunc([]string{"topics", "topics.exclude"}, func(key string) bool {
		_, isSet := a.Set[key]
		return isSet || slices.Contains(a.Delete, key)
	})
}

// Altered is the result of Alter. Its Topics were paused because they are no longer selected.
type Altered struct {
	Changed
	// Added are the selected topics of the source that this cluster lacks, and Size is that of their first copy. Both are set only if
	// the arguments may add topics and the source has answered. SizeError says why it has not.
	Added     []string `json:"added,omitempty"`
	Size      *Size    `json:"size,omitempty"`
	SizeError string   `json:"sizeError,omitempty"`
}

// ResumeArguments select the topics that are to follow again. A promoted one must be named, unless Promoted is set.
type ResumeArguments struct {
	Selection
	Promoted bool `json:"promoted,omitempty"`
	// KeepLocalOffsets undoes a promotion although a group of the source has members or other offsets here.
	KeepLocalOffsets bool `json:"keepLocalOffsets,omitempty"`
}

// PruneArguments select the copies to look at.
type PruneArguments struct {
	Selection
	Execute bool `json:"execute,omitempty"`
}

// Pruned is the result of Prune.
type Pruned struct {
	Mirror   string        `json:"mirror"`
	Executed bool          `json:"executed"`
	Topics   []PrunedTopic `json:"topics"`
	// Undecided has the reason for each topic of which the source does not tell whether it exists. Those are kept.
	Undecided map[string]string `json:"undecided"`
}

// PrunedTopic is the copy of a topic that the source has deleted.
type PrunedTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	// Offsets is the sum of the lengths of its logs, or Unknown.
	Offsets int64 `json:"offsets"`
	// Recreated is set if the source has a new topic of that name.
	Recreated bool `json:"recreated"`
}

// LateWrite says that the source has records in a promoted partition that this cluster lacks. To is exclusive.
type LateWrite struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

// StepArguments belong to a wait or a promotion.
type StepArguments struct {
	Selection
	// Run is a random number that all steps of one command share. A broker that does not know it begins anew.
	Run        int64 `json:"run"`
	QuietForMs int64 `json:"quietForMs,omitempty"`
	// KeepLocalOffsets lets a promotion go on although a group without members has committed other offsets here.
	KeepLocalOffsets bool `json:"keepLocalOffsets,omitempty"`
	// LeaveBehind lets a promotion go on although the source has records from before the start of the copy.
	LeaveBehind bool `json:"leaveBehind,omitempty"`
	// TimeoutMs bounds the checks of this step.
	TimeoutMs int64 `json:"timeoutMs"`
}

// Step is the result of a step. The command is done if there are no obstacles.
type Step struct {
	Obstacles []string `json:"obstacles"`
	// Topics are those that have caught up or are promoted.
	Topics []string `json:"topics"`
	Notes  []string `json:"notes"`
}

// Preview is the result of PreviewPromotion.
type Preview struct {
	Mirror string   `json:"mirror"`
	Topics []string `json:"topics"`
	// Blockers need an operator. Waits normally end once the clients have stopped and the mirror has caught up.
	Blockers []string      `json:"blockers"`
	Waits    []string      `json:"waits"`
	Groups   []MovingGroup `json:"groups"`
	Settings []Setting     `json:"settings"`
	// SettingsError is why some or all broker settings were not compared.
	SettingsError string   `json:"settingsError,omitempty"`
	Notes         []string `json:"notes"`
	// Transactions is nil in the answer of a broker before release 0.8.0.
	Transactions *Transactions `json:"transactions"`
}

// MovingGroup is a group of the source that has offsets in the topics of a promotion.
type MovingGroup struct {
	Name string `json:"name"`
	// Active is set if the source says that it has members.
	Active bool `json:"active"`
	// Topics are those of the promotion that it reads.
	Topics []string `json:"topics"`
}

// Setting is a broker setting that differs between the clusters.
type Setting struct {
	Name   string `json:"name"`
	Source string `json:"source"`
	Here   string `json:"here"`
}

// Exposure is the result of Exposed.
type Exposure struct {
	// Unknown is set if the broker has not copied offsets since it began to sync, so that any partition may be exposed.
	Unknown    bool     `json:"unknown"`
	Partitions []string `json:"partitions"`
	// SafeGroups have not committed since the last time for which all records are here, so Partitions cannot lack their output.
	SafeGroups []string `json:"safeGroups,omitempty"`
	// Writers may have output that the selected topics lack, whichever topics they read.
	Writers []string `json:"writers,omitempty"`
	// Overtaken are the groups whose copied offset lies below the log start, although they had read on in the source.
	Overtaken []string `json:"overtaken,omitempty"`
	// NewGroups have their first offset for some partition in the source, and that has not been copied yet.
	NewGroups []string `json:"newGroups,omitempty"`
	// Conflicts is that of CopiedOffsets, and ConflictsError is why it may be incomplete.
	Conflicts      map[string]string `json:"conflicts,omitempty"`
	ConflictsError string            `json:"conflictsError,omitempty"`
}

// NotCopied is what creation and promotion remind the operator of.
const NotCopied = "ACLs, users, quotas, transactional ids and the offsets of share groups are not copied; " +
	"'kbroker export' and 'kbroker apply' move ACLs and quotas. " +
	"A restart is not enough to move an exactly-once Flink job; see 'kbroker docs operate/flink-spark'"
