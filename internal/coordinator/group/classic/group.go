package classic

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// State is the phase of a group.
type State uint8

// The states of a group. A group that does not exist is shown as Dead.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
)

const states = int(Stable) + 1

var stateNames = [states]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable"}

// String returns Kafka's name of the state.
func (s State) String() string {
	if int(s) < states {
		return stateNames[s]
	}
	return fmt.Sprintf("State(%d)", uint8(s))
}

// member is a client that has joined a group.
type member struct {
	id                     string
	instance               *string // of a static member
	clientID, clientHost   string
	rebalanceMs, sessionMs int32
	protocols              kind.Protocols
	assignment             []byte
	// isNew is set until the member's first join is answered. It cannot send heartbeats before that.
	isNew bool
	// toSync is set from the answer to a join until the member asks for its assignment.
	toSync bool
	// join and sync are the parked requests of the member (classic.G2).
	join func(*kmsg.JoinGroupResponse)
	sync func(*kmsg.SyncGroupResponse)
	// session removes the member when its heartbeats stop.
	session kind.Session
}

func (m *member) renewSession(now time.Time) { m.session.Set(now.Add(kind.Millis(m.sessionMs))) }

// isParked reports whether the member waits for an answer, and so owes no heartbeats. A new member does not count: it has
// newMemberTimeout.
func (m *member) isParked() bool { return !m.isNew && (m.join != nil || m.sync != nil) }

// answerSync answers the member's parked sync, if there is one, and reports whether there was.
func (m *member) answerSync(r *kmsg.SyncGroupResponse) bool {
	if m.sync == nil {
		return false
	}
	m.sync(r)
	m.sync = nil
	return true
}

// group is one classic group. It implements kind.Group.
type group struct {
	id string
	// state and previous change only in transitionTo.
	state, previous State
	sinceMs         int64 // Unix time of the last transition, or kind.NoTimestamp
	generation      int32
	assigned        int32  // the last generation whose leader has assigned; 0 for none
	protocolType    string // empty for a simple group
	protocol        *string
	leader          string // member id, empty without members
	// replayedEnd is the log offset after the record that the group was loaded from, or 0.
	replayedEnd int64

	members []*member // in the order of joining (group.G5)
	byID    map[string]*member
	static  map[string]string // instance id -> member id
	// pending are member ids that were handed out and not used yet, each with its deadline.
	pending map[string]*coordinator.Timer
	// supporters counts the members that offer a protocol.
	supporters map[string]int
	// joining counts the parked joins, toSync the members that have not asked for their assignment.
	joining, toSync int
	// newMemberAdded is set when a member joined while the first rebalance was being delayed.
	newMemberAdded bool
	// converted is set from the conversion of a consumer group until the next generation. No member knows that it leads, so
	// the group's record names no leader.
	converted bool
	// watch is nil unless the group is stable and its leader does not know its role.
	watch *topicWatch
	// subscribed holds the members' topics. It is nil when they are unknown.
	subscribed map[string]struct{}

	// memberBytes and assignmentBytes estimate memory. counted is the group's part of Env.Memory.
	memberBytes, assignmentBytes, counted int

	// joinTimer ends the join phase. syncTimer ends the wait for SyncGroup requests.
	joinTimer, syncTimer coordinator.Timer
}

func newGroup(id string, sinceMs int64) *group {
	return &group{id: id, sinceMs: sinceMs, byID: map[string]*member{}}
}

// insert appends a new member.
func (g *group) insert(m *member) {
	if len(g.members) == 0 && g.leader == "" {
		g.leader = m.id
	}
	g.members = append(g.members, m)
	g.byID[m.id] = m
	if m.instance != nil {
		if g.static == nil {
			g.static = map[string]string{}
		}
		g.static[*m.instance] = m.id
	}
	g.countProtocols(m, 1)
	if m.join != nil {
		g.joining++
	}
}

// countProtocols adds by to the number of supporters of each of the member's protocols. It also counts the member's memory.
func (g *group) countProtocols(m *member, by int) {
	g.memberBytes += by * m.bytes()
	if g.supporters == nil {
		g.supporters = map[string]int{}
	}
	for _, p := range m.protocols {
		if g.supporters[p.Name] += by; g.supporters[p.Name] == 0 {
			delete(g.supporters, p.Name)
		}
	}
}

