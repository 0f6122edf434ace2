package classic

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// Type is the group type that ListGroups shows.
const Type = "classic"

// IsEmpty implements kind.Group.
func (g *group) IsEmpty() bool { return g.state == Empty }

// IsIdle implements kind.Group.
func (g *group) IsIdle() bool { return g.state == Empty && len(g.pending) == 0 }

// Tombstones implements kind.Group.
func (g *group) Tombstones() []coordinator.Record {
	return []coordinator.Record{kind.ClassicTombstone(g.id)}
}

// Listing implements kind.Group.
func (g *group) Listing() kmsg.ListGroupsResponseGroup {
	return kmsg.ListGroupsResponseGroup{Group: g.id, ProtocolType: g.protocolType, GroupState: g.state.String(), GroupType: Type}
}

// Describe returns a group's entry in a DescribeGroups response, and whether the group exists.
func (s *Groups) Describe(id string) (kmsg.DescribeGroupsResponseGroup, bool) {
	r := kmsg.NewDescribeGroupsResponseGroup()
	r.Group = id
	g := s.Table[id]
	if g == nil {
		return r, false
	}
	r.State, r.ProtocolType = g.state.String(), g.protocolType
	if g.state == Stable {
		r.Protocol = *g.protocol
	}
	for _, m := range g.members {
		dm := kmsg.DescribeGroupsResponseGroupMember{MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost,
			ProtocolMetadata: []byte{}, MemberAssignment: []byte{}}
		if g.state == Stable { // During a rebalance, a member may have given up what the last generation assigned to it.
			dm.ProtocolMetadata = m.protocols.Metadata(*g.protocol)
			if m.assignment != nil {
				dm.MemberAssignment = m.assignment
			}
		}
		r.Members = append(r.Members, dm)
	}
	return r, true
}
