package modern

import (
	"fmt"
	"hash/fnv"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
)

// firstEpoch is the group epoch and the assignment epoch of a new group.
const firstEpoch = 1

// State is the phase of a group.
type State uint8

// The states of a group.
const (
	Empty State = iota
	Assigning
	Reconciling
	Stable
	// NotReady means that the group lacks something without which nothing can be assigned.
	NotReady
	states
)

// String returns Kafka's name of the state.
func (s State) String() string {
	return [states]string{"Empty", "Assigning", "Reconciling", "Stable", "NotReady"}[s]
}

// Protocol is what a kind adds to one Group.
type Protocol[U Unit[U], D comparable] interface {
	// Apply applies the Group record or one of the kind's further records. It changes state through Set, SetIndexed or OnUndo.
	Apply(recordType int16, name string, value []byte) error
	// OtherTombstones deletes the kind's further records.
	OtherTombstones() []coordinator.Record
	// Index adds a member's details to the kind's indexes (by = 1) or removes them (by = -1).
	Index(details D, by int)
	// BumpEpoch writes the Group record with the next epoch.
	BumpEpoch()
	// Remove takes members out of the group. It calls RemoveMembers and does what else the kind needs.
	Remove(now time.Time, members ...*Member[U, D])
	// IsReady is false in state NotReady. It depends on replicated state only.
	IsReady() bool
	// Wants reports whether a member may have a unit at all.
	Wants(m *Member[U, D], u U) bool
	// IsFree reports whether no other member stands in the way of granting u to m (modern.N3).
	IsFree(m *Member[U, D], u U) bool
	// OwnedSince reports whether a member has owned a partition since the given epoch.
	OwnedSince(m *Member[U, D], topic model.UUID, partition, epoch int32) bool
	// IsClassic reports whether a member uses the classic protocol. The kind then sets its rebalance deadline.
	IsClassic(m *Member[U, D]) bool
	// SessionTimeout returns the time after which a silent member is removed.
	SessionTimeout(m *Member[U, D]) time.Duration
}

// Group is the state that all modern groups have. A kind embeds it. It is not safe for concurrent use.
type Group[U Unit[U], D comparable] struct {
	*Host
	ID      string
	Epoch   int32
	Members map[string]*Member[U, D]

	schema   *Schema[U, D]
	protocol Protocol[U, D]
	target   targetEpoch

	// These indexes are derived from Members.
	static   map[string]*Member[U, D] // by instance id
	holders  map[U][]*Member[U, D]    // assigned or revoking
	stableAt map[int32]int            // the number of stable members by epoch

	// valueBytes holds the size of every value in the log, by key. recordBytes estimates their memory.
	valueBytes  map[recordKey]int
	recordBytes int
	// logEnd is the offset after the group's newest record (modern.N4).
	logEnd int64
	change change
}

type recordKey struct {
	recordType int16
	name       string
}

// NewGroup returns an empty group. It becomes part of the partition when its first record is replayed.
func NewGroup[U Unit[U], D comparable](host *Host, id string, schema *Schema[U, D], p Protocol[U, D]) *Group[U, D] {
	return &Group[U, D]{Host: host, ID: id, Epoch: firstEpoch, schema: schema, protocol: p, target: targetEpoch{epoch: firstEpoch},
		Members: map[string]*Member[U, D]{}, static: map[string]*Member[U, D]{}, holders: map[U][]*Member[U, D]{}, stableAt: map[int32]int{},
		valueBytes: map[recordKey]int{}}
}

// AssignmentEpoch returns the epoch of the target assignment.
func (g *Group[U, D]) AssignmentEpoch() int32 { return g.target.epoch }

// LogEnd returns the offset after the group's newest record.
func (g *Group[U, D]) LogEnd() int64 { return g.logEnd }

// Static returns the member with an instance id, or nil.
func (g *Group[U, D]) Static(instanceID string) *Member[U, D] { return g.static[instanceID] }

// Holders returns the members that have u assigned or are revoking it. The list must not be modified.
func (g *Group[U, D]) Holders(u U) []*Member[U, D] { return g.holders[u] }

// SortedMembers returns the members in the order of their ids.
func (g *Group[U, D]) SortedMembers() []*Member[U, D] {
	return lists.SortedFunc(maps.Values(g.Members), func(a, b *Member[U, D]) int { return strings.Compare(a.ID, b.ID) })
}