// remove deletes a member and fails its parked requests. If it was the leader, the oldest member takes over.
func (g *group) remove(m *member) {
	g.answerJoin(m, kind.JoinError(kerr.UnknownMemberID, ""))
	m.answerSync(kind.SyncError(kerr.UnknownMemberID))
	g.clearToSync(m)
	g.countProtocols(m, -1)
	g.members = slices.DeleteFunc(g.members, func(o *member) bool { return o == m })
	delete(g.byID, m.id)
	if m.instance != nil {
		delete(g.static, *m.instance)
	}
	if g.leader == m.id {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}

// parkJoin makes a join wait for the end of the join phase. It fails the member's earlier join.
func (g *group) parkJoin(m *member, reply func(*kmsg.JoinGroupResponse)) {
	g.answerJoin(m, kind.JoinError(kerr.RebalanceInProgress, m.id))
	if m.join = reply; reply != nil {
		g.joining++
	}
}

// answerJoin answers the member's parked join, if there is one.
func (g *group) answerJoin(m *member, r *kmsg.JoinGroupResponse) {
	if m.join == nil {
		return
	}
	m.join(r)
	m.join = nil
	g.joining--
}

func (g *group) clearToSync(m *member) {
	if m.toSync {
		m.toSync = false
		g.toSync--
	}
}

// allJoined reports whether every member has a parked join and no member id is pending.
func (g *group) allJoined() bool { return g.joining == len(g.members) && len(g.pending) == 0 }

// rebalanceMs is how long the slowest member may take to join.
func (g *group) rebalanceMs() int32 {
	var most int32
	for _, m := range g.members {
		most = max(most, m.rebalanceMs)
	}
	return most
}

// supportsProtocols reports whether all members support at least one of the given protocols.
func (g *group) supportsProtocols(protocolType string, ps kind.Protocols) bool {
	if g.state == Empty {
		return protocolType != "" && len(ps) > 0
	}
	return g.protocolType == protocolType && slices.ContainsFunc(ps, func(p kind.Protocol) bool {
		return g.supporters[p.Name] == len(g.members)
	})
}

// selectProtocol returns the protocol that most members prefer among those that all support. As in Kafka, a tie goes to the
// name that comes first in a Java hash table of 16 buckets.
func (g *group) selectProtocol() string {
	votes := map[string]int{}
	for _, m := range g.members {
		for _, p := range m.protocols {
			if g.supporters[p.Name] == len(g.members) {
				votes[p.Name]++
				break
			}
		}
	}
	best, most := "", 0
	for name, n := range votes { // The rule is a total order, so the order of the map does not matter.
		if n > most || n == most && (bucket(name) < bucket(best) || bucket(name) == bucket(best) && name < best) {
			best, most = name, n
		}
	}
	return best
}

func bucket(s string) int {
	h := uint32(coordinator.JavaHash(s))
	return int((h ^ h>>16) & 15)
}

// subscriptions returns the topics of all members. It returns nil if the members are not consumers or a subscription is
// unreadable.
func (g *group) subscriptions() map[string]struct{} {
	if g.protocolType != kind.ConsumerProtocolType || g.protocol == nil && len(g.members) > 0 {
		return nil
	}
	all := map[string]struct{}{}
	for _, m := range g.members {
		topics, ok := parseSubscription(m.protocols.Metadata(*g.protocol))
		if !ok {
			return nil
		}
		for _, t := range topics {
			all[t] = struct{}{}
		}
	}
	return all
}

// validateMember checks that a request's member id and instance id name the same current member.
func (g *group) validateMember(memberID string, instance *string) *kerr.Error {
	if instance != nil {
		switch id := g.static[*instance]; id {
		case "":
			return kerr.UnknownMemberID
		case memberID:
		default:
			return kerr.FencedInstanceID
		}
	}
	if g.byID[memberID] == nil {
		return kerr.UnknownMemberID
	}
	return nil
}
