package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// A controller manages its own membership. It announces itself to the active controller in order to receive the metadata log.
// With controller.quorum.auto.join.enable it also asks to become a voter.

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
	if own.Voter = known.Voter; !known.Equal(&own) {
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

// startMembership starts the membership loop. It reports false if that must wait until the node knows its cluster.
func (n *Node) startMembership(run context.Context) bool {
	if n.quorum == nil || n.knownCluster() == "" {
		return n.quorum == nil
	}
	m := &membership{n: n, self: *n.describeSelf(), announced: -1, heard: time.Now(), changed: make(chan struct{}, 1)}
	m.self.Member, m.owedVote = n.quorum.Member(), n.isOwedVote()
	n.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if d.Controllers || len(d.Features) > 0 {
			m.signal()
		}
	})
	n.run("quorum membership", func() error { return m.run(run) })
	return true
}

// membership is the loop that carries out the steps.
type membership struct {
	n         *Node
	self      metadata.Controller
	announced int32
	heard     time.Time // when a leader was last heard of
	changed   chan struct{}
	owedVote  bool // see voteFile
}

func (m *membership) signal() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// membershipRetry is the time between two attempts.
const membershipRetry = time.Second

func (m *membership) run(ctx context.Context) error {
	for ctx.Err() == nil {
		_, reign := m.n.directory.Active()
		wait, err := m.step(ctx)
		if errors.Is(err, kerr.InvalidVoterKey) {
			return fmt.Errorf("another disk of this node is a member of the metadata quorum, and this one was taken for it: move its directory "+
				"__cluster_metadata-0 to a safe place and start with controller.quorum.bootstrap.servers in the place of controller.quorum.voters: %w", err)
		}
		if errors.Is(err, kerr.VoterNotFound) && m.self.Member.Log() != 0 {
			return fmt.Errorf("the metadata quorum takes no new members: finalize kraft.version 1 first (kbroker feature upgrade kraft.version=1): %w", err)
		}
		if err != nil && ctx.Err() == nil {
			m.n.log.Debug("this controller's membership in the quorum has to wait", zap.Error(err))
		}
		var later <-chan time.Time
		if wait > 0 {
			later = time.After(wait)
		}
		select {
		case <-ctx.Done():
		case <-m.changed:
		case <-reign.Done():
		case <-later:
		}
	}
	return nil
}

// step carries out the next step and returns when to run again. Zero means only after a change.
func (m *membership) step(ctx context.Context) (time.Duration, error) {
	lead := m.n.quorum.Leadership()
	if lead.LeaderID != model.NoLeader {
		m.heard = time.Now()
	}
	s := membershipState{
		// A standalone node is about to read its membership from its own log, and has no other node to ask.
		self: m.self, img: m.n.quorum.Image(), empty: len(m.n.quorum.Voters()) == 0 && !m.n.o.Config.Node.Standalone, led: lead.LeaderID != model.NoLeader, silentFor: time.Since(m.heard), epoch: lead.Epoch,
		announced: m.announced, autoJoin: m.n.o.Config.Controller.AutoJoin || m.owedVote,
	}
	if known := s.img.Controller(m.self.Member); m.owedVote && known != nil && known.Voter {
		m.owedVote = m.n.settleVote() != nil
	}
	next, rival := s.next()
	switch next {
	case discover:
		looking, cancel := context.WithTimeout(ctx, m.n.o.Config.Controller.RequestTimeout)
		_, err := m.n.findLeader(looking)
		cancel()
		if err == nil {
			err = m.announce(ctx)
		}
		return membershipRetry, err
	case announce:
		err := m.announce(ctx)
		if err == nil {
			m.announced = lead.Epoch
		}
		return membershipRetry, err
	case replace:
		if !s.autoJoin {
			if err := m.n.oweVote(); err != nil {
				return membershipRetry, err
			}
			m.owedVote = true
		}
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = rival.Member.Node(), rival.Directory
		return membershipRetry, afterRemoval(m.ask(ctx, req))
	case vote:
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.Version, req.VoterID, req.VoterDirectoryID = req.MaxVersion(), m.self.Member.Node(), m.self.Directory
		return membershipRetry, m.ask(ctx, req)
	case rest:
	}
	if !s.led {
		return membershipRetry, nil
	}
	if s.img.Feature(metadata.FeatureKbrokerVersion) < metadata.LatestLevel {
		return controller.LevelReportInterval, m.announce(ctx)
	}
	return 0, nil
}

// afterRemoval returns the error of a request to remove a voter. This node's image lags, so it may repeat a removal that has
// succeeded. The code of that response would otherwise be taken for a quorum that refuses new members, which ends the node.
func afterRemoval(err error) error {
	if errors.Is(err, kerr.VoterNotFound) {
		return nil
	}
	return err
}

func (m *membership) announce(ctx context.Context) error {
	req := kmsg.NewPtrUpdateRaftVoterRequest()
	cluster := m.n.knownCluster()
	req.ClusterID, req.VoterID, req.VoterDirectoryID = &cluster, m.self.Member.Node(), m.self.Directory
	for _, l := range m.self.Listeners {
		to := kmsg.NewUpdateRaftVoterRequestListener()
		to.Name, to.Host, to.Port = l.Name, l.Host, l.Port
		req.Listeners = append(req.Listeners, to)
	}
	req.KRaftVersionFeature.MaxSupportedVersion = 1
	private.SetMember(req, m.self.Member)
	private.SetSupportedLevel(req, metadata.LatestLevel)
	return m.ask(ctx, req)
}

// ask sends a request to the active controller and returns the error in its answer.
func (m *membership) ask(ctx context.Context, req kmsg.Request) error {
	resp, err := brokerLink{m.n}.Forward(ctx, req)
	if err != nil {
		return err
	}
	return controlnet.ErrorOf(resp)
}

// findLeader asks the known and configured controllers for the leader and the cluster id.
func (n *Node) findLeader(ctx context.Context) (clusterID string, err error) {
	// A separate directory keeps an unanswered request from erasing the leader that raft has reported.
	d := n.newDirectory()
	source := controlnet.NewMetadata(n.controllerPeerOptions(), d, n.knownCluster, n.o.Config.Controller.RequestTimeout, n.log.Named("metadata"))
	defer source.Close()
	resp, err := source.FetchMetadata(ctx, &private.FetchMetadataRequest{NodeID: -1})
	if err != nil {
		return "", err
	}
	active, _ := d.Active()
	n.directory.SetActive(active)
	return resp.ClusterID, nil
}

// hintAfter is how long a new controller searches for a cluster before it logs a hint.
const hintAfter = 3 * time.Second

// askForCluster finds out which cluster this node is to join.
func (n *Node) askForCluster(ctx context.Context) error {
	hint := time.AfterFunc(hintAfter, func() {
		n.log.Warn("none of controller.quorum.bootstrap.servers knows of a cluster yet; if this is to be the first node of a new one, stop it, " +
			"run kbroker format --standalone with its configuration, and start it again")
	})
	defer hint.Stop()
	for {
		id, err := n.findLeader(ctx)
		if err != nil {
			return fmt.Errorf("none of controller.quorum.bootstrap.servers knows of a cluster; if this is to be the first node of a new one, "+
				"run kbroker format --standalone with its configuration: %w", err)
		}
		if id != "" {
			return n.claimDirs(id)
		}
		select { // the first controller has not committed the id yet
		case <-ctx.Done():
		case <-time.After(membershipRetry):
		}
	}
}
