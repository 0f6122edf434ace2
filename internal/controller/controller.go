package controller

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

const (
	// queueLength bounds the requests that wait for the loop; more callers wait in Handle.
	queueLength = 1024
	// maxOutstanding bounds the batches that are submitted and not committed.
	maxOutstanding = 256
	// largeRequestBytes is the size from which a request may take the loop more than a few milliseconds.
	largeRequestBytes = 64 << 10
)

// errNotActive is the error for a request that this node may not decide.
var errNotActive = fmt.Errorf("this node is not the active controller: %w", kerr.NotController)

// errClosed is the error for a request after Run has ended.
var errClosed = fmt.Errorf("the controller is shutting down: %w", kerr.NotController)

// Controller decides about the cluster while its node leads the metadata quorum. All methods are safe for concurrent use.
type Controller struct {
	opts  Options
	log   *zap.Logger
	group loop.Group
	// nodeJobs holds the requests of other nodes, and jobs and largeJobs those of clients. The queues take turns, so that nodes do
	// not wait behind clients, and ordinary requests do not wait behind a row of large ones.
	nodeJobs, jobs, largeJobs *loop.Queue[*job]
	// wake is given when a job is queued, a batch completes or the leadership changes.
	wake loop.Hint
	// stateChanged is notified when the leadership changes or Run ends.
	stateChanged     loop.Broadcast
	running, stopped atomic.Bool
	// contacts holds the arrival times of heartbeats that may still be queued.
	contacts contacts

	// loop belongs to the goroutine of Run.
	loop loopState
}

// job is a request on its way through the loop.
type job struct {
	who   Caller
	req   kmsg.Request
	reply reply
	done  chan struct{} // closed once reply is set
}

func (j *job) finish(r reply) {
	j.reply = r
	close(j.done)
}

// reply is the loop's result for a job. It may be sent once the batch that it depends on is committed.
type reply struct {
	response kmsg.Response
	err      error
	after    *batch // nil when the answer rests on committed state alone
	visible  bool
}

// New returns a Controller that does nothing until Run.
func New(o Options) (*Controller, error) {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if err := o.Validate(); err != nil {
		return nil, err
	}
	c := &Controller{opts: o, log: o.Logger, group: loop.Group{Scheduler: o.Scheduler}, wake: loop.NewHint()}
	c.jobs = loop.NewQueue[*job](&c.group, queueLength, c.wake)
	c.nodeJobs = loop.NewQueue[*job](&c.group, queueLength, c.wake)
	c.largeJobs = loop.NewQueue[*job](&c.group, queueLength, c.wake)
	local := int32(-1)
	if o.Config.Node.Broker {
		local = o.NodeID
	}
	c.loop = loopState{epoch: -1, effective: o.Config, sessions: newSessions(o.Config.Controller.SessionTimeout, local)}
	o.Quorum.Watch(c.leadershipChanged)
	return c, nil
}

// leadershipChanged runs on the quorum's goroutine.
func (c *Controller) leadershipChanged() {
	c.stateChanged.Notify()
	c.wake.Wake()
}

// Handle decides a request and returns the answer once it is committed (controller.C4). By then the broker of this process has also applied
// changes that a client asked for. Handle waits while the quorum has no leader. The error wraps a *kerr.Error or comes from ctx.
// kerr.NotController means that another node is active; if this node was deposed during the call, the change may still have been
// made.
func (c *Controller) Handle(ctx context.Context, who Caller, req kmsg.Request) (kmsg.Response, error) {
	if err := c.awaitActive(ctx); err != nil {
		return nil, err
	}
	switch r := req.(type) {
	case *kmsg.DescribeQuorumRequest:
		return c.describeQuorum(ctx, r)
	case *kmsg.BrokerHeartbeatRequest:
		if b := c.opts.Quorum.Image().Broker(r.BrokerID); b != nil && b.Epoch == r.BrokerEpoch {
			c.contacts.record(b, time.Now())
		}
	}
	j := &job{who: who, req: req, done: make(chan struct{})}
	err := c.queueFor(req).Put(ctx, j)
	if errors.Is(err, loop.ErrClosed) {
		return nil, errClosed
	}
	if err == nil {
		err = c.group.Await(ctx, j.done)
	}
	if err == nil {
		err = c.awaitCommit(ctx, j.reply)
	}
	if err != nil {
		return nil, err
	}
	return j.reply.response, nil
}

// queueFor returns the queue of a request. Only a caller with CLUSTER_ACTION gets this far with one of the nodes' requests.
func (c *Controller) queueFor(req kmsg.Request) *loop.Queue[*job] {
	switch req.(type) {
	case *kmsg.BrokerHeartbeatRequest, *kmsg.BrokerRegistrationRequest, *kmsg.AlterPartitionRequest,
		*kmsg.AllocateProducerIDsRequest, *kmsg.AssignReplicasToDirsRequest:
		return c.nodeJobs
	}
	if len(req.AppendTo(nil)) >= largeRequestBytes {
		return c.largeJobs
	}
	return c.jobs
}

// awaitCommit waits until a reply may be sent. It returns the error to send in its place, if any.
func (c *Controller) awaitCommit(ctx context.Context, r reply) error {
	if r.err != nil || r.after == nil {
		return r.err
	}
	if err := c.group.Await(ctx, r.after.done); err != nil {
		return err
	}
	if r.after.err != nil || !r.visible {
		return r.after.err
	}
	return c.opts.Quorum.WaitPublished(ctx, r.after.offset)
}

// awaitActive returns once this node is active, or an error when another one leads, ctx ends or Run has ended.
func (c *Controller) awaitActive(ctx context.Context) error {
	for {
		changed := c.stateChanged.Next()
		l := c.opts.Quorum.Leadership()
		switch {
		case l.Active:
			return nil
		case l.LeaderID != model.NoLeader && l.LeaderID != c.opts.NodeID:
			return errNotActive
		case c.stopped.Load():
			return errClosed
		}
		if err := c.group.Await(ctx, changed); err != nil {
			return err
		}
	}
}

// Run works until ctx ends and then returns nil. It fails if the metadata log belongs to another cluster. It may be called once.
func (c *Controller) Run(ctx context.Context) error {
	if c.running.Swap(true) {
		return errors.New("controller: Run was called before")
	}
	err := c.run(ctx)
	c.stopped.Store(true)
	c.stateChanged.Notify()
	for _, q := range []*loop.Queue[*job]{c.nodeJobs, c.jobs, c.largeJobs} {
		q.Close(func(j *job) { j.finish(reply{err: errClosed}) })
	}
	return err
}

var _ Quorum = (*quorum.Quorum)(nil)

// Backlog returns how many requests wait for the loop, and how many may. It may be called at any time.
func (c *Controller) Backlog() (depth, limit int) {
	return max(c.jobs.Len(), c.largeJobs.Len(), c.nodeJobs.Len()), queueLength
}
