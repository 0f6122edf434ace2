package classic

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// Leave handles a LeaveGroup request in the form of version 3 and later. Each member is removed or gets an error.
func (s *Groups) Leave(now time.Time, req *kmsg.LeaveGroupRequest) (coordinator.Result, *kmsg.LeaveGroupResponse) {
	resp := kmsg.NewPtrLeaveGroupResponse()
	g := s.Table[req.Group]
	var left []string
	for _, l := range req.Members {
		err := kerr.UnknownMemberID
		if g != nil {
			err = s.leave(g, l.MemberID, l.InstanceID)
		}
		rm := kmsg.LeaveGroupResponseMember{MemberID: l.MemberID, InstanceID: l.InstanceID}
		if err != nil {
			rm.ErrorCode = err.Code
		} else {
			left = append(left, l.MemberID)
		}
		resp.Members = append(resp.Members, rm)
	}
	if len(left) == 0 || g.state == Empty {
		return coordinator.ReadOnly(), resp
	}
	return s.rebalanceOrComplete(now, g, "members left: "+strings.Join(left, ", ")), resp
}

// leave removes one member. An administrator may name a static one by its instance id alone.
func (s *Groups) leave(g *group, memberID string, instance *string) *kerr.Error {
	if memberID == "" && instance != nil && g.static[*instance] != "" {
		memberID = g.static[*instance]
	}
	if g.pending[memberID] != nil {
		s.dropPending(g, memberID)
		return nil
	}
	if err := g.validateMember(memberID, instance); err != nil {
		return err
	}
	s.removeMember(g, g.byID[memberID])
	return nil
}
