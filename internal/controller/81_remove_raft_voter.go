package controller

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// removeRaftVoter answers RemoveRaftVoter (key 81). A removed controller that still runs keeps following the log. The active
// controller resigns first, and its successor removes it.
func (v *view) removeRaftVoter(req *kmsg.RemoveRaftVoterRequest) decision {
	resp := req.ResponseKind().(*kmsg.RemoveRaftVoterResponse)
	d, err := v.removeVoter(req)
	resp.ErrorCode, resp.ErrorMessage = answerOf(err)
	d.response = resp
	return d
}

// hasNewLog reports whether the member's node has announced itself with another log, which means that the member's log is lost.
func (v *view) hasNewLog(id model.MemberID) bool {
	return slices.ContainsFunc(v.img.Controllers(), func(c *metadata.Controller) bool { return c.Member.Node() == id.Node() && c.Member != id })
}

func (v *view) removeVoter(req *kmsg.RemoveRaftVoterRequest) (decision, error) {
	if err := v.checkMembers(req.ClusterID, "removing"); err != nil {
		return decision{}, err
	}
	c := v.findMember(req.VoterID, model.UUID(req.VoterDirectoryID))
	var rest []model.MemberID
	if c != nil && c.Voter {
		rest = v.voters(c.Member)
	}
	if len(rest) == 0 { // it is not a voter, or it is the only one
		return decision{}, refuse(kerr.VoterNotFound, "Cannot remove voter %s from the set of voters %s", replicaKey(req.VoterID, req.VoterDirectoryID), v.voterSet())
	}
	if err := v.checkMajority(rest); err != nil {
		return decision{}, err
	}
	switch {
	case c.Member.Node() == v.self.nodeID:
		return decision{resign: true}, nil
	case !v.responsive(c.Member) || v.hasNewLog(c.Member):
		return changeMember(*c, quorum.Gone), nil
	default:
		return changeMember(*c, quorum.Follower), nil
	}
}
