package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/sharefetch"
	"github.com/kbroker/kbroker/internal/console"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/coordinator/group"
	"github.com/kbroker/kbroker/internal/coordinator/share"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/internal/security/quota"
	"github.com/kbroker/kbroker/internal/server"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/txncoord"
)

// Options configures a Node.
type Options struct {
	Config *config.Config
	FS     vfs.FS
	// Listen opens a socket; net.Listen in production.
	Listen func(network, address string) (net.Listener, error)
	// Dial opens a connection to another node. Nil means net.Dialer.
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *zap.Logger
	// Command is how the banner's reader runs this program in a shell. Empty means kbroker.
	Command string
	// Banner receives a short summary for the person who starts the node. Nil prints none.
	Banner  io.Writer
	Version string
	// Registry takes the metrics; nil makes a new one.
	Registry *prometheus.Registry
}

// Node is a running kbroker. Start makes one, Stop ends it.
type Node struct {
	o    Options
	log  *zap.Logger
	cfg  atomic.Pointer[config.Config]
	dirs []*logdir.Dir
	// combined is the configuration of a split node with both roles. Otherwise it is nil.
	combined *config.Config
	// hosted is the controller that a split node has taken over. hostFailure is why it cannot.
	hosted      atomic.Pointer[Node]
	hostFailure atomic.Pointer[error]
	// separateMetadataDir holds the metadata log if none of dirs does. Otherwise it is nil.
	separateMetadataDir *logdir.Dir
	files               *segment.Cache

	// process identifies this start. The broker registers with it.
	process model.UUID
	// clusterID points to an empty string until the node knows its cluster.
	clusterID atomic.Pointer[string]

	// These fields connect the node to the controllers. quorum, controller and controllerServer are nil unless it is one.
	directory        *controlnet.Directory
	pool, own        *peer.Pool // pool carries forwarded requests, own this node's
	surveys          *peer.Pool // asks the controllers which program they run
	router           *controlnet.Router
	metadata         clusterLog
	kraft            *follow.Follower      // nil if the node is a controller
	transport        *controlnet.Transport // nil unless the node is a controller
	quorum           *quorum.Quorum
	controller       *controller.Controller
	controllerServer *server.Server
	refusals         struct {
		sync.Mutex
		by map[int32]bool
	}

	// These fields serve clients. They are nil unless the node is a broker.
	broker *broker.Broker
	groups *group.Coordinator
	txns   *txncoord.Coordinator
	quotas *quota.Manager
	server *server.Server
	// brokerPool carries requests to other brokers. Their listener may be secured differently from the controllers'.
	brokerPool  *peer.Pool
	shares      *sharefetch.Manager
	shareStates *share.Coordinator

	console      *console.Console
	consoleURL   string
	certificates *certificates
	audit        *authorizer.Audit
	sasl         saslSetup
	problems     problemSources
	losses       *dataloss.Journal
	diskFaults   diskFaults
	// obstacle, if set, says what the start is waiting for.
	obstacle atomic.Pointer[func() string]
	// sockets and controllerSockets are open, and belong to the node until a server takes them over.
	sockets, controllerSockets []server.Listener
	ready, caughtUp            atomic.Bool

	// loops counts the components that run until cancel is called.
	loops  sync.WaitGroup
	cancel context.CancelFunc
	failed chan error              // the first component that ended on its own
	abort  context.CancelCauseFunc // ends a start that cannot succeed any more
}

// Start brings a node up and returns once it serves clients. On error nothing is left running.
func Start(ctx context.Context, o Options) (*Node, error) {
	n := newNode(o)
	if o.Dial == nil {
		n.o.Dial = defaultDial
	}
	if o.Registry == nil {
		n.o.Registry = prometheus.NewRegistry()
		n.o.Registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	n.quotas = n.newQuotas()
	begin := time.Now()
	ctx, n.abort = context.WithCancelCause(ctx)
	if err := n.start(ctx); err != nil {
		cause := context.Cause(ctx)
		stopped := n.stop(false)
		if errors.Is(err, quorum.ErrClosed) {
			cause = context.Cause(ctx) // the failed component has reported its cause by now
		}
		if cause != nil && !errors.Is(ctx.Err(), cause) {
			err = cause // the rest is a consequence
		}
		return nil, errors.Join(err, stopped)
	}
	n.ready.Store(true)
	n.checkOwnUsers()
	n.releaseStartupMemory()
	n.log.Info("Transitioning from RECOVERY to RUNNING", zap.Int32("node", o.Config.Node.ID), zap.Duration("took", time.Since(begin)))
	return n, nil
}

func newNode(o Options) *Node {
	n := &Node{o: o, log: leveledLogger(o), failed: make(chan error, 1), process: model.NewUUID()}
	n.cfg.Store(o.Config)
	n.clusterID.Store(new(string))
	return n
}

// manyPartitions is the count from which a start leaves more garbage than live data.
const manyPartitions = 1000

// releaseStartupMemory returns garbage to the system. Reading the metadata log and opening the partitions takes twice the
// memory that stays in use, and an idle node would keep the rest for ever.
func (n *Node) releaseStartupMemory() {
	if n.metadata.Image().PartitionCount() >= manyPartitions {
		debug.FreeOSMemory()
	}
}

func (n *Node) start(ctx context.Context) error {
	var run context.Context
	run, n.cancel = context.WithCancel(context.Background())
	steps := []func() error{
		n.reunite,
		n.detectSplit,
		func() error { return n.loadCertificates(run) },
		func() error { return n.startSASL(run) },
		func() error { return offline.Resume(n.o.FS, n.o.Config.Node.MetadataLogDir) },
		n.openDirs,
		n.prepareShortages,
		n.openSockets, // early, so that a port in use is reported before anything is written
		n.findCluster,
		func() error { return n.openLossJournal(run) },
		n.startConsole,
		n.banner,
		func() error { return n.awaitHandover(ctx) },
		func() error { return n.awaitRecovery(ctx) },
		func() error { return n.checkMovedController(ctx) },
		func() error { return n.startControl(run) },
		func() error { return n.hostController(run) },
		n.registerClusterMetrics,
		func() error { return n.joinCluster(ctx, run) },
	}
	if n.o.Config.Node.Broker {
		steps = append(steps,
			n.leaveKRaft,
			n.claimMetadataDir,
			n.keepKafkaOut,
			func() error { return n.checkBrokerIdentity(ctx) },
			func() error { return n.startBroker(run) },
			n.registerLagMetrics,
			func() error { return n.register(ctx, run) },
			n.startServer)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	n.startBackground(run)
	return nil
}

// run starts a component's loop. An error from it takes the node down.
func (n *Node) run(name string, loop func() error) {
	n.loops.Add(1)
	go func() {
		defer n.loops.Done()
		if err := loop(); err != nil {
			n.fail(fmt.Errorf("%s: %w", name, err))
		}
	}()
}

// fail aborts the start or reports the error through Failed. It does not block.
func (n *Node) fail(err error) {
	n.abort(err)
	select {
	case n.failed <- err:
	default: // the first cause is the one to report
	}
}

func newRand() *mathrand.Rand {
	var seed [16]byte
	_, _ = rand.Read(seed[:]) // documented never to fail
	return mathrand.New(mathrand.NewPCG(binary.NativeEndian.Uint64(seed[:]), binary.NativeEndian.Uint64(seed[8:])))
}

// Failed yields an error when a component ends on its own; the node should be stopped then.
func (n *Node) Failed() <-chan error { return n.failed }
