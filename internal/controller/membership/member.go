package membership

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// Options are the dependencies of a Member. All are required.
type Options struct {
	Config    *config.Config
	FS        vfs.FS
	Quorum    *quorum.Quorum
	Directory *controlnet.Directory
	// Self is this controller's entry for the member list.
	Self      *metadata.Controller
	ClusterID string
	// Forward sends a request to the active controller.
	Forward func(context.Context, kmsg.Request) (kmsg.Response, error)
	// FindLeader asks the controllers for their leader, and tells Directory.
	FindLeader func(context.Context) (clusterID string, err error)
	Logger     *zap.Logger
}

// Member is the loop that carries out the steps.
type Member struct {
	o         Options
	self      metadata.Controller
	announced int32
	heard     time.Time // when a leader was last heard of
	changed   loop.Hint
	owedVote  bool // see voteFile
}

// New returns a Member that follows the quorum. Run must follow.
func New(o Options) *Member {
	m := &Member{o: o, self: *o.Self, announced: -1, heard: time.Now(), changed: loop.NewHint()}
	_, err := o.FS.Stat(votePath(&o.Config.Node))
	m.self.Member, m.owedVote = o.Quorum.Member(), err == nil
	o.Quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if d.Controllers || len(d.Features) > 0 {
			m.changed.Wake()
		}
	})
	return m
}

// RetryInterval is the time between two attempts.
const RetryInterval = time.Second

// Run returns when ctx ends, or with an error if this controller can never be a member.
func (m *Member) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		_, tenure := m.o.Directory.Active()
		wait, err := m.step(ctx)
		if errors.Is(err, kerr.InvalidVoterKey) {
			return fmt.Errorf("another disk of this node is a member of the metadata quorum, and this one was taken "+
				"for it: move its directory __cluster_metadata-0 to a safe place and start with "+
				"controller.quorum.bootstrap.servers in the place of controller.quorum.voters: %w", err)
		}
		if errors.Is(err, kerr.VoterNotFound) && m.self.Member.Log() != 0 {
			return fmt.Errorf("the metadata quorum takes no new members: finalize kraft.version 1 first (kbroker "+
				"feature upgrade kraft.version=1): %w", err)
		}
		if err != nil && ctx.Err() == nil {
			m.o.Logger.Debug("this controller's membership in the quorum has to wait", zap.Error(err))
		}
		var later <-chan time.Time
		if wait > 0 {
			later = time.After(wait)
		}
		select {
		case <-ctx.Done():
		case <-m.changed:
		case <-tenure.Done():
		case <-later:
		}
	}
	return nil
}

// step carries out the next step and returns when to run again. Zero means only after a change.
func (m *Member) step(ctx context.Context) (time.Duration, error) {
	lead := m.o.Quorum.Leadership()
	if lead.LeaderID != model.NoLeader {
		m.heard = time.Now()
	}
	s := membershipState{
		self: m.self, img: m.o.Quorum.Image(), led: lead.LeaderID != model.NoLeader, silentFor: time.Since(m.heard),
		epoch: lead.Epoch, announced: m.announced, autoJoin: m.o.Config.Controller.AutoJoin || m.owedVote,
		// A standalone node is about to read its membership from its own log, and has no other node to ask.
		empty: len(m.o.Quorum.Voters()) == 0 && !m.o.Config.Node.Standalone,
	}
	if known := s.img.Controller(m.self.Member); m.owedVote && known != nil && known.Voter {
		m.owedVote = m.settleVote() != nil
	}
	next, rival := s.next()
	switch next {
	case discover:
		looking, cancel := context.WithTimeout(ctx, m.o.Config.Controller.RequestTimeout)
		_, err := m.o.FindLeader(looking)
		cancel()
		if err == nil {
			err = m.announce(ctx)
		}
		return RetryInterval, err
	case announce:
		err := m.announce(ctx)
		if err == nil {
			m.announced = lead.Epoch
		}
		return RetryInterval, err
	case replace:
		if !s.autoJoin {
			if err := OweVote(m.o.FS, &m.o.Config.Node); err != nil {
				return RetryInterval, err
			}
			m.owedVote = true
		}
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = rival.Member.Node(), rival.Directory
		return RetryInterval, afterRemoval(m.ask(ctx, req))
	case vote:
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.Version, req.VoterID, req.VoterDirectoryID = req.MaxVersion(), m.self.Member.Node(), m.self.Directory
		return RetryInterval, m.ask(ctx, req)
	case rest:
	}
	if !s.led {
		return RetryInterval, nil
	}
	if s.img.Feature(metadata.FeatureKbrokerVersion) < metadata.LatestLevel {
		return controller.LevelReportInterval, m.announce(ctx)
	}
	return 0, nil
}

// afterRemoval returns the error of a request to remove a voter. This node's image lags, so it may repeat a removal
// that has succeeded. The code of that response would otherwise be taken for a quorum that refuses new members, which
// ends the node.
func afterRemoval(err error) error {
	if errors.Is(err, kerr.VoterNotFound) {
		return nil
	}
	return err
}

func (m *Member) announce(ctx context.Context) error {
	req := kmsg.NewPtrUpdateRaftVoterRequest()
	req.ClusterID, req.VoterID, req.VoterDirectoryID = &m.o.ClusterID, m.self.Member.Node(), m.self.Directory
	for _, l := range m.self.Listeners {
		to := kmsg.NewUpdateRaftVoterRequestListener()
		to.Name, to.Host, to.Port = l.Name, l.Host, l.Port
		req.Listeners = append(req.Listeners, to)
	}
	req.KRaftVersionFeature.MaxSupportedVersion = 1
	private.SetMember(req, m.self.Member)
	private.SetSupportedLevel(req, metadata.LatestLevel)
	if m.o.Config.Node.Broker {
		private.SetBrokerRole(req)
	}
	return m.ask(ctx, req)
}

// ask sends a request to the active controller and returns the error in its answer.
func (m *Member) ask(ctx context.Context, req kmsg.Request) error {
	resp, err := m.o.Forward(ctx, req)
	if err != nil {
		return err
	}
	return controlnet.ErrorOf(resp)
}

// voteFile exists while a controller of a dynamic quorum is to become a voter even without
// controller.quorum.auto.join.enable, because it replaces a damaged log or takes part in a recovery.
const voteFile = "kbroker-pending-vote"

func votePath(node *config.Node) string { return filepath.Join(node.MetadataLogDir, voteFile) }

// OweVote makes a controller ask to become a voter, also after a restart, until it is one.
func OweVote(fsys vfs.FS, node *config.Node) error {
	const text = "This controller asks to become a voter of the metadata quorum.\n"
	return vfs.WriteFileAtomic(fsys, votePath(node), []byte(text))
}

func (m *Member) settleVote() error {
	node := &m.o.Config.Node
	return errors.Join(m.o.FS.RemoveAll(votePath(node)), m.o.FS.SyncDir(node.MetadataLogDir))
}
