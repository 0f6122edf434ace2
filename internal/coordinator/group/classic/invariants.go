package classic

import (
	"cmp"
	"fmt"
	"maps"
)

// CheckInvariants implements kind.Groups.
func (s *Groups) CheckInvariants() error {
	for id, g := range s.Table {
		if fault := cmp.Or(g.checkMembers(), g.checkState()); fault != "" {
			return fmt.Errorf("classic group %q in state %s: %s", id, g.state, fault)
		}
	}
	return nil
}

func (g *group) checkMembers() string {
	rebuilt := newGroup(g.id, 0)
	for _, m := range g.members {
		if rebuilt.insert(m); m.toSync {
			rebuilt.toSync++
		}
		switch {
		case g.pending[m.id] != nil:
			return m.id + " is a member and pending"
		case m.sync != nil && g.state != CompletingRebalance:
			return m.id + " has a parked sync"
		case !m.session.Armed() && !m.isParked():
			return m.id + " has neither a session nor a parked request"
		}
	}
	if rebuilt.joining != g.joining || rebuilt.toSync != g.toSync || len(g.byID) != len(g.members) || !maps.Equal(rebuilt.byID, g.byID) ||
		!maps.Equal(rebuilt.static, g.static) || !maps.Equal(rebuilt.supporters, g.supporters) {
		return "an index or a counter differs from the members"
	}
	return ""
}

func (g *group) checkState() string {
	switch populated := len(g.members) > 0; {
	case populated && g.byID[g.leader] == nil, !populated && g.leader != "":
		return "the leader is not a member"
	case g.state == Empty && populated:
		return "it has members"
	case g.state == PreparingRebalance && !g.joinTimer.Armed():
		return "no timer ends the rebalance"
	case (g.state == CompletingRebalance || g.state == Stable) && (!populated || g.protocol == nil):
		return "it lacks members or a protocol"
	}
	return ""
}
