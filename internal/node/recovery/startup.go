package recovery

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/problem"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/disks"
	"github.com/kbroker/kbroker/internal/node/links"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/protocol/private"
)

const (
	// meetingInterval is the time between two rounds of questions to the controllers.
	meetingInterval = 200 * time.Millisecond
	// reportTimeout leaves time for the report of a broker with very many partitions.
	reportTimeout = 30 * time.Second
)

// Answerer answers the Recovery requests of other nodes.
type Answerer interface {
	Answer(*private.RecoveryRequest) *private.RecoveryResponse
}

// Startup takes the steps of a node's start that concern recoveries and copies. All fields are required.
type Startup struct {
	FS     vfs.FS
	Config *config.Config
	// Process identifies this start.
	Process model.UUID
	Disks   *disks.Set
	Links   *links.Links
	// Listeners returns the broker's advertised listeners, with the inter-broker listener first.
	Listeners func() []config.Listener
	// Serve calls fn while the controller listeners answer only Recovery requests, with the users and ACLs of img.
	Serve    func(img *metadata.Image, answers Answerer, fn func() error) error
	Obstacle *problem.Obstacle
	Logger   *zap.Logger
}

// OwnFiles names the files beside the partitions in which a broker remembers its controllers. They are wrong after an
// offline takeover in either direction.
func OwnFiles() []string { return []string{disks.ControllersFile, follow.ImageFile, IdentityFile} }

func (s *Startup) disk() *Disk {
	return &Disk{FS: s.FS, Node: &s.Config.Node, Dirs: s.Disks.All()}
}

// Pending reports whether `kbroker recover` was run on the directories. They have no cluster until Await has returned.
func Pending(dirs *disks.Set) bool {
	d := Disk{Dirs: dirs.All()}
	return d.Marked() || d.Joining()
}

// Await returns once a node on which `kbroker recover` was run belongs to the recovered cluster. The rest of its start is
// an ordinary one.
func (s *Startup) Await(ctx context.Context) error {
	d := s.disk()
	if d.Marked() {
		if err := s.meet(ctx, d); err != nil {
			return fmt.Errorf("recovery: %w", err)
		}
	}
	if !d.Joining() {
		return nil
	}
	if err := d.Complete(s.forgetOldCluster); err != nil {
		return fmt.Errorf("recovery: %w", err)
	}
	return s.Disks.FindCluster()
}

// meet commits this node to a recovered cluster, which it founds or joins.
func (s *Startup) meet(ctx context.Context, d *Disk) error {
	c := s.Config
	contents, err := d.Read()
	if err == nil {
		err = d.Mark(contents) // the command may have been interrupted
	}
	if err != nil {
		return err
	}
	m := NewMeeting(c.Node.ID, s.Process, c.Node.Controller, contents, c.Controller.FoundingTimeout)
	return s.Serve(contents.Image, m, func() error {
		step, err := s.negotiate(ctx, m)
		switch {
		case err != nil:
			return err
		case step.Join != "":
			s.Logger.Warn("this node joins the recovered cluster", zap.String("cluster", step.Join),
				zap.String("old cluster", contents.ClusterID))
			return d.Join(step.Join, contents.Image)
		}
		return s.foundRecovered(d, contents, step.Found)
	})
}

