package modern

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// RecordTypes lists the record types of a kind. Every key is the type, the group id and, for some types, a name.
type RecordTypes struct {
	// Group stores the group epoch. Its tombstone deletes the whole group.
	Group int16
	// TargetEpoch stores the assignment epoch.
	TargetEpoch int16
	// Metadata, Target and Current store one member each. The name is the member id.
	Metadata, Target, Current int16
	// Other and OtherNamed are the kind's further types, without and with a name.
	Other, OtherNamed []int16
}

func (t *RecordTypes) ofMember(recordType int16) bool {
	return recordType == t.Metadata || recordType == t.Target || recordType == t.Current
}

func (t *RecordTypes) named(recordType int16) bool {
	return t.ofMember(recordType) || slices.Contains(t.OtherNamed, recordType)
}

// Schema describes a kind's records and units. It is immutable.
type Schema[U Unit[U], D comparable] struct {
	// Name is the group type and the protocol type that ListGroups shows.
	Name  string
	Types RecordTypes
	// Shared is set if members may share units. Such a kind stores no revocations, and a group with members is always Stable.
	Shared bool
	// StableCode is the stored number of MemberStable. The other states follow it.
	StableCode int8
	// Metadata is the layout of a whole metadata record.
	Metadata func(*flex.Codec, *Metadata[D])
	// Units is the layout of an assignment, with or without the epochs of its grants.
	Units func(c *flex.Codec, a *Assignment[U], epochs bool)
	// Promote returns the unit into which a member can turn u without revoking it first, or u itself. It may be nil.
	Promote func(u U) U
	// KeptUntilPromoted reports whether a unit stays with its member while another one releases the promoted unit. It may be nil.
	KeptUntilPromoted func(U) bool
}

// awaitsPromotion reports whether a member keeps u although only the promoted unit is in its target, and not free yet.
func (s *Schema[U, D]) awaitsPromotion(target Assignment[U], u U) bool {
	return s.KeptUntilPromoted != nil && s.KeptUntilPromoted(u) && target.Has(s.promote(u))
}

func (s *Schema[U, D]) promote(u U) U {
	if s.Promote == nil {
		return u
	}
	return s.Promote(u)
}

// covers reports whether a unit that a member reports is in a. The member may not have heard of its promotion yet.
func (s *Schema[U, D]) covers(a Assignment[U], u U) bool { return a.Has(u) || a.Has(s.promote(u)) }

func (s *Schema[U, D]) target(c *flex.Codec, a *Assignment[U]) {
	s.Units(c, a, false)
	c.End()
}

func (s *Schema[U, D]) current(c *flex.Codec, cur *Current[U]) {
	c.Int32(&cur.Epoch)
	c.Int32(&cur.PreviousEpoch)
	code := int8(cur.State) + s.StableCode
	c.Int8(&code)
	cur.State = MemberState(code - s.StableCode)
	for _, a := range []*Assignment[U]{&cur.Assigned, &cur.Revoking} {
		if s.Shared && a == &cur.Revoking {
			break
		}
		s.Units(c, a, true)
		for i := range *a {
			if grant := &(*a)[i]; grant.Epoch == noGrantEpoch {
				grant.Epoch = max(cur.Epoch, 0)
			}
		}
	}
	c.End()
}

// targetEpoch is the value of the TargetEpoch record.
type targetEpoch struct {
	epoch int32
	// atMs is the Unix time of the assignor's run. It is 0 if the next run need not wait.
	atMs int64
}

func (t *targetEpoch) layout(c *flex.Codec) {
	c.Int32(&t.epoch)
	c.End(flex.Tag{Present: t.atMs != 0, Layout: func(c *flex.Codec) { c.Int64(&t.atMs) }})
}

// noGrantEpoch marks a grant that was stored without an epoch, as Kafka did before 4.3. The member's epoch applies.
const noGrantEpoch = -1

// Run is the part of an assignment that belongs to one topic or subtopology.
type Run[K comparable] struct {
	Key                K
	Partitions, Epochs []int32
}

// Runs groups an assignment as records and responses do. split returns the key and the partition of a unit.
func Runs[U Unit[U], K comparable](a Assignment[U], split func(U) (K, int32)) (runs []Run[K]) {
	for _, grant := range a {
		key, partition := split(grant.Unit)
		if len(runs) == 0 || runs[len(runs)-1].Key != key {
			runs = append(runs, Run[K]{Key: key})
		}
		r := &runs[len(runs)-1]
		r.Partitions, r.Epochs = append(r.Partitions, partition), append(r.Epochs, grant.Epoch)
	}
	return runs
}

