package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// A new controller announces itself to the active one (key 82) and then follows the log. It votes from AddRaftVoter (80) until
// RemoveRaftVoter (81). Members change one at a time. A change is refused if it would leave no responsive majority, because
// nothing could be committed after it.

// members holds the inputs of a membership decision that the image lacks.
type members struct {
	quorum.Description
	// changing is set while another change is not committed.
	changing bool
	// announced are the members of a static quorum as they have made themselves known. The log does not say where they are.
	announced map[model.MemberID]*metadata.Controller
	levels    map[model.MemberID]levelReport
	// silence is after how long a member counts as gone.
	silence time.Duration
}

// followerSession is how long a non-voting member may be silent before it is removed. Kafka lists an observer for as long.
const followerSession = 5 * time.Minute

// concernsMembers reports whether a request is about the quorum's members.
func concernsMembers(req kmsg.Request) bool {
	switch r := req.(type) {
	case *kmsg.AddRaftVoterRequest, *kmsg.RemoveRaftVoterRequest, *kmsg.UpdateRaftVoterRequest, *kmsg.UnregisterControllerRequest:
		return true
	case *kmsg.UpdateFeaturesRequest:
		return slices.ContainsFunc(r.FeatureUpdates, func(u kmsg.UpdateFeaturesRequestFeatureUpdate) bool {
			return u.Feature == metadata.FeatureKRaftVersion || u.Feature == metadata.FeatureKbrokerVersion
		})
	}
	return false
}

// errTooEarly makes the router retry a membership change until the controller knows which voters respond.
var errTooEarly = fmt.Errorf("the active controller has just changed, and has not heard of all others yet: %w", kerr.NotController)

// tooEarly reports whether a request depends on the voters' liveness, which a new controller does not know yet.
func (c *Controller) tooEarly(v *view, req kmsg.Request) bool {
	switch req.(type) {
	case *kmsg.AddRaftVoterRequest, *kmsg.RemoveRaftVoterRequest:
	default:
		return false
	}
	if !v.members.Active { // It has just resigned, and has forgotten who responds.
		return true
	}
	return v.now.Sub(c.loop.since) < v.members.silence && slices.ContainsFunc(v.members.Voters, func(r quorum.Replica) bool { return !v.responsive(r.Member) })
}

// describeMembers completes the view for such a request.
func (c *Controller) describeMembers(ctx context.Context, v *view) error {
	d, err := c.opts.Quorum.Describe(ctx)
	if err != nil {
		return err
	}
	c.prune()
	v.members = members{
		Description: d, announced: c.loop.announced, levels: c.loop.levels, silence: 2 * c.loop.effective.Controller.ElectionTimeout,
		changing: slices.ContainsFunc(c.loop.inFlight, func(b *batch) bool { return b.change != nil }),
	}
	return nil
}

// member returns a member as the leader sees it; ok is false when there is none.
func (m *members) member(id model.MemberID) (r quorum.Replica, ok bool) {
	for _, r := range slices.Concat(m.Voters, m.Observers) {
		if r.Member == id {
			return r, true
		}
	}
	return quorum.Replica{}, false
}

// responsive reports whether a member has sent a message recently.
func (v *view) responsive(id model.MemberID) bool {
	r, ok := v.members.member(id)
	return ok && v.now.Sub(r.LastFetch) <= v.members.silence
}

// caughtUp reports whether a member has had the whole log lately.
func (v *view) caughtUp(id model.MemberID) bool {
	r, ok := v.members.member(id)
	return ok && v.now.Sub(r.LastCaughtUp) <= v.members.silence
}

// checkMembers refuses what is never possible, or not now.
func (v *view) checkMembers(clusterID *string, doing string) error {
	switch {
	case clusterID != nil && *clusterID != v.img.ClusterID():
		return refuse(kerr.InconsistentClusterID, "The given id %q doesn't match the cluster id %q", *clusterID, v.img.ClusterID())
	case v.img.Feature(metadata.FeatureKRaftVersion) == 0:
		return refuse(kerr.UnsupportedVersion, "Cluster doesn't support %s voter because the kraft.version feature is 0", doing)
	case v.members.changing:
		return refuse(kerr.RequestTimedOut, "Another change of the controllers is not committed yet. Try again.")
	}
	return nil
}

