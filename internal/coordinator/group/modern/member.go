package modern

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// Unit is a piece of work that is assigned as a whole, such as a partition.
type Unit[U any] interface {
	comparable
	Compare(U) int
}

// Grant is a unit with the member epoch in which the member got it (KIP-1251). Targets do not use the epoch.
type Grant[U any] struct {
	Unit  U
	Epoch int32
}

// Assignment is a set of units, in order. It is replaced, never modified.
type Assignment[U Unit[U]] []Grant[U]

// NewAssignment grants units in an epoch. They may be unordered and repeated.
func NewAssignment[U Unit[U]](units []U, epoch int32) Assignment[U] {
	a := make(Assignment[U], len(units))
	for i, u := range units {
		a[i] = Grant[U]{u, epoch}
	}
	return a.normalize()
}

func sameUnit[U comparable](a, b Grant[U]) bool { return a.Unit == b.Unit }

func (a Assignment[U]) normalize() Assignment[U] {
	lists.SortFunc(a, func(x, y Grant[U]) int { return x.Unit.Compare(y.Unit) })
	return slices.CompactFunc(a, sameUnit)
}

func (a Assignment[U]) find(u U) (int, bool) {
	return slices.BinarySearchFunc(a, u, func(g Grant[U], u U) int { return g.Unit.Compare(u) })
}

// Has reports whether u is in the set.
func (a Assignment[U]) Has(u U) bool {
	_, ok := a.find(u)
	return ok
}

// Units returns a new list of the units.
func (a Assignment[U]) Units() []U {
	out := make([]U, len(a))
	for i := range a {
		out[i] = a[i].Unit
	}
	return out
}

// SameUnits compares two sets and ignores the epochs.
func (a Assignment[U]) SameUnits(b Assignment[U]) bool { return slices.EqualFunc(a, b, sameUnit) }

// Union returns the units of both sets.
func (a Assignment[U]) Union(b Assignment[U]) Assignment[U] { return slices.Concat(a, b).normalize() }

// Split returns the units for which test is true, and the others.
func (a Assignment[U]) Split(test func(U) bool) (yes, no Assignment[U]) {
	for _, grant := range a {
		if test(grant.Unit) {
			yes = append(yes, grant)
		} else {
			no = append(no, grant)
		}
	}
	return yes, no
}

// MemberState is a member's progress toward its target. See the package comment.
type MemberState int8

// The states of a member.
const (
	MemberStable MemberState = iota
	MemberUnrevoked
	MemberUnreleased
)

// Member epochs with a special meaning in a heartbeat.
const (
	JoinEpoch  = 0
	LeaveEpoch = -1
	// StaticLeaveEpoch announces that a static member will return. It keeps its units until its session ends.
	StaticLeaveEpoch = -2
)

// Current is what a member holds now.
type Current[U Unit[U]] struct {
	Epoch, PreviousEpoch int32
	State                MemberState
	// Assigned is what the member was told to own. Revoking is what it was told to give up, but may still own.
	Assigned, Revoking Assignment[U]
}

// Metadata is what a member has said about itself. An empty string means that it gave no value.
type Metadata[D comparable] struct {
	InstanceID, Rack, ClientID, ClientHost string
	RebalanceMs                            int32
	// Details are the kind's own fields. The zero value must be valid.
	Details D
}

// CodeIdentity codes the fields with which every metadata record begins.
func (m *Metadata[D]) CodeIdentity(c *flex.Codec) {
	c.Nullable(&m.InstanceID)
	c.Nullable(&m.Rack)
	c.String(&m.ClientID)
	c.String(&m.ClientHost)
}

// Member is one member of a group. Kinds only read its fields (modern.N1).
type Member[U Unit[U], D comparable] struct {
	ID string
	Metadata[D]
	Current[U]
	Target Assignment[U]
	stored storedKeys
	// timers is nil until the member's first record has been replayed in a loaded partition.
	timers *timers
}

// HeldSince reports whether the member has held u without interruption since the given epoch.
func (m *Member[U, D]) HeldSince(u U, epoch int32) bool {
	for _, a := range []Assignment[U]{m.Assigned, m.Revoking} {
		if i, ok := a.find(u); ok {
			return a[i].Epoch <= epoch
		}
	}
	return false
}