// CodeRuns codes an assignment as a list of runs. join is the inverse of split.
func CodeRuns[U Unit[U], K comparable](c *flex.Codec, a *Assignment[U], epochs bool, key func(*flex.Codec, *K), split func(U) (K, int32), join func(K, int32) U) {
	runs := Runs(*a, split)
	flex.Array(c, &runs, func(c *flex.Codec, r *Run[K]) {
		key(c, &r.Key)
		flex.Array(c, &r.Partitions, (*flex.Codec).Int32)
		c.End(flex.Tag{Present: epochs, Layout: func(c *flex.Codec) { flex.Array(c, &r.Epochs, (*flex.Codec).Int32) }})
	})
	if !c.Reading() {
		return
	}
	var grants Assignment[U]
	for _, r := range runs {
		for i, partition := range r.Partitions {
			grant := Grant[U]{join(r.Key, partition), noGrantEpoch}
			if len(r.Epochs) == len(r.Partitions) {
				grant.Epoch = r.Epochs[i]
			}
			grants = append(grants, grant)
		}
	}
	*a = grants.normalize()
}

// Tombstone returns the record that deletes one key of the group. The name is ignored for types without one.
func (g *Group[U, D]) Tombstone(recordType int16, name string) coordinator.Record {
	key := kbin.AppendString(kbin.AppendInt16(make([]byte, 0, 6+len(g.ID)+len(name)), recordType), g.ID)
	if g.schema.Types.named(recordType) {
		key = kbin.AppendString(key, name)
	}
	return coordinator.Record{Key: key}
}

// Tombstones implements kind.Group. The order is Kafka's, whose loader insists on it.
func (g *Group[U, D]) Tombstones() (out []coordinator.Record) {
	types, ids := &g.schema.Types, lists.SortedKeys(g.Members)
	forMembers := func(recordType int16) {
		for _, id := range ids {
			out = append(out, g.Tombstone(recordType, id))
		}
	}
	forMembers(types.Current)
	forMembers(types.Target)
	out = append(out, g.Tombstone(types.TargetEpoch, ""))
	forMembers(types.Metadata)
	return append(append(out, g.protocol.OtherTombstones()...), g.Tombstone(types.Group, ""))
}

// apply is the only place where replicated state changes (modern.N1). A nil value resets what its key stores.
func (g *Group[U, D]) apply(recordType int16, name string, value []byte) error {
	switch types := &g.schema.Types; {
	case types.ofMember(recordType):
		return g.applyToMember(recordType, name, value)
	case recordType == types.TargetEpoch:
		t := targetEpoch{epoch: firstEpoch}
		err := coordinator.DecodeValue(value, t.layout)
		Set(g, &g.target, t)
		return err
	}
	return g.protocol.Apply(recordType, name, value)
}

// storedKeys tells which of a member's keys have a value.
type storedKeys struct{ metadata, target, current bool }

// applyToMember keeps a member for as long as any of its keys has a value. Compaction decides which of its records comes
// first and which of its tombstones remain (modern.N2).
func (g *Group[U, D]) applyToMember(recordType int16, id string, value []byte) (err error) {
	m := g.Members[id]
	if m == nil {
		m = &Member[U, D]{ID: id}
		g.link(m, 1)
		g.OnUndo(func() { g.link(m, -1) })
	}
	stored := m.stored
	switch recordType {
	case g.schema.Types.Target:
		var target Assignment[U]
		stored.target, err = value != nil, coordinator.DecodeValue(value, func(c *flex.Codec) { g.schema.target(c, &target) })
		Set(g, &m.Target, target)
	case g.schema.Types.Current:
		var cur Current[U]
		stored.current, err = value != nil, coordinator.DecodeValue(value, func(c *flex.Codec) { g.schema.current(c, &cur) })
		SetIndexed(g, &m.Current, cur, func(by int) { g.indexCurrent(m, by) })
	default:
		var meta Metadata[D]
		stored.metadata, err = value != nil, coordinator.DecodeValue(value, func(c *flex.Codec) { g.schema.Metadata(c, &meta) })
		SetIndexed(g, &m.Metadata, meta, func(by int) { g.indexMetadata(m, by) })
	}
	if Set(g, &m.stored, stored); stored == (storedKeys{}) {
		g.link(m, -1)
		g.OnUndo(func() { g.link(m, 1) })
	}
	return err
}
