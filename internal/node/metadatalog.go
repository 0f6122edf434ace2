package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
)

const noMajority = "no majority of the controllers could be reached (if it is lost for good, use 'kbroker recover')"

// openQuorum opens the metadata log. A damaged one is replaced if the configuration names other controllers to fetch it from.
func (n *Node) openQuorum(o quorum.Options, bootstrap []metadata.Record) (err error) {
	c := n.o.Config
	o.Refetch, o.VoterWait = !c.Node.Standalone, c.Controller.FoundingTimeout
	o.HasRecords = func() bool { return n.refuseRecords(o.Dir) != nil }
	n.quorum, err = quorum.Open(o)
	if errors.Is(err, quorum.ErrCorrupt) && !o.Refetch {
		return fmt.Errorf("%w; the configuration names no other controller to fetch it from: restore a backup, or run 'kbroker recover' "+
			"with this configuration, which keeps what can be read and rebuilds the topics from their partitions", err)
	}
	if err != nil {
		return err
	}
	if n.quorum.Refetching() && len(bootstrap) > 0 { // the other controllers may log in as one of its users
		if err := quorum.WriteBootstrap(o.FS, o.Dir, bootstrap); err != nil {
			n.log.Warn("the first users of the cluster cannot be copied from the damaged metadata log", zap.Error(err))
		}
	}
	n.setObstacle(n.quorumObstacle)
	n.problems.add(func() []model.Problem {
		if why := n.quorumObstacle(); why != "" {
			return []model.Problem{{Check: "quorum", Message: fmt.Sprintf("controller %d: %s", c.Node.ID, why)}}
		}
		return nil
	})
	return nil
}

func (n *Node) runQuorum(ctx context.Context) error {
	err := n.quorum.Run(ctx)
	if errors.Is(err, quorum.ErrOtherHistory) {
		return fmt.Errorf("%w; %s", err, otherClusterAdvice)
	}
	return err
}

// quorumObstacle says why this node's controller takes no part in the quorum, or returns an empty string.
func (n *Node) quorumObstacle() string {
	switch {
	case n.quorum == nil:
		return ""
	case n.quorum.Waiting() != "":
		return n.quorum.Waiting()
	case n.quorum.Refetching():
		return "the metadata log was damaged, and this controller is fetching it again, which needs a majority of the other voters; " +
			"if there is none, use 'kbroker recover'"
	}
	return ""
}

// setObstacle lets /readyz say what the start is waiting for. why must be safe for concurrent use, and may return an empty string.
func (n *Node) setObstacle(why func() string) { n.obstacle.Store(&why) }

func (n *Node) whyNotStarted() error {
	if obstacle := n.obstacle.Load(); obstacle != nil {
		if why := (*obstacle)(); why != "" {
			return errors.New("starting: " + why)
		}
	}
	return errors.New("starting or stopping")
}

// withMetadataTimeout is withJoinTimeout for the first metadata. The time for which empty voters wait for each other does not count.
func (n *Node) withMetadataTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	c := n.o.Config
	// The voters are in the configuration, or may have been named when the directory was formatted.
	severalVoters := len(c.Node.Voters) > 1 || n.quorum != nil && n.knownCluster() != "" && !c.Node.Standalone
	mayBeFirstStart := severalVoters && (c.Node.Controller || n.knownCluster() == "") && n.startedEmpty()
	if limit := c.Controller.RegistrationTimeout; limit > 0 && mayBeFirstStart {
		return context.WithTimeout(ctx, limit+c.Controller.FoundingTimeout)
	}
	return n.withJoinTimeout(ctx)
}

// startedEmpty reports whether no directory of this node holds records.
func (n *Node) startedEmpty() bool { return n.refuseRecords("") == nil }

// CheckMetadataLog reads and verifies the stored metadata log, and replaces damaged files from memory. It does nothing on a node
// that is no controller.
func (n *Node) CheckMetadataLog(ctx context.Context) (quorum.Checked, error) {
	if n.quorum == nil {
		return quorum.Checked{}, nil
	}
	return n.quorum.Check(ctx)
}

// voteFile exists while a controller of a dynamic quorum is to become a voter even without controller.quorum.auto.join.enable,
// because it replaces a damaged log or takes part in a recovery.
const voteFile = "kbroker-pending-vote"

func (n *Node) votePath() string { return filepath.Join(n.o.Config.Node.MetadataLogDir, voteFile) }

func (n *Node) oweVote() error {
	return vfs.WriteFileAtomic(n.o.FS, n.votePath(), []byte("This controller asks to become a voter of the metadata quorum.\n"))
}

func (n *Node) isOwedVote() bool {
	_, err := n.o.FS.Stat(n.votePath())
	return err == nil
}

func (n *Node) settleVote() error {
	return errors.Join(n.o.FS.RemoveAll(n.votePath()), n.o.FS.SyncDir(n.o.Config.Node.MetadataLogDir))
}