// checkMajority refuses a set of voters of which too few answer.
func (v *view) checkMajority(voters []model.MemberID) error {
	var silent []string
	for _, id := range voters {
		if !v.responsive(id) {
			silent = append(silent, fmt.Sprint(id.Node()))
		}
	}
	if 2*(len(voters)-len(silent)) > len(voters) {
		return nil
	}
	return refuse(kerr.InvalidRequest, "No majority would be left: of the %d voters that there would be, %s cannot be reached. "+
		"Bring them back first, or remove them one by one.", len(voters), strings.Join(silent, ", "))
}

// voters returns the members that vote, without one of them.
func (v *view) voters(without model.MemberID) []model.MemberID {
	var out []model.MemberID
	for _, c := range v.img.Controllers() {
		if c.Voter && c.Member != without {
			out = append(out, c.Member)
		}
	}
	return out
}

// findMember returns the member with this node id and directory id, or nil.
func (v *view) findMember(id int32, dir model.UUID) *metadata.Controller {
	for _, c := range v.img.Controllers() {
		if c.Member.Node() == id && c.Directory == dir {
			return c
		}
	}
	return nil
}

func replicaKey(id int32, dir model.UUID) string {
	return fmt.Sprintf("ReplicaKey(id=%d, directoryId=%s)", id, dir)
}

func (v *view) voterSet() string {
	var keys []string
	for _, c := range v.img.Controllers() {
		if c.Voter {
			keys = append(keys, replicaKey(c.Member.Node(), c.Directory))
		}
	}
	return "[" + strings.Join(keys, ", ") + "]"
}

// changeMember gives a member another role, in raft's membership and in the image.
func changeMember(c metadata.Controller, to quorum.Role) decision {
	d := decision{change: &quorum.Change{Member: c.Member, To: to}, visible: true}
	if to == quorum.Gone {
		d.records = []metadata.Record{&metadata.RemoveControllerRecord{Member: c.Member}}
		return d
	}
	c.Voter = to == quorum.Voter
	d.records = []metadata.Record{&metadata.ControllerRecord{Controller: c}}
	return d
}

// upgradeQuorum returns the records that make a static quorum dynamic. From then on the log defines the members.
func (v *view) upgradeQuorum() ([]metadata.Record, error) {
	var records []metadata.Record
	for _, r := range v.members.Voters {
		c := v.members.announced[r.Member]
		if c == nil {
			return nil, refuse(kerr.InvalidUpdateVersion, "Controller %d has not made itself known to controller %d: all of them must be running "+
				"a version that supports kraft.version 1.", r.ID, v.self.nodeID)
		}
		voter := *c
		voter.Voter = true
		records = append(records, &metadata.ControllerRecord{Controller: voter})
	}
	return records, nil
}

// resign transfers the leadership. It always returns an error, so that the request is retried at the successor.
func (c *Controller) resign(ctx context.Context) error {
	c.log.Info("this controller is to be removed from the voters of the metadata quorum: another one takes over first")
	if err := c.opts.Quorum.Resign(ctx); err != nil {
		return err
	}
	return errNotActive
}

func followerExpiryDue(v *view, last time.Time) time.Time {
	if !hasFollowers(v.img) {
		return time.Time{}
	}
	return last.Add(followerSession)
}

// forgetFollowers removes one non-voting member that has long been silent, so that the leader stops sending to it. The member
// announces itself again when it returns.
func (c *Controller) forgetFollowers(ctx context.Context) (more bool, err error) {
	v := c.taskView()
	if err := c.describeMembers(ctx, v); err != nil || v.members.changing {
		return false, err
	}
	for _, m := range v.img.Controllers() {
		if r, _ := v.members.member(m.Member); m.Voter || v.now.Sub(r.LastFetch) < followerSession {
			continue
		}
		node := zap.Int32("controller", m.Member.Node())
		c.log.Info("a controller that does not vote has been away for long and is forgotten", node)
		if _, err := c.submit(ctx, changeMember(*m, quorum.Gone)); err != nil {
			return false, &taskError{node, err}
		}
		break // members change one at a time
	}
	return false, nil
}

func hasFollowers(img *metadata.Image) bool {
	return slices.ContainsFunc(img.Controllers(), func(c *metadata.Controller) bool { return !c.Voter })
}
