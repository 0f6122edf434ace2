package live

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/protocol/private"
)

// Options are the dependencies of a Takeover. All are required unless noted.
type Options struct {
	FS     vfs.FS
	Config *config.Config
	// Combined is the configuration of a split node with both roles. Otherwise it is nil.
	Combined *config.Config
	Dirs     []*logdir.Dir
	// Peer configures connections to the controllers. Surveys is a handover.NewPool of them.
	Peer    peer.Options
	Surveys *peer.Pool
	Cluster Cluster
	Logger  *zap.Logger
}

// Cluster is what the node knows of its cluster.
type Cluster interface {
	// ClusterID returns an empty string until it is known. CheckCluster refuses another id.
	ClusterID() string
	CheckCluster(id string) error
	// Image returns the newest metadata.
	Image() *metadata.Image
	// WaitPublished returns once the node has applied the metadata up to an offset.
	WaitPublished(ctx context.Context, offset int64) error
	// Leader returns the active controller that the node is in contact with, or model.NoLeader.
	Leader() (id, epoch int32)
	Voters() []config.Voter
}

// Takeover holds a node's state in a takeover. In a cluster that never was Kafka's its steps do nothing.
type Takeover struct {
	o     Options
	kraft *follow.Follower // nil if the node is a controller
	// hostFailure is why a split node cannot run its controller.
	hostFailure atomic.Pointer[error]
}

// New starts nothing.
func New(o Options) *Takeover { return &Takeover{o: o} }

// Status implements api.Handover.
func (t *Takeover) Status(_ identity.Caller, req *private.HandoverRequest) (*private.HandoverResponse, error) {
	if err := t.o.Cluster.CheckCluster(req.ClusterID); err != nil {
		return nil, err
	}
	return handover.AnswerServing(t.o.Config.Node.ID, t.o.Cluster.Image(), req)
}

// Describe implements api.Handover.
func (t *Takeover) Describe(ctx context.Context) *private.DescribeHandoverResponse {
	img := t.o.Cluster.Image()
	resp := &private.DescribeHandoverResponse{Switched: !img.UnderKRaft(), Split: t.o.Combined != nil}
	if !img.FromKafka() {
		return resp
	}
	resp.Approved, resp.Obstacle, resp.Controllers = handover.Approved(img), handover.Obstacle(img), t.surveyVoters(ctx)
	if err := t.hostFailure.Load(); err != nil && resp.Obstacle == "" {
		resp.Obstacle = fmt.Sprintf("node %d cannot run its controller: %v", t.o.Config.Node.ID, *err)
	}
	return resp
}

// surveyVoters finds out which program each voter runs.
func (t *Takeover) surveyVoters(ctx context.Context) (voters []private.HandoverController) {
	c := &t.o.Config.Node
	if t.kraft != nil && len(t.o.Cluster.Image().Controllers()) == 0 {
		logged, dynamic := t.kraft.Voters()
		if !dynamic && len(c.Voters) > 0 {
			logged = nil
		}
		voters = handover.Voters(c, logged)
	} else {
		for _, m := range t.o.Cluster.Voters() {
			voters = append(voters, private.HandoverController{ID: m.ID,
				Address: net.JoinHostPort(m.Host, strconv.Itoa(int(m.Port)))})
		}
	}
	handover.Survey(ctx, t.o.Surveys, t.o.Cluster.ClusterID(), voters)
	return voters
}
