package controller

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// addRaftVoter answers AddRaftVoter (key 80). The endpoints are those that the controller itself has announced.
func (v *view) addRaftVoter(req *kmsg.AddRaftVoterRequest) decision {
	resp := req.ResponseKind().(*kmsg.AddRaftVoterResponse)
	d, err := v.addVoter(req)
	resp.ErrorCode, resp.ErrorMessage = answerOf(err)
	d.response = resp
	return d
}

func (v *view) addVoter(req *kmsg.AddRaftVoterRequest) (decision, error) {
	if err := v.checkMembers(req.ClusterID, "adding"); err != nil {
		return decision{}, err
	}
	key := replicaKey(req.VoterID, req.VoterDirectoryID)
	for _, c := range v.img.Controllers() {
		if c.Voter && c.Member.Node() == req.VoterID {
			return decision{}, refuse(kerr.DuplicateVoter, "The voter id for %s is already part of the set of voters %s.", key, v.voterSet())
		}
	}
	c := v.findMember(req.VoterID, model.UUID(req.VoterDirectoryID))
	switch {
	case c == nil || !v.responsive(c.Member):
		return decision{}, refuse(kerr.RequestTimedOut, "Controller %s does not follow the metadata log. Start it, and try again.", key)
	case !v.caughtUp(c.Member):
		return decision{}, refuse(kerr.RequestTimedOut, "Controller %s does not have the whole metadata log yet. Try again.", key)
	}
	if err := v.checkMajority(append(v.voters(c.Member), c.Member)); err != nil {
		return decision{}, err
	}
	return changeMember(*c, quorum.Voter), nil
}
