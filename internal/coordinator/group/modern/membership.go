package modern

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// maxAtomicRemoval is the number of members whose removal is written as one batch.
const maxAtomicRemoval = 100

// Heartbeat holds the fields that the heartbeats of all modern kinds have. Nil and -1 mean unchanged, except in a join.
type Heartbeat struct {
	Caller           identity.Caller
	Group, MemberID  string
	Epoch            int32
	InstanceID, Rack *string
	RebalanceMs      int32
}

// Validate checks what can be checked without the group.
func (h *Heartbeat) Validate() error {
	names := [...]string{"MemberId", "GroupId", "InstanceId", "RackId"}
	for i, value := range [...]*string{&h.MemberID, &h.Group, h.InstanceID, h.Rack} {
		if value != nil && strings.TrimSpace(*value) == "" {
			return coordinator.Refuse(kerr.InvalidRequest, "%s can't be empty.", names[i])
		}
	}
	switch {
	case h.Epoch < StaticLeaveEpoch:
		return coordinator.Refuse(kerr.InvalidRequest, "MemberEpoch is invalid.")
	case h.Epoch == StaticLeaveEpoch && h.InstanceID == nil:
		return coordinator.Refuse(kerr.InvalidRequest, "InstanceId can't be null.")
	case h.Epoch == JoinEpoch && h.RebalanceMs < 0:
		return coordinator.Refuse(kerr.InvalidRequest, "RebalanceTimeoutMs must be provided in first request.")
	}
	return nil
}

// Updated returns the sender's metadata with the heartbeat's values in it. A join describes the whole member, so a restarted
// process inherits nothing that its predecessor has said.
func (g *Group[U, D]) Updated(h *Heartbeat) (meta Metadata[D]) {
	if m := g.Members[h.MemberID]; m != nil && h.Epoch != JoinEpoch {
		meta = m.Metadata
	}
	meta.InstanceID, meta.Rack, meta.ClientID = Or(h.InstanceID, meta.InstanceID), Or(h.Rack, meta.Rack), h.Caller.ClientID
	if meta.ClientHost != kind.ClientHost(h.Caller) { // The comparison does not allocate.
		meta.ClientHost = kind.ClientHost(h.Caller)
	}
	if h.RebalanceMs >= 0 {
		meta.RebalanceMs = h.RebalanceMs
	}
	return meta
}

// CheckSize refuses a new member of a full group. A static member that returns is not new.
func (g *Group[U, D]) CheckSize(h *Heartbeat, limit int32) error {
	if len(g.Members) < int(limit) || g.Members[h.MemberID] != nil || g.static[Or(h.InstanceID, "")] != nil {
		return nil
	}
	g.Env.ReportFull(g.ID, "group."+g.schema.Name+".max.size")
	return coordinator.Refuse(kerr.GroupMaxSizeReached, "The %s group has reached its maximum capacity of %d members.", g.schema.Name, limit)
}

// Member returns the member that a request names. If an instance id is given, it must be that member's.
func (g *Group[U, D]) Member(id string, instanceID *string) (*Member[U, D], error) {
	if instance := Or(instanceID, ""); instance != "" {
		switch m := g.static[instance]; {
		case m == nil:
			return nil, coordinator.Refuse(kerr.UnknownMemberID, "Instance id %s is unknown.", instance)
		case m.ID != id:
			return nil, coordinator.Refuse(kerr.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.", id, instance, m.ID)
		}
	}
	if m := g.Members[id]; m != nil {
		return m, nil
	}
	return nil, coordinator.Refuse(kerr.UnknownMemberID, "Member %s is not a member of group %s.", id, g.ID)
}

// Admit checks the sender of a heartbeat that does not leave, and renews its session. A returning static member takes
// its predecessor's place. owned is as for Reconcile.
func (g *Group[U, D]) Admit(now time.Time, h *Heartbeat, owned []U) error {
	if h.Epoch != JoinEpoch {
		m, err := g.Member(h.MemberID, h.InstanceID)
		if err != nil {
			return err
		}
		if err := g.checkEpoch(m, h.Epoch, owned); err != nil {
			return err
		}
	} else if old := g.static[Or(h.InstanceID, "")]; old != nil && old.ID != h.MemberID {
		// A classic member has no way to announce its return, so it is replaced as in a classic group.
		if released := old.Epoch == StaticLeaveEpoch || g.protocol.IsClassic(old); !released || g.Members[h.MemberID] != nil {
			return coordinator.Refuse(kerr.UnreleasedInstanceID,
				"Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", h.MemberID, old.InstanceID, old.ID)
		}
		g.Replace(old, h.MemberID)
	}
	g.RenewSession(now, h.MemberID)
	return nil
}

// checkEpoch also accepts the previous epoch if the member owns nothing outside its assignment: the last answer was lost.
func (g *Group[U, D]) checkEpoch(m *Member[U, D], epoch int32, owned []U) error {
	relation := "smaller"
	switch {
	case epoch == m.Epoch:
		return nil
	case epoch > m.Epoch:
		relation = "greater"
	case epoch == m.PreviousEpoch && owned != nil && !slices.ContainsFunc(owned, func(u U) bool { return !g.schema.covers(m.Assigned, u) }):
		return nil
	}
	return coordinator.Refuse(kerr.FencedMemberEpoch, "The %s group member has a %s member epoch (%d) than the one known by the group coordinator (%d). "+
		"The member must abandon all its partitions and rejoin.", g.schema.Name, relation, epoch, m.Epoch)
}

// Replace moves a static member to an unused member id, with its target and its units. The group does not rebalance.
func (g *Group[U, D]) Replace(old *Member[U, D], id string) {
	meta, target, assigned := old.Metadata, old.Target, old.Assigned
	g.deleteMember(old.ID)
	g.SetMetadata(id, meta)
	g.SetTarget(id, target)
	g.SetCurrent(id, Current[U]{Epoch: JoinEpoch, Assigned: assigned})
}

// Leave handles a heartbeat with LeaveEpoch or StaticLeaveEpoch.
func (g *Group[U, D]) Leave(now time.Time, h *Heartbeat) error {
	m, err := g.Member(h.MemberID, h.InstanceID)
	switch {
	case err != nil:
		return err
	case h.Epoch == LeaveEpoch:
		g.SetCause(m.Cause(kind.ReasonLeft))
		g.protocol.Remove(now, m)
	case m.Epoch != StaticLeaveEpoch:
		g.SetCurrent(m.ID, Current[U]{Epoch: StaticLeaveEpoch, PreviousEpoch: m.PreviousEpoch, Assigned: NewAssignment(m.Assigned.Units(), JoinEpoch)})
		g.RenewSession(now, m.ID)
	}
	return nil
}

// RemoveMembers deletes members and starts the next group epoch. An emptied group needs no run of the assignor.
func (g *Group[U, D]) RemoveMembers(members ...*Member[U, D]) {
	if len(members) > maxAtomicRemoval {
		g.protocol.BumpEpoch() // If only some batches are written, the freed units must still be reassigned.
		g.change.split = true
	}
	for _, m := range members {
		g.deleteMember(m.ID)
	}
	if g.protocol.BumpEpoch(); g.IsEmpty() {
		g.SealTarget(0)
	}
}

func (g *Group[U, D]) deleteMember(id string) {
	types := &g.schema.Types
	for _, recordType := range []int16{types.Current, types.Target, types.Metadata} {
		g.Write(recordType, id, nil)
	}
}
