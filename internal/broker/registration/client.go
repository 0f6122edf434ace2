package registration

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/waits"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/replication/isr"
)

// Controller carries requests to the active controller, wherever it runs. It must be safe for concurrent use.
type Controller interface {
	Forward(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// Options are the dependencies of a Client. All are required.
type Options struct {
	NodeID     int32
	Controller Controller
	// Config returns the settings in force.
	Config func() *config.Config
	Logger *zap.Logger
	// Loops runs the background work. The caller waits for it.
	Loops *loop.Group
	Dirs  []*logdir.Dir
	// ProbeDirs is called before replicas are reported. It finds out whether failed logs mean a failed directory, and may block.
	ProbeDirs func()
	// MetadataOffset returns the offset of the cluster image that the broker has applied.
	MetadataOffset func() int64
	// LogEnd answers a query of the controller, if it can. It may block.
	LogEnd func(private.LogEndQuery) (end private.LogEnd, ok bool)
	// RecoveryProgress describes a long recovery of the logs, or returns "". It must not block, and may be nil.
	RecoveryProgress func() string
	// Accepted gets the time at which an accepted heartbeat was sent. It is confirmed if the answer says that the broker serves and knows
	// of its last eviction. Accepted must not block, and may be nil.
	Accepted func(sent time.Time, confirmed bool)
	// Report adds to a heartbeat what the broker reports about itself. It must not block, and may be nil.
	Report func(*kmsg.BrokerHeartbeatRequest)
}

// Client talks to the controller for one broker process. It is safe for concurrent use.
type Client struct {
	o     Options
	info  atomic.Pointer[Info]
	epoch atomic.Int64
	// stopping is set when a controlled shutdown begins (registration.G2).
	stopping      atomic.Bool
	heartbeatHint loop.Hint
	suspicions    atomic.Pointer[[]private.Suspicion]
	tierReport    atomic.Pointer[func() *private.TierReport]
	// failure is the error of the last registration or heartbeat, or nil. waits knows since when they fail.
	failure atomic.Pointer[string]
	waits   waits.Set
	// renewed is when the last accepted registration or heartbeat was sent, or nil.
	renewed atomic.Pointer[time.Time]

	proposals   proposalQueue
	dirReporter dirReporter
	dirFailures dirFailures
	diskFaults  diskFaults
	producerIDs producerIDs
	logEnds     logEndExchange
}

// New returns a Client that is not registered.
func New(o Options) *Client {
	c := &Client{o: o, heartbeatHint: loop.NewHint()}
	c.epoch.Store(-1)
	c.logEnds.asked, c.producerIDs.wanted = loop.NewHint(), loop.NewHint()
	c.proposals.hint, c.dirReporter.hint = loop.NewHint(), loop.NewHint()
	c.proposals.mu.newest, c.dirReporter.mu.queued = map[Leader]*isr.Proposal{}, map[Replica]bool{}
	return c
}

// Start sends ISR changes, directory assignments, log ends and requests for producer ids until ctx ends.
func (c *Client) Start(ctx context.Context) {
	c.o.Loops.Go("ISR changes", func() { c.alterPartitionLoop(ctx) })
	c.o.Loops.Go("directory assignments", func() { c.reportDirsLoop(ctx) })
	c.o.Loops.Go("log ends", func() { c.answerLogEndsLoop(ctx) })
	c.o.Loops.Go("producer ids", func() { c.producerIDsLoop(ctx) })
}

// Epoch returns the broker epoch of the current registration, or -1 before the first one.
func (c *Client) Epoch() int64 { return c.epoch.Load() }

// RegisteredIn reports whether an image holds the registration of this process, as opposed to an earlier process with the same node id.
func (c *Client) RegisteredIn(img *metadata.Image) bool {
	info, b := c.info.Load(), img.Broker(c.o.NodeID)
	return info != nil && b != nil && b.Process == info.Process
}

// requestTimeout bounds one background request. After a timeout it is unknown whether the controller applied it.
const requestTimeout = 5 * time.Second

// ask sends a request to the controller and returns its response as type R.
func ask[R kmsg.Response](ctx context.Context, c *Client, req kmsg.Request) (R, error) {
	resp, err := c.o.Controller.Forward(ctx, req)
	r, ok := resp.(R)
	if err == nil && !ok {
		err = fmt.Errorf("the controller answered %T to %s", resp, kmsg.NameForKey(req.Key()))
	}
	return r, err
}