// Overrides returns the group's own configs, or nil.
func (g *Group[U, D]) Overrides() map[string]string {
	return g.Env.Image().Config(metadata.ResourceGroup, g.ID)
}

// State returns the group's phase in constant time.
func (g *Group[U, D]) State() State {
	switch {
	case g.IsEmpty():
		return Empty
	case g.schema.Shared:
	case !g.protocol.IsReady():
		return NotReady
	case g.Epoch > g.target.epoch:
		return Assigning
	case g.stableAt[g.target.epoch] < len(g.Members):
		return Reconciling
	}
	return Stable
}

// IsEmpty implements kind.Group.
func (g *Group[U, D]) IsEmpty() bool { return len(g.Members) == 0 }

// IsIdle implements kind.Group.
func (g *Group[U, D]) IsIdle() bool { return g.IsEmpty() }

// Listing implements kind.Group.
func (g *Group[U, D]) Listing() kmsg.ListGroupsResponseGroup {
	return kmsg.ListGroupsResponseGroup{Group: g.ID, ProtocolType: g.schema.Name, GroupState: g.State().String(), GroupType: g.schema.Name}
}

// Count adds by to a counter, and deletes a counter that reaches zero.
func Count[K comparable](counters map[K]int, key K, by int) {
	if counters[key] += by; counters[key] == 0 {
		delete(counters, key)
	}
}

// link adds a member to the group and all indexes (by = 1) or removes it (by = -1).
func (g *Group[U, D]) link(m *Member[U, D], by int) {
	if by > 0 {
		g.Members[m.ID] = m
	} else {
		delete(g.Members, m.ID)
	}
	g.indexMetadata(m, by)
	g.indexCurrent(m, by)
}

func (g *Group[U, D]) indexMetadata(m *Member[U, D], by int) {
	if by > 0 && m.InstanceID != "" {
		g.static[m.InstanceID] = m
	} else if g.static[m.InstanceID] == m {
		delete(g.static, m.InstanceID)
	}
	g.protocol.Index(m.Details, by)
}

// indexCurrent allows several holders of a unit, which a compacted log can show while it loads (modern.N2).
func (g *Group[U, D]) indexCurrent(m *Member[U, D], by int) {
	if m.State == MemberStable {
		Count(g.stableAt, m.Epoch, by)
	}
	for _, a := range []Assignment[U]{m.Assigned, m.Revoking} {
		for _, grant := range a {
			if u := grant.Unit; by > 0 {
				g.holders[u] = append(g.holders[u], m)
			} else if g.holders[u] = slices.DeleteFunc(g.holders[u], func(o *Member[U, D]) bool { return o == m }); len(g.holders[u]) == 0 {
				delete(g.holders, u)
			}
		}
	}
}

// CheckInvariants implements Hosted. It recomputes the indexes and checks the timers (modern.N5).
func (g *Group[U, D]) CheckInvariants() error {
	rebuilt := NewGroup(g.Host, g.ID, g.schema, g.protocol)
	for _, m := range g.Members {
		if rebuilt.indexCurrent(m, 1); m.InstanceID != "" {
			rebuilt.static[m.InstanceID] = m
		}
		if m.timers == nil || !m.timers.session.Armed() || m.State == MemberUnrevoked && !g.protocol.IsClassic(m) && !g.RebalanceDeadline(m).Armed() {
			return fmt.Errorf("group %q: member %q lacks a timer", g.ID, m.ID)
		}
	}
	sameHolders := func(a, b []*Member[U, D]) bool { return len(a) == len(b) && slices.Contains(b, a[0]) }
	if !maps.Equal(rebuilt.static, g.static) || !maps.Equal(rebuilt.stableAt, g.stableAt) || !maps.EqualFunc(rebuilt.holders, g.holders, sameHolders) {
		return fmt.Errorf("group %q: an index differs from the members", g.ID)
	}
	return nil
}

// HashTopics summarizes the ids and partition counts of topics, in any order. Missing topics add nothing. The value differs
// from Kafka's, which costs one rebalance after a migration.
func HashTopics(img *metadata.Image, names iter.Seq[string]) (sum int64) {
	for name := range names {
		if t := img.Topic(name); t != nil {
			h := fnv.New64a()
			_, _ = h.Write(append(kbin.AppendInt32(make([]byte, 0, 20), int32(len(t.Partitions))), t.ID[:]...)) // A hash never fails.
			sum += int64(h.Sum64())
		}
	}
	return sum
}
