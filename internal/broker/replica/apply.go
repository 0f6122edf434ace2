package replica

import (
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Apply gives the replica the role that the partition's state in the metadata assigns. continuesTier is set if that is known of the
// log. Calls must not overlap.
func (r *Replica) Apply(p *metadata.Partition, mirror string, continuesTier bool) RoleChange {
	self := r.shared.NodeID
	r.role.Lock()
	log, old := r.Log(), r.State()
	c := r.role.assignLocked(self, p, mirror, logCondition{
		replace:   r.wentBackLocked(p) || r.overcompactedLocked(p),
		shortened: r.Stored.Shortened(),
		checkTier: r.host.HasTier() && !continuesTier,
	})
	if len(p.Replicas) == 1 && log != nil { // There is no other log start to compare with (replica.R5).
		r.Stored.ConfirmLogStart(log.LogStartOffset())
	}
	r.host.RoleChangedLocked(c)
	if c.Elected() && log != nil {
		r.role.beginEpochLocked(log.LogEndOffset())
		r.Stored.HandleError(log.BecomeLeader(p.LeaderEpoch))
	}
	r.syncs.firstCopy.noteRole(p, self, old == Unassigned && copyIsUnfinished(log))
	r.role.setPartition(p)
	if log != nil {
		r.inSync.assign(&r.shared.ISR, log, p, c.Kind.Leads())
	}
	role := r.role.viewLocked()
	r.role.Unlock()

	// The next leader decides what becomes of the uncommitted records. A leader that goes on in a new epoch still commits them itself.
	if c.Leadership && !c.Kind.Leads() {
		r.FailWaiters(r.notLeader(role))
	}
	if log == nil {
		return c
	}
	r.advanceHighWatermark(nil) // A smaller ISR may already have all records.
	// A follower that has left the ISR sends its consumers back to the leader.
	leftISR := slices.Contains(old.ISR, self) && !slices.Contains(p.ISR, self)
	if c.Leadership || c.Source || leftISR || r.Stored.Err() != nil {
		r.WakeReaders()
	} else if c.Kind.Leads() && len(p.ISR) < len(p.Replicas) {
		r.notifyReaders(outOfSync, nil)
	}
	return c
}

// Retire ends the replica's role for good, and fails the requests that wait on it. The log stays open.
func (r *Replica) Retire() {
	r.role.Lock()
	r.role.retireLocked()
	r.host.RoleChangedLocked(RoleChange{Kind: Retired, State: r.State()})
	role := r.role.viewLocked()
	r.role.Unlock()
	r.FailWaiters(r.notLeader(role))
}

// Resign has the controller elect another replica, if this one leads and has a successor. The replica is reported as offline until it
// has lost the leadership, which works under Apache Kafka's controllers too.
func (r *Replica) Resign(reason string, hasSuccessor func(*metadata.Partition) bool) {
	r.role.RLock()
	begins := hasSuccessor(r.State()) && r.role.resignLocked()
	r.role.RUnlock()
	if begins {
		r.shared.Logger.Error("this broker gives up the leadership of a partition", zap.Stringer("partition", r.Name), zap.String("reason", reason))
		r.host.Report()
	}
}

// BeginRefill makes a replica Refilling. It must precede the first Apply.
func (r *Replica) BeginRefill() { r.role.beginRefill() }

// Swap runs the end of a move to another directory, which replaces the log, while nothing else uses that.
func (r *Replica) Swap(swap func() error) error {
	r.role.Lock()
	defer r.role.Unlock()
	role := r.role.viewLocked()
	if role.Kind == Retired {
		return logstore.ErrMoveCanceled
	}
	err := swap()
	if err == nil && role.Kind.Leads() { // The copy knows only the leader epochs that have records.
		r.Stored.HandleError(r.Log().BecomeLeader(role.Epoch))
	}
	return err
}
