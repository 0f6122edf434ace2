package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/controller/quorum"
)

// unregisterController answers UnregisterController (key 94). It forgets a controller that does not vote, without waiting for
// followerSession. One that still runs announces itself again.
func (v *view) unregisterController(req *kmsg.UnregisterControllerRequest) decision {
	resp := req.ResponseKind().(*kmsg.UnregisterControllerResponse)
	d, err := v.forgetController(req.ControllerID)
	resp.ErrorCode, resp.ErrorMessage = answerOf(err)
	d.response = resp
	return d
}

func (v *view) forgetController(id int32) (decision, error) {
	if id == v.self.nodeID {
		return decision{}, refuse(kerr.InvalidRequest, "Controller cannot unregister itself while it is active.")
	}
	for _, voter := range v.members.Voters {
		if voter.Member.Node() == id {
			return decision{}, refuse(kerr.InvalidRequest, "Controller %d is a voter. Remove it from the quorum first.", id)
		}
	}
	for _, c := range v.img.Controllers() {
		if c.Member.Node() == id {
			if err := v.checkMembers(nil, "removing"); err != nil {
				return decision{}, err
			}
			return changeMember(*c, quorum.Gone), nil
		}
	}
	if len(v.img.Controllers()) > 0 {
		return decision{}, nil // Tools send this request after RemoveRaftVoter, which may have forgotten the controller already.
	}
	return decision{}, refuse(kerr.ControllerIDNotRegistered, "Controller ID %d is not currently registered.", id)
}