// negotiate asks the controllers until this node may found or join the cluster. It waits without limit, as for a quorum.
func (s *Startup) negotiate(ctx context.Context, m *Meeting) (Step, error) {
	pool := peer.NewPool(s.Links.ToControllers())
	defer pool.Close()
	var obstacle atomic.Value
	obstacle.Store("")
	defer s.Obstacle.Set(func() string { return "this node is being recovered: " + obstacle.Load().(string) })()
	log, addresses := logging.Limit(s.Logger, 5*time.Second, 1), Controllers(&s.Config.Node)
	for began := time.Now(); ; {
		answers := make([]Answer, len(addresses))
		var wg sync.WaitGroup
		for i, address := range addresses {
			wg.Go(func() {
				answers[i] = askRecovery(ctx, pool, address, m.Question(), s.Config.Controller.RequestTimeout)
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
		if time.Since(began) >= membership.HintAfter {
			log.Warn("the recovery of this node has to wait", zap.String("reason", step.Obstacle))
		}
		if !loop.Sleep(ctx, meetingInterval, nil) {
			return step, fmt.Errorf("%s: %w", step.Obstacle, ctx.Err())
		}
	}
}

func askRecovery(ctx context.Context, pool *peer.Pool, address string, req *private.RecoveryRequest,
	timeout time.Duration) Answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a := Answer{Address: address}
	resp, err := pool.DoIfSupported(ctx, address, metadata.FeatureKbrokerVersion, metadata.OldestServedLevel, req)
	a.Err = err
	if err == nil {
		a.Response = resp.(*private.RecoveryResponse)
		a.Err = kerr.ErrorForCode(a.Response.ErrorCode)
	}
	return a
}

func (s *Startup) foundRecovered(d *Disk, old *Contents, reports []*private.RecoveryRequest) error {
	c := s.Config
	o := SeedOptions{Old: old.Image, OldClusterID: old.ClusterID, Reports: reports, Now: time.Now()}
	if value := c.Value("min.insync.replicas"); value != nil {
		o.MinInSyncReplicas = *value
	}
	self := model.NewMemberID(c.Node.ID, 0)
	if len(c.Node.Voters) == 0 {
		// A new disk for the metadata has no directory id yet.
		if err := s.claimUnclaimedMetadataDir(); err != nil {
			return err
		}
		self, o.Founder = quorum.FounderID(c.Node.ID, model.NewUUID()), s.Disks.Self()
		o.Founder.Member, o.Founder.Voter = self, true
	}
	img, outcome, err := Seed(o)
	if err != nil {
		return err
	}
	var nodes []int32
	for _, r := range reports {
		nodes = append(nodes, r.From.NodeID)
	}
	s.Logger.Error("this controller founds the recovered cluster; later changes of the old cluster's metadata are lost",
		zap.String("cluster", img.ClusterID()), zap.String("old cluster", old.ClusterID),
		zap.Int64("last entry", old.Image.Offset()),
		zap.Int32("epoch", old.Image.Epoch()), zap.Int32s("nodes", nodes))
	s.logPartitions("partitions that the metadata lacked were made from their logs; check the configuration of "+
		"their topics", outcome.Adopted)
	s.logPartitions("no recovered broker has these partitions; they stay offline until one of their brokers returns",
		outcome.Lost)
	s.logPartitions("these partitions have only replicas that were not in sync, and may lack their newest records",
		outcome.OutOfSync)
	return d.Found(img, self)
}

func (s *Startup) claimUnclaimedMetadataDir() error {
	if _, claimed := s.Disks.MetadataDir().Meta(); claimed {
		return nil
	}
	for _, d := range s.Disks.Logs {
		if m, claimed := d.Meta(); claimed {
			return s.Disks.MetadataDir().Claim(m.ClusterID, m.NodeID)
		}
	}
	return nil
}

func (s *Startup) logPartitions(message string, partitions []model.TopicPartition) {
	if len(partitions) > 0 {
		s.Logger.Error(message, zap.String("partitions", Summarize(partitions)))
	}
}

// forgetOldCluster removes the files that name the old cluster's controllers and processes.
func (s *Startup) forgetOldCluster() (err error) {
	for _, d := range s.Disks.All() {
		for _, name := range OwnFiles() {
			err = errors.Join(err, s.FS.RemoveAll(filepath.Join(d.Path(), name)))
		}
		err = errors.Join(err, s.FS.SyncDir(d.Path()))
	}
	if c := &s.Config.Node; c.Controller && len(c.Voters) == 0 {
		err = errors.Join(err, membership.OweVote(s.FS, c))
	}
	return err
}

// Unmarked returns the answers of a controller that takes part in no recovery.
// It calls asked whenever a node asks.
func (s *Startup) Unmarked(image func() *metadata.Image, asked func()) Answerer {
	return unmarked{s, image, asked}
}

type unmarked struct {
	s     *Startup
	image func() *metadata.Image
	asked func()
}

func (u unmarked) Answer(req *private.RecoveryRequest) *private.RecoveryResponse {
	u.asked()
	img := u.image()
	return AnswerUnmarked(Describe(u.s.Config.Node.ID, u.s.Process, u.s.Disks.ClusterID(), img), img, req)
}
