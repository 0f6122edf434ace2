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
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/base/problem"
	"github.com/kbroker/kbroker/internal/base/statebudget"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/erasure"
	"github.com/kbroker/kbroker/internal/broker/firststart"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/broker/sharefetch"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/console"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/coordinator/group"
	"github.com/kbroker/kbroker/internal/coordinator/readers"
	"github.com/kbroker/kbroker/internal/coordinator/share"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/internal/node/clocks"
	"github.com/kbroker/kbroker/internal/node/disks"
	"github.com/kbroker/kbroker/internal/node/health"
	"github.com/kbroker/kbroker/internal/node/links"
	"github.com/kbroker/kbroker/internal/node/logoutput"
	"github.com/kbroker/kbroker/internal/node/monitoring"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/node/schemas"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/internal/security/nodeauth"
	"github.com/kbroker/kbroker/internal/security/quota"
	"github.com/kbroker/kbroker/internal/server"
	"github.com/kbroker/kbroker/internal/server/hostname"
	"github.com/kbroker/kbroker/internal/server/sockets"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft/offline"
	"github.com/kbroker/kbroker/internal/takeover/live"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/restore"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/txncoord"
)

// Options configures a Node.
type Options struct {
	Config *config.Config
	FS     vfs.FS
	// HostName is the result of ChooseHostName. Without it, listeners without a host advertise what hostname prints.
	HostName *hostname.Choice
	// Listen opens a socket; net.Listen in production.
	Listen func(network, address string) (net.Listener, error)
	// Reserve keeps a port for a later Listen; sockets.Reserve in production. Nil means sockets.ReserveByListening.
	Reserve sockets.ReserveFunc
	// Dial opens a connection to another node. Nil means peer.DialTCP.
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *zap.Logger
	// LogOutput is where Logger writes. The node reports the lines that it drops. It may be nil.
	LogOutput *logoutput.Output
	// Command is how the banner's reader runs this program in a shell. Empty means kbroker.
	Command string
	// Banner receives a short summary for the person who starts the node. Nil prints none.
	Banner  io.Writer
	Version string
	// Registry takes the metrics; nil makes a new one.
	Registry monitoring.Registry
	// FileLimit is how many files and connections the node may have open. 0 means RLIMIT_NOFILE.
	FileLimit int
	// TierStore replaces the store that remote.log.storage.url names. It is for tests.
	TierStore objectstore.Store
	// ClockSkew is clocks.Options.Skew. It is for tests.
	ClockSkew func() time.Duration

	// hostAuditLog is set for a controller that runs inside another node.
	hostAuditLog *auditlog.Log
}

// Node is a running kbroker. Start makes one, Stop ends it.
type Node struct {
	o   Options
	log *zap.Logger
	// process identifies this start. The broker registers with it.
	process  model.UUID
	settings *settings.Effective
	// metadata is nil until the node has opened its log or begun to fetch it. images leads to the newest image at any time.
	metadata clusterLog
	images   atomic.Pointer[func() *metadata.Image]

	disks       *disks.Set
	diskWatcher *disks.Watcher
	files       *segment.Cache
	sockets     sockets.Set

	certificates *nodeauth.Certificates
	sasl         *nodeauth.SASL
	audit        *authorizer.Audit
	auditLog     *auditlog.Log
	quotas       *quota.Manager

	// tierStore and rollback are nil unless the node is a broker with tiered storage.
	tierStore *holder.Holder
	rollback  *restore.RollbackCheck

	links    *links.Links
	lease    *staleness.Lease
	clock    *clocks.Guard
	surveys  *peer.Pool // reaches controllers, also those that wait for a handover
	takeover *live.Takeover
	recovery *recovery.Startup
	// combined is the configuration of a split node with both roles, and hosted the controller that it has taken over.
	combined *config.Config
	hosted   atomic.Pointer[Node]

	// These fields are nil unless the node is a controller.
	transport        *controlnet.Transport
	quorum           *quorum.Quorum
	controller       *controller.Controller
	controllerServer *server.Server

	// These fields are nil unless the node is a broker.
	broker      *broker.Broker
	staleness   *staleness.Guard
	stateBudget *statebudget.Budget
	groups      *group.Coordinator
	txns        *txncoord.Coordinator
	shares      *sharefetch.Manager
	readers     *readers.Service
	erasure     *erasure.Service
	shareStates *share.Coordinator
	server      *server.Server
	serving     atomic.Pointer[server.Server] // server, for the parts that start before it

	health     *health.Health
	progress   *health.Progress
	problems   problem.List
	losses     *dataloss.Journal
	console    *console.Console
	consoleURL string

	// These fields are nil unless the node serves the schema registry.
	schemaListener *schemas.Listener
	schemaMemory   *memory.Budget
	schemas        *registry.Registry

	// loops counts the components that run until running ends.
	loops   sync.WaitGroup
	running context.Context
	cancel  context.CancelFunc
	failed  chan error              // the first component that ended on its own
	abort   context.CancelCauseFunc // ends a start that cannot succeed any more
}

