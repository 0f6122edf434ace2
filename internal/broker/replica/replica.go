package replica

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/broker/stragglers"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication/isr"
)

// Shared is what all replicas of a broker have in common. It must not be copied.
type Shared struct {
	NodeID int32
	Logger *zap.Logger
	// Image returns the newest metadata, which may be ahead of a replica's role. It takes no lock.
	Image func() *metadata.Image
	// ISR has the settings of all leaders.
	ISR isr.Options
	// Controller gets the proposals to change an ISR.
	Controller *registration.Client
	// Stragglers counts which followers the writes wait for.
	Stragglers *stragglers.Tally
	// SyncsTransactions is set while transactional batches and markers are synced on all topics, even on those that have opted out.
	SyncsTransactions *atomic.Bool

	openDispute atomic.Pointer[openDispute]
}

// Host connects a replica with the features that use its log. The methods whose names end in Locked run under the role's lock, so they
// must not call a method of the Replica that takes it. No method may block.
type Host interface {
	// MayWriteLocked can refuse a writer that the role admits.
	MayWriteLocked(Writer) error
	// RoleChangedLocked is called with each state of the partition, and when the replica is retired. Nothing else uses the log meanwhile.
	RoleChangedLocked(RoleChange)
	// Moved is called after each change of the log, other than an append to its last segment.
	Moved(Move)
	// Report has the controller told of the replica's condition. The controller acts on a role that it has not assigned, such as Resigning.
	Report()
	// HasTier reports whether some of the partition's records may be in tiered storage.
	HasTier() bool
	// CompactedBelow returns the offset below which compaction has removed all superseded records.
	CompactedBelow() int64
}

// Replica is one incarnation of a broker's replica of a partition. It is safe for concurrent use, and must not be copied. While it is
// idle it owns no goroutine, timer or open file.
type Replica struct {
	Name model.TopicPartition
	// Stored is set once, before the first Apply.
	Stored *logstore.Log

	shared *Shared
	host   Host

	role   role
	inSync inSync
	waits  waits

	syncs    syncState
	disputes disputes
	// deleting counts the DeleteRecords requests that wait, so that other requests can skip the low watermark.
	deleting atomic.Int32
	// matchedIn is one more than the leader epoch in which the log was last found to be a prefix of the leader's.
	matchedIn atomic.Int32
	// replacedIn is one more than the leader epoch in which the log was found to be compacted in favor of lost records.
	replacedIn atomic.Int32
}

// Init prepares a replica that has neither a log nor a role yet.
func (r *Replica) Init(shared *Shared, host Host, name model.TopicPartition) {
	r.shared, r.host, r.Name = shared, host, name
	r.role.init()
}

// Log returns the open log, or nil if it could not be opened. A move to another directory changes the result, but not while the role
// is held.
func (r *Replica) Log() *partition.Partition { return r.Stored.Partition() }

// PartitionID implements registration.Leader.
func (r *Replica) PartitionID() model.PartitionID {
	return model.PartitionID{Topic: r.Stored.TopicID(), Partition: r.Name.Partition}
}

// Unassigned is the state of a replica before its first role, and of a partition that the metadata no longer have.
var Unassigned = &metadata.Partition{}

// State returns the partition as of the last role.
func (r *Replica) State() *metadata.Partition { return r.role.partition() }

// NewestState returns the newest image and the partition in it. It takes no lock, so a hanging disk cannot hold it up.
func (r *Replica) NewestState() (*metadata.Image, *metadata.Partition) {
	img := r.shared.Image()
	if t := img.TopicByID(r.Stored.TopicID()); t != nil && t.Partition(r.Name.Partition) != nil {
		return img, t.Partition(r.Name.Partition)
	}
	return img, Unassigned
}

// HasRole reports whether the first image has been applied to the replica.
func (r *Replica) HasRole() bool { return r.State() != Unassigned }

// Is reports whether the replica has one of some roles. It takes no lock, so the answer may be outdated at once.
func (r *Replica) Is(kinds ...Kind) bool { return slices.Contains(kinds, r.role.kind()) }

// Leads is Is for the roles of a leader.
func (r *Replica) Leads() bool { return r.role.kind().Leads() }

// Role returns the present role.
func (r *Replica) Role() Role {
	r.role.RLock()
	defer r.role.RUnlock()
	return r.role.viewLocked()
}

// Hold runs fn while no election and no move can come between its steps.
func (r *Replica) Hold(fn func(Role)) {
	r.role.RLock()
	defer r.role.RUnlock()
	fn(r.role.viewLocked())
}

// CurrentLeader returns the leader to which clients are sent, or model.NoLeader.
func (r *Replica) CurrentLeader() (id, epoch int32) {
	role := r.Role()
	return role.Leader, role.Epoch
}

// CheckLeaderEpoch refuses a read that names another leader epoch, or that comes to a replica which serves nobody. With needLeader it
// also refuses unless this broker leads.
func (r *Replica) CheckLeaderEpoch(client int32, needLeader bool) error {
	role := r.Role()
	if err := CheckEpoch(client, role.Epoch); err != nil {
		return fmt.Errorf("%s: %w", r.Name, err)
	}
	if role.Kind.Leads() || (!needLeader && role.Kind.follows()) {
		return nil
	}
	return r.notLeader(role)
}

// CheckEpoch compares the leader epoch that a client knows, which is -1 if it knows none, with ours.
func CheckEpoch(client, ours int32) error {
	switch {
	case client == model.NoEpoch || client == ours:
		return nil
	case client < ours:
		return fmt.Errorf("leader epoch %d is older than the current %d: %w", client, ours, kerr.FencedLeaderEpoch)
	default:
		return fmt.Errorf("leader epoch %d is newer than the current %d: %w", client, ours, kerr.UnknownLeaderEpoch)
	}
}

func (r *Replica) notLeader(role Role) error {
	if role.Kind.Leads() {
		return fmt.Errorf("%s is changing its leader or its leader epoch, which is now %d: %w", r.Name, role.Epoch, kerr.NotLeaderForPartition)
	}
	return fmt.Errorf("%s is led by node %d in epoch %d, not by this one: %w", r.Name, role.Leader, role.Epoch, kerr.NotLeaderForPartition)
}
