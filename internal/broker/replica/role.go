package replica

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Kind is what a replica does for its partition.
type Kind int32

// The controller assigns Following and Leading. A replica takes the other roles by itself, when it finds that its log is not fit for those.
const (
	// Following fetches from the leader, if there is one.
	Following Kind = iota
	// Refilling follows with an empty log that stands in for a lost one. Apache Kafka's controllers would elect it, so they are told
	// that it is offline until it has caught up.
	Refilling
	// Outdated has a log that must be replaced, so it neither fetches nor serves (replica.R4).
	Outdated
	// Recovering was elected, but serves nothing until its log continues the tier. It would otherwise use uploaded offsets again.
	Recovering
	// Leading takes writes.
	Leading
	// Resigning leads with a faulty log. The controller is told that it is offline, and elects another replica.
	Resigning
	// Yielding leads but takes no records, until the controller has begun to compare the logs (dispute.go).
	Yielding
	// Retired was removed or replaced. It refuses every request, because a fetch session would wait on it for ever.
	Retired
)

// Leads reports whether this broker serves as the leader.
func (k Kind) Leads() bool { return k == Leading || k == Resigning || k == Yielding }

func (k Kind) follows() bool { return k == Following || k == Refilling }

// nextKinds lists the roles that may follow each role. Any replica may be retired.
var nextKinds = [...][]Kind{
	Following:  {Refilling, Outdated, Recovering, Leading},
	Outdated:   {Following, Recovering, Leading},
	Refilling:  {Following},
	Recovering: {Following, Outdated, Leading},
	Leading:    {Following, Outdated, Recovering, Resigning, Yielding},
	Resigning:  {Following, Outdated, Recovering},
	Yielding:   {Following, Outdated, Recovering, Leading},
	Retired:    {},
}

// Role is a replica's role at one moment.
type Role struct {
	Kind Kind
	// Leader is a node ID, or model.NoLeader if the replica neither leads nor fetches.
	Leader int32
	// Epoch is the leader epoch.
	Epoch int32
	// Mirror names the mirror to which the epoch belongs. It is empty in an epoch of producers.
	Mirror string
}

// RoleChange describes what a state of the partition has done to a role.
type RoleChange struct {
	Kind  Kind
	State *metadata.Partition
	// Leadership is set if this broker was elected, has resigned, or leads in a new epoch.
	Leadership bool
	// Source is set if the leader or the leader epoch has changed.
	Source bool
}

// Elected reports whether this broker begins to lead in an epoch.
func (c RoleChange) Elected() bool { return c.Leadership && c.Kind.Leads() }

// role owns a replica's Role. Everything that changes the log or relies on its end holds the lock shared (replica.R1). Whatever starts
// or stops leading or fetching holds it exclusively, and so does the swap at the end of a move.
type role struct {
	sync.RWMutex
	// current is the Kind. It can be read without the lock.
	current       atomic.Int32
	leader, epoch int32
	// epochStart is the log end when this broker became the leader in that epoch.
	epochStart int64
	mirror     string
	// state is from the last image. Only its Integrity changes without the lock; see Replica.SetProgress.
	state atomic.Pointer[metadata.Partition]
}

func (r *role) init() {
	r.leader = model.NoLeader
	r.state.Store(Unassigned)
}

func (r *role) kind() Kind                         { return Kind(r.current.Load()) }
func (r *role) partition() *metadata.Partition     { return r.state.Load() }
func (r *role) setPartition(p *metadata.Partition) { r.state.Store(p) }
func (r *role) viewLocked() Role                   { return Role{r.kind(), r.leader, r.epoch, r.mirror} }
func (r *role) epochStartLocked() int64            { return r.epochStart }

// change sets the role to "to" if it is "from", and reports whether it did.
func (r *role) change(from, to Kind) bool {
	if to != from && to != Retired && !slices.Contains(nextKinds[from], to) {
		panic(fmt.Sprintf("a replica cannot change from role %d to role %d", from, to))
	}
	return r.current.CompareAndSwap(int32(from), int32(to))
}

// logCondition is what the choice of a role has to know of the log.
type logCondition struct {
	// replace is set if it must give way to a new copy (replica.R4).
	replace bool
	// shortened is set if it has lost its last records.
	shortened bool
	// checkTier is set if it has a tier that it may not continue.
	checkTier bool
}

// next returns the role that a state of the partition gives the replica.
func (r *role) next(self int32, p *metadata.Partition, log logCondition) Kind {
	now := r.kind()
	// Another replica may have uploaded in an epoch that this broker has missed. After a clean election the log has all of that, unless
	// it has lost its end.
	uninterrupted := now.Leads() && p.LeaderEpoch <= r.epoch+1
	continuesTier := now != Recovering && (uninterrupted || (!p.Recovering && !log.shortened))
	switch {
	case now == Retired || now == Refilling:
		return now
	case p.Leader != self && log.replace:
		return Outdated
	case p.Leader != self:
		return Following
	case !log.checkTier || continuesTier: // mutant: lead-without-claim
		// A faulty log stays faulty in the next epoch, whereas a new epoch is the outcome of the comparison that Yielding has asked for.
		if now == Resigning || (now == Yielding && p.LeaderEpoch == r.epoch) {
			return now
		}
		return Leading
	}
	return Recovering
}

// assignLocked takes the role that a state of the partition gives. The caller holds the lock exclusively, and publishes the state afterwards.
func (r *role) assignLocked(self int32, p *metadata.Partition, mirror string, log logCondition) RoleChange {
	led, kind, leader := r.kind().Leads(), r.next(self, p, log), p.Leader
	r.change(r.kind(), kind)
	// Clients must not be sent to this broker while it does not serve, and an outdated log must not fetch.
	if (leader == self && !kind.Leads()) || kind == Outdated || kind == Retired {
		leader = model.NoLeader
	}
	c := RoleChange{
		Kind: kind, State: p,
		Leadership: kind.Leads() != led || (kind.Leads() && p.LeaderEpoch != r.epoch),
		Source:     r.leader != leader || r.epoch != p.LeaderEpoch,
	}
	r.leader, r.epoch, r.mirror = leader, p.LeaderEpoch, mirror
	return c
}

// The following changes need the lock exclusively.

func (r *role) beginEpochLocked(logEnd int64) { r.epochStart = logEnd }

func (r *role) retireLocked() {
	r.change(r.kind(), Retired)
	r.leader = model.NoLeader
}

func (r *role) becomeOutdatedLocked() bool {
	changed := r.change(Following, Outdated)
	if changed {
		r.leader = model.NoLeader
	}
	return changed
}

// yieldLocked returns only after the running appends, because the end of the log is going to be compared.
func (r *role) yieldLocked() { r.change(Leading, Yielding) }

// The following changes alter only what the controller is told, so the shared lock is enough.

func (r *role) resignLocked() bool { return r.change(Leading, Resigning) }
func (r *role) endRefillLocked() bool {
	return r.leader != model.NoLeader && r.change(Refilling, Following)
}

// beginRefill needs no lock, because it comes before the first state.
func (r *role) beginRefill() { r.change(Following, Refilling) }
