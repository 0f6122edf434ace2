package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/internal/server"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// meetingInterval is the time between two rounds of questions to the controllers.
	meetingInterval = 200 * time.Millisecond
	// reportTimeout leaves time for the report of a broker with very many partitions.
	reportTimeout = 30 * time.Second
)

func (n *Node) disk() *recovery.Disk {
	return &recovery.Disk{FS: n.o.FS, Node: &n.o.Config.Node, Dirs: n.allDirs()}
}

// awaitRecovery returns once a node on which `kbroker recover` was run belongs to the recovered cluster. The rest of its start is
// an ordinary one.
func (n *Node) awaitRecovery(ctx context.Context) error {
	d := n.disk()
	if d.Marked() {
		if err := n.meet(ctx, d); err != nil {
			return fmt.Errorf("recovery: %w", err)
		}
	}
	if !d.Joining() {
		return nil
	}
	if err := d.Complete(n.forgetOldCluster); err != nil {
		return fmt.Errorf("recovery: %w", err)
	}
	return n.findCluster()
}

// meet commits this node to a recovered cluster, which it founds or joins.
func (n *Node) meet(ctx context.Context, d *recovery.Disk) error {
	c := n.o.Config
	contents, err := d.Read()
	if err == nil {
		err = d.Mark(contents) // the command may have been interrupted
	}
	if err != nil {
		return err
	}
	m := recovery.NewMeeting(c.Node.ID, n.process, c.Node.Controller, contents, c.Controller.FoundingTimeout)
	return n.withoutQuorum(contents.Image, m, func() error {
		step, err := n.negotiate(ctx, m)
		switch {
		case err != nil:
			return err
		case step.Join != "":
			n.log.Warn("this node joins the recovered cluster", zap.String("cluster", step.Join), zap.String("old cluster", contents.ClusterID))
			return d.Join(step.Join, contents.Image)
		}
		return n.foundRecovered(d, contents, step.Found)
	})
}

// negotiate asks the controllers until this node may found or join the cluster. It waits without limit, as for a quorum.
func (n *Node) negotiate(ctx context.Context, m *recovery.Meeting) (recovery.Step, error) {
	pool := peer.NewPool(n.controllerPeerOptions())
	defer pool.Close()
	var obstacle atomic.Value
	obstacle.Store("")
	n.setObstacle(func() string { return "this node is being recovered: " + obstacle.Load().(string) })
	defer n.obstacle.Store(nil)
	log, addresses := logging.Limit(n.log, 5*time.Second, 1), recovery.Controllers(&n.o.Config.Node)
	for began := time.Now(); ; {
		answers := make([]recovery.Answer, len(addresses))
		var wg sync.WaitGroup
		for i, address := range addresses {
			wg.Go(func() {
				answers[i] = askRecovery(ctx, pool, address, m.Question(), n.o.Config.Controller.RequestTimeout)
			})
		}
		wg.Wait()
		step := m.Next(answers, time.Now())
		if step.Obstacle == "" {
			return step, step.Refusal
		}
		if step.ReportTo != "" {
			if a := askRecovery(ctx, pool, step.ReportTo, m.Report(), reportTimeout); a.Err != nil {
				step.Obstacle += ": " + a.Err.Error()
			}
		}
		obstacle.Store(step.Obstacle)
		if time.Since(began) >= hintAfter {
			log.Warn("the recovery of this node has to wait", zap.String("reason", step.Obstacle))
		}
		if !loop.Sleep(ctx, meetingInterval, nil) {
			return step, fmt.Errorf("%s: %w", step.Obstacle, ctx.Err())
		}
	}
}

func askRecovery(ctx context.Context, pool *peer.Pool, address string, req *private.RecoveryRequest, timeout time.Duration) recovery.Answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a := recovery.Answer{Address: address}
	resp, err := pool.DoIfSupported(ctx, address, metadata.FeatureKbrokerVersion, metadata.LevelRecovery, req)
	if a.Err = err; err == nil {
		a.Response = resp.(*private.RecoveryResponse)
		a.Err = kerr.ErrorForCode(a.Response.ErrorCode)
	}
	return a
}

