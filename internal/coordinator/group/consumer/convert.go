package consumer

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
)

// policyIs reports whether group.consumer.migration.policy has one of the given values.
func (g *group) policyIs(values ...string) bool {
	return slices.Contains(values, strings.ToLower(g.settings().MigrationPolicy))
}

// upgrade fills a new group from a classic one (consumer.N7). Members keep their ids and partitions. The generation becomes their epoch.
func (g *group) upgrade(old *kind.ClassicGroup) error {
	g.Append(kind.ClassicTombstone(old.ID))
	g.Convert(&kind.Conversion{Deadlines: old.Deadlines})
	refuse := func(why string) error {
		return coordinator.Refuse(kerr.GroupIDNotFound, "The classic group %s cannot become a consumer group while it has members: %s.", g.ID, why)
	}
	switch {
	case len(old.Members) == 0:
		return nil
	case !g.policyIs("bidirectional", "upgrade"):
		return refuse("group.consumer.migration.policy does not allow it")
	case old.ProtocolType != kind.ConsumerProtocolType:
		return refuse("its members are not consumers")
	case len(old.Members) > int(g.settings().MaxSize):
		return refuse("it exceeds group.consumer.max.size")
	}
	for i := range old.Members {
		if !g.importMember(old, &old.Members[i]) {
			return refuse("its assignor uses a format or user data that the broker cannot reproduce")
		}
	}
	imported := groupValue{epoch: max(old.Generation, 1)} // Epoch 0 would tell a member that it has not joined.
	// An interrupted rebalance leaves gaps. Without the hash, the heartbeat starts an epoch even if it only replaces a member.
	if g.targetIsComplete() {
		imported.topicsHash = g.hashTopics()
	}
	g.Write(groupRecord, "", imported.layout)
	g.SealTarget(0)
	if !g.FitsOneBatch() {
		return refuse("its records exceed max.message.bytes of " + model.GroupMetadataTopic)
	}
	return nil
}

// targetIsComplete reports whether every member has work, and the targets give each subscribed partition to one subscriber.
func (g *group) targetIsComplete() bool {
	targeted := map[partition]bool{}
	for _, m := range g.Members {
		if len(m.Target) == 0 {
			return false
		}
		for _, p := range m.Target.Units() {
			if targeted[p] || !g.Wants(m, p) {
				return false
			}
			targeted[p] = true
		}
	}
	total := 0
	for name := range g.topics {
		if t := g.Env.Image().Topic(name); t != nil {
			total += len(t.Partitions)
		}
	}
	return len(targeted) == total
}

func (g *group) importMember(old *kind.ClassicGroup, m *kind.ClassicMember) bool {
	sub, subscriptionOK := g.readSubscription(m.Protocols[0].Metadata)
	assigned, assignmentOK := g.readAssignment(m.Assignment, modern.Or(old.Protocol, ""))
	if !subscriptionOK || !assignmentOK {
		return false
	}
	g.SetMetadata(m.ID, modern.Metadata[details]{
		InstanceID: modern.Or(m.InstanceID, ""), Rack: modern.Or(sub.rack, ""), ClientID: m.ClientID, ClientHost: m.ClientHost, RebalanceMs: m.RebalanceMs,
		Details: details{subscription: subscription{names: sub.names}, classic: &classicDetails{m.SessionMs, m.Protocols}},
	})
	cur := modern.Current[partition]{Epoch: old.Generation, PreviousEpoch: old.Generation, Assigned: modern.NewAssignment(assigned, old.Generation)}
	// In the middle of a cooperative rebalance, a member still owns partitions that are no longer in its assignment (modern.N3).
	if _, cur.Revoking = modern.NewAssignment(sub.owned, old.Generation).Split(cur.Assigned.Has); len(cur.Revoking) > 0 {
		cur.State = modern.MemberUnrevoked
	}
	g.SetTarget(m.ID, cur.Assigned)
	g.SetCurrent(m.ID, cur)
	return true
}

// Remove implements modern.Protocol.
func (g *group) Remove(now time.Time, members ...*member) {
	generation := g.Epoch
	g.RemoveMembers(members...)
	g.maybeDowngrade(now, generation)
}

// maybeDowngrade converts a group that has only classic members (consumer.N7). It must be the last step of a change. A group that is
// too large for one batch stays a consumer group, which serves its members as well (consumer.N6).
func (g *group) maybeDowngrade(now time.Time, generation int32) {
	if g.IsEmpty() || g.classicMembers < len(g.Members) || !g.policyIs("bidirectional", "downgrade") ||
		len(g.Members) > int(g.Env.Config().Groups.MaxSize) {
		return
	}
	members := g.SortedMembers()
	next := kind.ClassicGroup{ID: g.ID, ProtocolType: kind.ConsumerProtocolType, Protocol: g.commonProtocol(members[0].Details.classic.protocols),
		Generation: generation, SinceMs: now.UnixMilli()}
	if next.Protocol == nil {
		return
	}
	for _, m := range members {
		next.Members = append(next.Members, kind.ClassicMember{ID: m.ID, InstanceID: modern.OrNil(m.InstanceID), ClientID: m.ClientID, ClientHost: m.ClientHost,
			RebalanceMs: m.RebalanceMs, SessionMs: m.Details.classic.sessionMs, Protocols: m.Details.classic.protocols, Assignment: g.encodeAssignment(m)})
	}
	if records := append(g.Tombstones(), next.Record(g.Env.ValueVersions())); g.FitsOneBatch(records...) {
		g.Append(records...)
		g.Convert(&kind.Conversion{Deadlines: g.Deadlines(), Settled: g.State() == modern.Stable})
	}
}

// commonProtocol returns the first of the given protocols that all classic members support, or nil.
func (g *group) commonProtocol(protocols kind.Protocols) *string {
	for _, p := range protocols {
		if g.protocols[p.Name] == g.classicMembers {
			return &p.Name
		}
	}
	return nil
}