// Start brings a node up and returns once it serves clients. On error nothing is left running.
func Start(ctx context.Context, o Options) (*Node, error) {
	begin := time.Now()
	if o.Dial == nil {
		o.Dial = peer.DialTCP
	}
	if o.Reserve == nil {
		o.Reserve = sockets.ReserveByListening(o.Listen)
	}
	if o.Registry == nil {
		o.Registry = prometheus.NewRegistry()
		o.Registry.MustRegister(collectors.NewGoCollector(),
			collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	o.Registry = monitoring.SkipStalled(o.Registry)
	o.Logger = leveledLogger(o)
	own, err := live.Roles(o.FS, o.Config, o.Logger)
	if err != nil {
		return nil, err
	}
	var combined *config.Config
	if own != o.Config {
		combined, o.Config = o.Config, own
	}
	o.Config = o.HostName.Apply(o.Config)
	n := newNode(o, o.HostName.Apply(combined))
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
	n.health.Started.Store(true)
	n.sasl.CheckOwnUsers()
	n.releaseStartupMemory()
	n.log.Info("Transitioning from RECOVERY to RUNNING", zap.Int32("node", o.Config.Node.ID),
		zap.Duration("took", time.Since(begin)))
	return n, nil
}

// newNode builds what needs no I/O.
func newNode(o Options, combined *config.Config) *Node {
	n := &Node{o: o, log: o.Logger, combined: combined, failed: make(chan error, 1), process: model.NewUUID()}
	n.progress = &health.Progress{NodeID: o.Config.Node.ID, Logger: n.log}
	n.schemaMemory = memory.NewBudget(o.Config.SchemaRegistry.MaxParseBytes())
	n.lease = staleness.NewLease(o.Config, n.image)
	n.running, n.cancel = context.WithCancel(context.Background())
	empty := metadata.Empty()
	n.useImages(func() *metadata.Image { return empty })
	n.settings = settings.New(o.Config, o.Config.Node.ID, n.image)
	n.disks, n.files = disks.New(o.FS, o.Config, n.log), disks.NewFileCache(o.FileLimit)
	n.diskWatcher = disks.NewWatcher(n.disks, n.image)
	// Connections leave some descriptors to the logs, which could not work without any.
	free := sockets.FreeFiles(n.files.CloseSpare)
	n.o.Listen, n.o.Dial = free.Listen(o.Listen), free.Dial(o.Dial)
	n.quotas = quota.New(quota.Options{Config: o.Config.Quotas, Logger: n.log.Named("quotas")})
	o.Registry.MustRegister(n.quotas, o.LogOutput.Collector())
	n.problems.Add(func() []model.Problem { return o.LogOutput.Problems(o.Config.Node.ID) })
	return n
}

// image returns the newest metadata that the node has. Its subscribers may not have applied them yet.
func (n *Node) image() *metadata.Image { return (*n.images.Load())() }

func (n *Node) useImages(source func() *metadata.Image) { n.images.Store(&source) }

// manyPartitions is the count from which a start leaves more garbage than live data.
const manyPartitions = 1000

// releaseStartupMemory returns garbage to the system. Reading the metadata log and opening the partitions takes twice the
// memory that stays in use, and an idle node would keep the rest for ever.
func (n *Node) releaseStartupMemory() {
	if n.image().PartitionCount() >= manyPartitions {
		debug.FreeOSMemory()
	}
}

// start runs the steps in order. After a failure, stop undoes those that have run (node.N2).
func (n *Node) start(ctx context.Context) error {
	defer n.progress.Watch()()
	steps := slices.Concat(n.localSteps(), n.clusterSteps(ctx))
	if n.o.Config.Node.Broker {
		steps = append(steps, n.brokerSteps(ctx)...)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	// No client waits for these. Retry reads the name that Compare has settled, and the background tasks use the broker and its server.
	n.spawn(n.o.HostName.Retry)
	n.startBackground()
	return nil
}

// localSteps wait for no other node. They come first, so that a mistake on this machine ends the start at once, and not after minutes.
func (n *Node) localSteps() []func() error {
	return []func() error{
		n.announce("it is opening its directories, key stores and listeners; if that lasts, check its disks"),
		// This comes before anything is created, so that a node that must not begin empty leaves nothing behind (firststart.F3).
		func() error { return firststart.Check(n.o.FS, n.o.Config) },
		// Every server is built with these two, and a bad key store is reported before the directories are opened.
		n.openAuditLog,
		n.loadCredentials,
		// The steps below write to the directories, so they need the locks. A second process with the same directories stops here.
		n.openDisks,
		// A port in use is reported before the next step writes a cluster id. ports.go explains when the ports open and close.
		func() error { return n.sockets.Open(&n.o.Config.Node, n.o.Listen, n.o.Reserve) },
		// This builds the links, health, takeover and recovery, which the console and all later steps use.
		n.prepareCluster,
		// The console offers schemas only if this listener exists when it is built.
		n.listenForSchemas,
		// The controller and the broker report losses to it from their first moment. Earlier ones show in the first scrape.
		n.openLossJournal,
		// From here on a start can wait for a long time, and /readyz has to say for what.
		n.startConsole,
		// The addresses are known now, and the person who has started the node sees them even if it then waits.
		n.banner,
	}
}

// clusterSteps end with current metadata.
func (n *Node) clusterSteps(ctx context.Context) []func() error {
	return []func() error{
		n.announce("it is waiting to take over from Apache Kafka's controllers; kbroker takeover status shows the next step"),
		// The successor of a Kafka controller has no metadata log of its own until the handover has made one.
		func() error { return n.takeover.AwaitHandover(ctx, n.serveHandover, n.admitsEarly()) },
		n.announce("it is reading its metadata log; if that lasts, check the disk of metadata.log.dir"),
		// The steps below tell other nodes this one's address. Had it not saved its name by then, a later start would take it
		// from the registration, and keep a guess for ever.
		func() error { n.o.HostName.Save(); return nil },
		// After kbroker recover, this replaces the metadata log and the cluster id, so nothing may have opened that log yet.
		func() error { return n.recovery.Await(ctx) },
		// An open quorum calls the addresses in its log. For the copy of a controller, those are the original cluster's.
		func() error { return n.recovery.CheckMovedController(ctx) },
		// The metadata come through the quorum. A voter has to answer before it waits for them, or no majority could form.
		n.startControl,
		n.announce("it is looking for the cluster; start the controllers if they have stopped, and check their addresses in its configuration"),
		// Until this returns, n.image may be empty or out of date, so every step that decides by the metadata follows it.
		func() error { return n.joinCluster(ctx) },
		// Only the metadata tell the level. No log is open yet, so a node that waits here can still go back to its earlier release.
		func() error { return n.awaitMigration(ctx) },
		// This reads the broker's previous registration, which register replaces.
		func() error { return n.o.HostName.Compare(ctx, n.image().Broker(n.o.Config.Node.ID)) },
		// The metadata name the peers. A node without them would believe that it is alone, and trust any clock.
		n.compareClocks,
	}
}

// brokerSteps end with a broker that serves clients.
func (n *Node) brokerSteps(ctx context.Context) []func() error {
	return []func() error{
		n.announce(registration.OpeningLogs),
		// The metadata say whether the directories must stay readable for Apache Kafka. That is settled before a log is opened.
		n.prepareLogs,
		// startBroker sets aside or deletes the logs that the metadata do not list, so metadata that have gone back in time, or
		// are another cluster's, are refused first. So is a copy of a broker, which would register in place of the original.
		func() error { return n.recovery.CheckBroker(ctx, n.image()) },
		// The broker is built with the store and with the check for a rollback.
		n.openTierStore,
		// This subscribes the broker to the metadata, and so begins to open the logs. The broker owns the client that registers it.
		n.startBroker,
		// This needs that client, and comes before register so that the first heartbeat describes the store.
		n.reportTierStore,
		n.announce("it is checking the object store, and goes on without it after a few seconds"),
		// Once it is unfenced the broker can lead. By then it should know whether the store has later records than the metadata.
		func() error { n.rollback.Await(ctx); return nil },
		// This returns when the logs are open and the broker is unfenced. Until then, it would have to refuse clients.
		func() error { return n.register(ctx) },
		// After a restart of the whole cluster, tiered topics refuse writes until it is known that this was no restore. The first
		// clients should not meet that refusal.
		func() error { n.broker.AwaitTierVerdict(ctx); return nil },
		n.announce("it is opening its listeners for clients; if that lasts, check the disk of its key stores"),
		// Clients are admitted last, when every API can be served (node.N1).
		n.startServer,
	}
}

// announce returns a step that describes the following ones to the operator.
func (n *Node) announce(description string) func() error {
	return func() error {
		n.progress.Starting(func() string { return description })
		return nil
	}
}

func (n *Node) openDisks() error {
	err := offline.Resume(n.o.FS, n.o.Config.Node.MetadataLogDir)
	if err == nil {
		err = n.disks.Open(admitsKafkaDirs(n.o))
	}
	if err == nil {
		n.disks.PrepareShortages(n.files)
	}
	return err
}

// admitsKafkaDirs reports whether the node may open directories of Apache Kafka. The takeover then decides on them.
func admitsKafkaDirs(o Options) bool {
	return !o.Config.Node.Controller || live.SucceedsKafka(o.FS, &o.Config.Node)
}

// prepareCluster builds the components that deal with other nodes, and reads the cluster id from the directories.
func (n *Node) prepareCluster() error {
	c := n.o.Config
	dialer := nodeauth.Dialer{Config: c, Dial: n.o.Dial, Certificates: n.certificates, SASL: n.sasl}
	n.links = links.New(links.Options{
		Config: c, Peer: dialer.PeerOptions, ClusterID: n.disks.ClusterID, Image: n.image, Logger: n.log,
		SavedControllers: func() []string { return n.recovery.SavedControllers() },
	})
	n.clock = clocks.New(clocks.Options{
		NodeID: c.Node.ID, Peers: n.links.ClockPeers, Ask: n.links.AskTime, Skew: n.o.ClockSkew, Logger: n.log,
	})
	n.surveys = handover.NewPool(n.links.ToControllers())
	n.health = health.New(health.Options{
		Config: n.settings.Current, Image: n.image, Disks: n.disks, Quorum: func() *quorum.Quorum { return n.quorum },
		Leader: n.quorumLeader, Voters: n.links.Voters, Pool: n.surveys, Problems: &n.problems, Progress: n.progress, Logger: n.log,
		Watcher: n.diskWatcher, Outdated: func() bool { return n.broker.Registration().Outdated() },
		SessionError: func() error { return n.broker.Registration().SessionError() },
	})
	n.health.Brief.Add(n.certificates.Problems)
	n.health.Brief.Add(n.links.NameProblems)
	n.problems.Add(n.links.NameProblems)
	n.spawn(func(ctx context.Context) { health.LogProblems(ctx, n.problems.Problems, n.log) })
	n.takeover = live.New(live.Options{
		FS: n.disks.FS(), Config: c, Combined: n.combined, Dirs: n.disks.Logs, Peer: n.links.ToControllers(),
		Surveys: n.surveys, Cluster: takeoverView{n.links, n}, Logger: n.log,
	})
	n.recovery = &recovery.Startup{
		FS: n.disks.FS(), Config: c, Process: n.process, Disks: n.disks, Links: n.links, Listeners: n.sockets.Registered,
		Serve: n.serveRecovery, Obstacle: &n.health.Obstacle, Logger: n.log,
	}
	if recovery.Pending(n.disks) {
		return nil
	}
	return n.disks.FindCluster()
}

// openLossJournal makes the losses that this node sees known to health and to Prometheus.
func (n *Node) openLossJournal() error {
	n.losses = dataloss.Open(n.disks.FS(), n.o.Config.Node.MetadataLogDir, n.o.Config.Node.ID, n.log)
	n.problems.Add(n.losses.Problems)                               // mutant: hide-loss
	n.o.Registry.MustRegister(monitoring.Losses{Journal: n.losses}) // mutant: uncounted-loss
	n.spawn(n.losses.Run)
	return nil
}

// run starts a component's loop, which must end with its context. An error from it takes the node down.
func (n *Node) run(name string, loop func(context.Context) error) {
	n.spawn(func(ctx context.Context) {
		if err := loop(ctx); err != nil {
			n.fail(fmt.Errorf("%s: %w", name, err))
		}
	})
}

// spawn is run for a loop that cannot fail.
func (n *Node) spawn(loop func(context.Context)) { n.loops.Go(func() { loop(n.running) }) }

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

// Ready returns nil while the node can serve, and otherwise the reason; see health.Health.Ready.
func (n *Node) Ready() error { return n.health.Ready() }
