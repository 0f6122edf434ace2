package classic

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// joinStatic handles the join of a static member that does not know its id: a new one, or one that was restarted.
func (s *Groups) joinStatic(j *join, g *group) coordinator.Result {
	id := s.env.NewMemberID(*j.req.InstanceID)
	old := g.byID[g.static[*j.req.InstanceID]]
	if old == nil {
		return s.addMember(j, g, id)
	}
	return s.replaceStatic(j, g, old, id)
}

// changeMemberID gives a static member another id and fences the requests parked under the old one.
func (s *Groups) changeMemberID(now time.Time, g *group, m *member, id string) {
	g.answerJoin(m, kind.JoinError(kerr.FencedInstanceID, m.id))
	m.answerSync(kind.SyncError(kerr.FencedInstanceID))
	if g.leader == m.id {
		g.leader = id
	}
	delete(g.byID, m.id)
	m.id = id
	g.byID[id] = m
	g.static[*m.instance] = id
	g.clearToSync(m)
	m.renewSession(now)
}

func (g *group) setClient(m *member, id, host string) {
	g.memberBytes -= m.bytes()
	m.clientID, m.clientHost = id, host
	g.memberBytes += m.bytes()
}

// replaceStatic gives a restarted static member its former place. A stable group rebalances only if its protocol or the
// member's topics change.
func (s *Groups) replaceStatic(j *join, g *group, m *member, id string) coordinator.Result {
	before := *m
	leader := g.leader // Clients before version 9 get the old leader id. With the new one they would assign.
	s.changeMemberID(j.now, g, m, id)
	g.setClient(m, strings.Clone(j.client.ClientID), kind.ClientHost(j.client))
	g.updateMember(j, m)
	switch g.state {
	case Stable:
		if g.protocol == nil || g.selectProtocol() != *g.protocol {
			return s.prepareRebalance(j.now, g, j.cause(m, "restarted with another assignor"))
		}
		if g.protocolType == kind.ConsumerProtocolType && !sameTopics(before.protocols.Metadata(*g.protocol), m.protocols.Metadata(*g.protocol)) {
			return s.prepareRebalance(j.now, g, j.cause(m, "restarted with other topics"))
		}
		return s.persist(g, g.snapshot(), s.afterReplace(j, g, m, &before, leader))
	case CompletingRebalance:
		// The leader may be assigning to the old id.
		return s.prepareRebalance(j.now, g, j.cause(m, "restarted during a rebalance"))
	case PreparingRebalance, Empty:
	}
	return s.maybeCompleteJoin(j.now, g)
}

// afterReplace answers a restarted static member once its new id is committed.
func (s *Groups) afterReplace(j *join, g *group, m *member, before *member, leader string) func(time.Time, error) coordinator.Result {
	id := m.id
	return func(now time.Time, err error) coordinator.Result {
		if g.byID[id] != m || m.join == nil || g.state != Stable {
			return coordinator.ReadOnly() // The join was answered already, or the next generation answers it and writes the id.
		}
		if err != nil {
			s.env.Logger.Warn("a static member's new id could not be written, the old one stays", zap.String("group", g.id),
				zap.String("instance", *m.instance), zap.Error(err))
			s.undoReplace(now, g, m, before, leader, coordinator.ErrorOf(err))
			return coordinator.ReadOnly()
		}
		r := g.joinResponse(m)
		if j.req.Version >= joinSkipAssignment {
			r.SkipAssignment = g.leader == id
		} else {
			r.LeaderID, r.Members = leader, nil
			if g.leader == id {
				g.watchTopics(s.env.Image())
			}
		}
		g.answerJoin(m, r)
		m.renewSession(now) // The session may have run out while the join was parked.
		return coordinator.ReadOnly()
	}
}

// undoReplace restores a static member whose new id could not be written.
func (s *Groups) undoReplace(now time.Time, g *group, m *member, before *member, leader string, err *kerr.Error) {
	r := kind.JoinError(err, "")
	protocolType := strings.Clone(g.protocolType)
	r.Generation, r.ProtocolType, r.Protocol, r.LeaderID = g.generation, &protocolType, g.protocol, leader
	g.answerJoin(m, r)
	g.setClient(m, before.clientID, before.clientHost)
	g.countProtocols(m, -1)
	m.protocols, m.rebalanceMs, m.sessionMs = before.protocols, before.rebalanceMs, before.sessionMs
	g.countProtocols(m, 1)
	s.recount(g)
	s.changeMemberID(now, g, m, before.id)
}
