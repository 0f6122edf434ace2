package kind

import (
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// NoTimestamp stands for a time that is not known.
const NoTimestamp int64 = -1

// Groups holds all groups of one kind in one partition of the offsets topic.
type Groups interface {
	// Find returns a group, or nil.
	Find(id string) Group
	// All iterates over the groups by id, in no particular order.
	All() iter.Seq2[string, Group]
	// Len returns the number of groups.
	Len() int
	// Owns reports whether records of this type belong to the kind.
	Owns(recordType int16) bool
	// Check returns an error unless Replay would read a record of this kind as it is meant.
	Check(r coordinator.Record) error
	// Replay applies one record and returns the id of its group. Compaction may have removed any record that a later one
	// supersedes, so only unreadable bytes are an error. The record's slices are valid only during the call.
	Replay(at coordinator.Position, r coordinator.Record) (id string, err error)
	// Drop forgets a group, if it exists, because another kind has taken its id (kind.K1).
	Drop(id string)
	// Loaded starts the timers after the log has been replayed.
	Loaded(now time.Time)
	// Unloaded answers waiting requests with NOT_COORDINATOR and removes the groups from the statistics.
	Unloaded()
	// CheckInvariants recomputes all derived state and reports the first difference. It is slow.
	CheckInvariants() error
}

// Group is one group as the offset store and the administrative requests see it. Errors wrap a *kerr.Error.
type Group interface {
	// MayCommit returns the error that refuses the whole commit, or nil.
	MayCommit(now time.Time, c *Committer) error
	// MayFetch checks the member that an OffsetFetch names. Tools send a nil id and epoch -1.
	MayFetch(memberID *string, epoch int32) error
	// MayDeleteOffsets returns the error that refuses a whole OffsetDelete, or nil.
	MayDeleteOffsets() error
	// Subscribes reports whether members may be reading a topic. Such offsets neither expire nor can be deleted.
	Subscribes(topic string) bool
	// RetentionStart reports whether offsets may expire now, and from which time their retention counts. NoTimestamp means
	// each offset's commit time.
	RetentionStart() (unixMs int64, mayExpire bool)
	// IsEmpty reports whether the group has no members, so that it can be deleted.
	IsEmpty() bool
	// IsIdle reports whether the group is empty and expects no member, so that it can expire.
	IsIdle() bool
	// Tombstones returns the records that delete the group, but not its offsets.
	Tombstones() []coordinator.Record
	// Listing returns the group's entry in a ListGroups response.
	Listing() kmsg.ListGroupsResponseGroup
}

// Committer is the sender of an OffsetCommit or TxnOffsetCommit request.
type Committer struct {
	MemberID   string
	InstanceID *string
	// Epoch is the generation or the member epoch. It is negative when the sender is not a member.
	Epoch int32
	// Version is the request's version. It decides which error codes the client knows.
	Version int16
	// Producer is nil outside a transaction.
	Producer *coordinator.Producer
	// Partitions yields the topic id and partition of each offset in the request.
	Partitions iter.Seq2[model.UUID, int32]
}

// IsAnonymous reports whether the request names no member. Tools and consumers with manual assignment commit this way.
func (c *Committer) IsAnonymous() bool { return c.Epoch < 0 && c.MemberID == "" && c.InstanceID == nil }

// The versions of OffsetCommit and TxnOffsetCommit that introduced the error codes of KIP-848.
const (
	commitEpochVersion    = 9
	txnCommitEpochVersion = 6
)

// KnowsMemberEpochs reports whether the client understands GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH.
func (c *Committer) KnowsMemberEpochs() bool {
	if c.Producer != nil {
		return c.Version >= txnCommitEpochVersion
	}
	return c.Version >= commitEpochVersion
}
