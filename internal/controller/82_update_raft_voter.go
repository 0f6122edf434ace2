package controller

import (
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// updateRaftVoter answers UpdateRaftVoter (key 82), by which a controller announces its endpoints. In a dynamic quorum an unknown
// controller thereby becomes a non-voting member.
func (v *view) updateRaftVoter(req *kmsg.UpdateRaftVoterRequest) decision {
	resp := req.ResponseKind().(*kmsg.UpdateRaftVoterResponse)
	d, err := v.announce(req)
	if resp.ErrorCode, _ = answerOf(err); err == nil {
		d.report = levelReportOf(req, v.now)
	}
	resp.CurrentLeader.LeaderID, resp.CurrentLeader.LeaderEpoch = v.members.LeaderID, v.members.Epoch
	d.response = resp
	return d
}

func (v *view) announce(req *kmsg.UpdateRaftVoterRequest) (decision, error) {
	if req.ClusterID != nil && *req.ClusterID != "" && *req.ClusterID != v.img.ClusterID() {
		return decision{}, kerr.InconsistentClusterID
	}
	now := metadata.Controller{Member: private.MemberOf(req), Directory: req.VoterDirectoryID}
	for _, l := range req.Listeners {
		now.Listeners = append(now.Listeners, metadata.Listener{Name: l.Name, Host: l.Host, Port: l.Port})
	}
	if now.Member == 0 { // an Apache Kafka controller sends only its directory id
		if c := v.findMember(req.VoterID, model.UUID(req.VoterDirectoryID)); c != nil {
			now.Member = c.Member
		}
	}
	if now.Member.Node() != req.VoterID {
		return decision{}, kerr.VoterNotFound
	}
	if v.img.Feature(metadata.FeatureKRaftVersion) == 0 {
		if _, ok := v.members.member(now.Member); !ok {
			return decision{}, kerr.VoterNotFound // a static quorum admits no new members
		}
		return decision{announced: &now}, nil
	}
	known := v.img.Controller(now.Member)
	switch {
	case known == nil && v.members.changing:
		return decision{}, kerr.RequestTimedOut
	case known == nil:
		return changeMember(now, quorum.Follower), nil
	case known.Directory != now.Directory && !v.isOnlyMember(now.Member):
		return decision{}, kerr.InvalidVoterKey
	}
	if now.Voter = known.Voter; known.Equal(&now) {
		return decision{}, nil
	}
	return decision{records: []metadata.Record{&metadata.ControllerRecord{Controller: now}}}, nil
}

// isOnlyMember reports whether a known member must be the active controller itself, so that a new directory id comes from an edit of
// its meta.properties. That is not certain for a former static voter, because any empty disk of its node gets the same member id.
func (v *view) isOnlyMember(member model.MemberID) bool {
	return member.Log() != 0 && len(v.img.Controllers()) == 1
}
