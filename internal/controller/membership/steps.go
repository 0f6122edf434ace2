package membership

import (
	"time"

	"github.com/kbroker/kbroker/internal/metadata"
)

// membershipState is a controller's view of its own membership.
type membershipState struct {
	self metadata.Controller
	img  *metadata.Image
	// empty is set until this controller has received anything from a quorum.
	empty bool
	// led is set while the quorum has a known leader. silentFor is the time since it last had one.
	led       bool
	silentFor time.Duration
	// announced is the epoch of the last leader to which this controller has announced itself.
	epoch, announced int32
	autoJoin         bool
}

// step is what a controller does next about its membership.
type step int

const (
	rest step = iota
	// discover asks the known controllers for the leader, and announces this controller there.
	discover
	// announce sends this controller's addresses to the known leader.
	announce
	// replace removes the voter that stands for a disk which this node has lost.
	replace
	// vote asks to become a voter.
	vote
)

// rediscoverAfter is how long a member goes without a leader before it checks that it is still a member. A member that was
// removed while it was away receives no more messages.
const rediscoverAfter = 10 * time.Second

// next chooses the next step. rival is the voter to remove, if the step is replace.
func (s *membershipState) next() (next step, rival *metadata.Controller) {
	known := s.img.Controller(s.self.Member)
	static := s.self.Member.Log() == 0 && s.img.Feature(metadata.FeatureKRaftVersion) == 0
	switch {
	case !s.led && !static && (s.empty || s.silentFor >= rediscoverAfter):
		return discover, nil
	case !s.led:
		return rest, nil
	case static:
		if s.epoch != s.announced {
			return announce, nil
		}
		return rest, nil
	case known == nil:
		return announce, nil
	}
	own := s.self
	own.Voter = known.Voter
	if !known.Equal(&own) {
		return announce, nil
	}
	if known.Voter {
		return rest, nil
	}
	for _, c := range s.img.Controllers() {
		// A voter with this node's directory id is the damaged log that this one replaces.
		if c.Voter && c.Member.Node() == own.Member.Node() && (s.autoJoin || c.Directory == own.Directory) {
			return replace, c
		}
	}
	if !s.autoJoin {
		return rest, nil
	}
	return vote, nil
}