func (n *Node) foundRecovered(d *recovery.Disk, old *recovery.Contents, reports []*private.RecoveryRequest) error {
	c := n.o.Config
	o := recovery.SeedOptions{Old: old.Image, OldClusterID: old.ClusterID, Reports: reports, Now: time.Now()}
	if value := c.Value("min.insync.replicas"); value != nil {
		o.MinInSyncReplicas = *value
	}
	self := model.NewMemberID(c.Node.ID, 0)
	if len(c.Node.Voters) == 0 {
		// A new disk for the metadata has no directory id yet.
		if err := n.claimUnclaimedMetadataDir(); err != nil {
			return err
		}
		self, o.Founder = quorum.FounderID(c.Node.ID, model.NewUUID()), n.describeSelf()
		o.Founder.Member, o.Founder.Voter = self, true
	}
	img, outcome, err := recovery.Seed(o)
	if err != nil {
		return err
	}
	var nodes []int32
	for _, r := range reports {
		nodes = append(nodes, r.From.NodeID)
	}
	n.log.Error("this controller founds the recovered cluster; later changes of the old cluster's metadata are lost",
		zap.String("cluster", img.ClusterID()), zap.String("old cluster", old.ClusterID), zap.Int64("last entry", old.Image.Offset()),
		zap.Int32("epoch", old.Image.Epoch()), zap.Int32s("nodes", nodes))
	n.logPartitions("partitions that the metadata lacked were made from their logs; check the configuration of their topics", outcome.Adopted)
	n.logPartitions("no recovered broker has these partitions; they stay offline until one of their brokers returns", outcome.Lost)
	n.logPartitions("these partitions have only replicas that were not in sync, and may lack their newest records", outcome.OutOfSync)
	return d.Found(img, self)
}

func (n *Node) claimUnclaimedMetadataDir() error {
	if _, claimed := n.metadataDir().Meta(); claimed {
		return nil
	}
	for _, d := range n.dirs {
		if m, claimed := d.Meta(); claimed {
			return n.metadataDir().Claim(m.ClusterID, m.NodeID)
		}
	}
	return nil
}

func (n *Node) logPartitions(message string, partitions []model.TopicPartition) {
	if len(partitions) > 0 {
		n.log.Error(message, zap.String("partitions", recovery.Summarize(partitions)))
	}
}

// forgetOldCluster removes the files that name the old cluster's controllers and processes.
func (n *Node) forgetOldCluster() (err error) {
	for _, d := range n.allDirs() {
		for _, name := range OwnFiles() {
			err = errors.Join(err, n.o.FS.RemoveAll(filepath.Join(d.Path(), name)))
		}
		err = errors.Join(err, n.o.FS.SyncDir(d.Path()))
	}
	if c := &n.o.Config.Node; c.Controller && len(c.Voters) == 0 {
		err = errors.Join(err, n.oweVote())
	}
	return err
}

// withoutQuorum calls fn while the controller listeners answer only the Recovery request. The users and ACLs of img count meanwhile.
func (n *Node) withoutQuorum(img *metadata.Image, answers api.Recovery, fn func() error) error {
	if len(n.controllerSockets) == 0 {
		return fn()
	}
	view := storedView{n: n, img: img}
	b := api.Backends{NodeID: n.o.Config.Node.ID, Cluster: view, Recovery: answers, RecoveryOnly: true, Authorizer: api.AllowAll{}}
	if c := n.o.Config.Authorization; c.Class != "" {
		audit := authorizer.NewAudit(n.log.Named("authorizer"), prometheus.NewRegistry())
		b.Authorizer = authorizer.New(authorizer.Options{Config: c, Image: view.Image, Audit: audit})
	}
	srv, err := server.New(server.Options{
		Listeners: n.controllerSockets, Service: api.NewService(api.AtControllers, b, newRand()), Logger: n.log.Named("server"), Config: view.Config,
	})
	if err != nil {
		return err
	}
	n.metadata, n.controllerSockets = view, nil
	srv.Start()
	err = fn()
	closing, cancel := context.WithTimeout(context.Background(), n.o.Config.Controller.RequestTimeout)
	defer cancel()
	_ = srv.Shutdown(closing) // a peer that was cut off asks again
	if err != nil {
		return err
	}
	return n.reopenControllerSockets()
}

func (n *Node) reopenControllerSockets() error {
	c := &n.o.Config.Node
	for _, l := range c.Listeners {
		if slices.Contains(c.ControllerListeners, l.Name) {
			if err := n.openListener(l); err != nil {
				return err
			}
		}
	}
	return nil
}

// storedView stands in for the metadata log before it is open. Authentication needs only its image.
type storedView struct {
	clusterLog
	n   *Node
	img *metadata.Image
}

func (v storedView) Image() *metadata.Image { return v.img }

func (storedView) Leader() (id, epoch int32) { return model.NoLeader, model.NoEpoch }

func (v storedView) Config() *config.Config { return v.n.o.Config }

// unmarkedView implements api.Recovery for a controller that takes part in no recovery.
type unmarkedView struct {
	n     *Node
	image func() *metadata.Image
}

// Answer implements api.Recovery.
func (v unmarkedView) Answer(req *private.RecoveryRequest) *private.RecoveryResponse {
	img := v.image()
	return recovery.AnswerUnmarked(recovery.Describe(v.n.o.Config.Node.ID, v.n.process, v.n.knownCluster(), img), img, req)
}
