package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/statebudget"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/compaction"
	"github.com/kbroker/kbroker/internal/broker/leadercheck"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/broker/repair"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/broker/tiered"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/replication"
	"github.com/kbroker/kbroker/replication/isr"
)

// Options are the dependencies of a Broker. All are required unless noted.
type Options struct {
	NodeID int32
	// Config is the static configuration.
	Config *config.Config
	// Settings is the effective one, which may be ahead of Apply. If it is nil, it follows the images that Apply gets.
	Settings *settings.Effective
	Logger   *zap.Logger
	// Dirs are the claimed log directories, at least one.
	Dirs []*logdir.Dir
	// Files bounds the open files of all partitions together.
	Files      *segment.Cache
	Controller registration.Controller
	// Peers reaches the other brokers; nil when there are none, and then nothing is replicated.
	Peers Peers
	// Transactions may be nil. Transactional batches are then accepted without verification.
	Transactions Transactions
	// AskGroups asks the coordinators on a broker how far groups have read. Only topics that wait for groups need it.
	AskGroups func(ctx context.Context, broker int32, req *private.GroupHoldsRequest) ([]int64, error)
	// Clients follows the consumers of compacted partitions. It may be nil.
	Clients *clients.Tracker
	// ImageChanged is called with each delta once Image shows it. It may be nil.
	ImageChanged func(*metadata.Delta)
	// DataLost is called when a follower has removed committed records. It must not block, and may be nil.
	DataLost func(dataloss.Event)
	// LossesSaved reports whether all that DataLost was told is durable. Nil means always.
	LossesSaved func() bool
	// ScrubMetadata verifies the metadata log in a scrub of all topics; see private.ScrubRequest. It may be nil.
	ScrubMetadata func(ctx context.Context, controllers bool) []private.ScrubFinding
	// TierStore is nil if the broker has no tiered storage.
	TierStore tier.Store
	// ProposeRecord sends the controller a record of a RestoreMetadata request. It may be nil.
	ProposeRecord func(context.Context, metadata.Record) error
	// BeforeTierVerdict is stamps.Options.BeforeVerdict, and TierExisted answers tier.Origin.TierExisted. Both may be nil.
	BeforeTierVerdict func(context.Context) error
	TierExisted       func(tier model.UUID) bool
	// CacheFS has remote.log.cache.dir. It may be nil if that is not set.
	CacheFS vfs.FS
	// ClockTrusted implements Broker.ClockTrusted. Nil trusts the clock.
	ClockTrusted func(now time.Time) bool
	// RetentionTime returns the time by which retention deletes records. Nil stands for time.Now.
	RetentionTime func() time.Time
	// Budget is the memory that producer ids share with other state. It may be nil.
	Budget *statebudget.Budget
	// Staleness refuses clients while the broker may have been replaced without its knowledge. It may be nil.
	Staleness *staleness.Guard
	// Lease says whether a write with acks=1 may be answered before its commit. It may be nil.
	Lease *staleness.Lease
	// Scheduler runs the loops; nil in production.
	Scheduler loop.Scheduler
}

// Broker hosts the replicas of one node. Create it with New, Start it, Apply every change of the cluster image, and Close it. Its methods
// are safe for concurrent use unless noted.
type Broker struct {
	o      Options
	log    *zap.Logger
	image  atomic.Pointer[metadata.Image] // fully applied
	newest atomic.Pointer[metadata.Image] // the image being applied, or else the same
	gate   imageGate
	// topicDefaults is the configuration in newest. Topics take their defaults from it and not from Config, because
	// min.insync.replicas must change in step with the roles; see raiseMinInSync.
	topicDefaults atomic.Pointer[config.Config]
	topicParser   topicParser
	hidden        atomic.Pointer[hiddenImage] // caches the result of ImageForClients
	// applying is held while the hosted replicas change, by Apply and by logWorkLoop.
	applying sync.Mutex
	work     logWork
	// unannounced is what the coordinators have yet to be told. It belongs to applying.
	unannounced []leadership
	rareLog     *zap.Logger

	producers producerLimit
	syncs     syncPolicy

	byName sync.Map // topic name -> *hostedTopic
	byID   sync.Map // topic id -> *hostedTopic

	store        *logstore.Store
	registration *registration.Client
	compactor    *compaction.Compactor
	tiered       *tiered.Service
	filterMemory *readfilter.Memory
	leaderCheck  *leadercheck.Checker
	leaseWaits   leaseWaits
	reports      reports
	coordinators map[string]Coordinator
	fetchers     *replication.Fetchers // nil without peers
	// assigning is held while roles are read and passed to the fetchers, so that an older role never replaces a newer one.
	assigning sync.Mutex

	owners      sync.Map // topic name -> coordinator.Owner
	markerOrder markerOrder

	shared     replica.Shared
	throttles  throttles
	background *throttle.Background
	stats      stats
	repairs    *repair.Service

	loops  loop.Group
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
}

var _ DataPlane = (*Broker)(nil)

// New returns a broker that hosts nothing yet. It fails if no log directory can be read.
func New(o Options) (*Broker, error) {
	b := &Broker{o: o, log: o.Logger, loops: loop.Group{Scheduler: o.Scheduler}}
	b.rareLog = logging.Limit(o.Logger, time.Minute, 1)
	b.producers.max, b.producers.arrived = o.Config.Log.MaxProducerIDs(), loop.NewHint()
	b.producers.share = o.Budget.Share(o.Config.Log.ProducerIDs, config.ProducerIDBytes, b.producers.count.Load)
	b.work.added = loop.NewHint()
	b.leaseWaits = leaseWaits{b: b, parked: loop.NewHint()}
	b.reports.init(b)
	b.syncs.strictest = noFlush
	b.topicDefaults.Store(o.Config)
	b.image.Store(metadata.Empty())
	b.newest.Store(metadata.Empty())
	if o.Settings == nil {
		b.o.Settings = settings.New(o.Config, o.NodeID, b.newest.Load)
	}
	if o.RetentionTime == nil {
		b.o.RetentionTime = time.Now
	}
	b.background = b.newBackground()
	b.repairs = b.newRepairs()
	b.stats.syncTimes = newSyncTimes()
	var err error
	b.store, err = logstore.New(logstore.Options{Dirs: o.Dirs, Files: o.Files, Config: b.Config, Logger: b.log.Named("storage"), Loops: &b.loops, DirFailed: b.dirFailed,
		Background: b.background, Damaged: logDamaged, ClockTrusted: b.ClockTrusted, SyncTimes: b.stats.syncTimes, InUse: b.hosts,
		LossesSaved: o.LossesSaved, ProducersAdded: b.producers.added})
	if err != nil {
		return nil, err
	}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.registration = registration.New(registration.Options{
		NodeID: o.NodeID, Controller: o.Controller, Config: b.Config, Logger: b.log, Loops: &b.loops, Dirs: o.Dirs,
		ProbeDirs: b.store.ProbeDirs, MetadataOffset: func() int64 { return b.Image().Offset() },
		LogEnd: b.logEnd, RecoveryProgress: b.store.RecoveryProgress, Accepted: o.Lease.HeartbeatAccepted, Report: b.reports.attach,
	})
	b.shared = replica.Shared{
		NodeID: o.NodeID, Logger: b.log, Image: b.newest.Load, Controller: b.registration,
		Stragglers: &b.stats.stragglers, SyncsTransactions: &b.syncs.transactions,
		ISR: isr.Options{Self: o.NodeID, SelfEpoch: b.Epoch, Lag: o.Config.Replication.LagTimeMax, Base: time.Now(),
			Cluster: members{b}, Barred: members{b}.barred, Slow: members{b}.slow},
	}
	b.tiered, b.filterMemory = b.newTiered(), readfilter.NewMemory()
	b.compactor, b.leaderCheck = b.newCompactor(), b.newLeaderCheck()
	if o.Peers != nil {
		b.fetchers = replication.New(replication.Options{
			NodeID: o.NodeID, Epoch: b.Epoch, Config: func() *config.Replication { return &b.Config().Replication },
			Peers: o.Peers, Logger: o.Logger.Named("replication"), Truncated: b.store.Checkpoint, Scheduler: o.Scheduler,
			CommittedTruncated: b.truncationReporter(), ExtendedSessions: b.hasExtendedSessions, Link: o.Peers.Link,
		})
	}
	return b, nil
}

// Start starts the background work. Call it once, before the first Apply. The coordinators, by the name of their topic, learn of
// leadership changes. They are passed here because they are built on CoordinatorLog. The map may be nil.
func (b *Broker) Start(coordinators map[string]Coordinator) {
	b.coordinators = coordinators
	b.store.Start(b.ctx)
	b.registration.Start(b.ctx)
	b.compactor.Start(b.ctx)
	b.loops.Go("creation and deletion of logs", func() { b.logWorkLoop(b.ctx) })
	b.loops.Go("reopening of logs", func() { b.reopenLoop(b.ctx) })
	b.loops.Go("in-sync replicas", func() { b.shrinkISRLoop(b.ctx) })
	b.loops.Go("count of producer ids", func() { b.recountLoop(b.ctx) })
	if b.o.Lease != nil {
		b.loops.Go("writes that wait for the lease", func() { b.leaseWaits.run(b.ctx) })
	}
	b.tiered.Start()
	b.repairs.Start(b.ctx)
}

// Close fails the waiting requests and closes every log. It reports which directories need no recovery at the next start. The caller
// closes the directories.
func (b *Broker) Close() (clean map[*logdir.Dir]bool, err error) {
	b.stop()
	b.applying.Lock()
	defer b.applying.Unlock()
	b.work.takeUnwanted().dispose(b.store) // the next start would keep them as strays
	return b.store.Close()
}

// stop ends everything that uses the logs.
func (b *Broker) stop() {
	if b.fetchers != nil {
		b.fetchers.Close()
	}
	b.cancel()
	b.work.advanced.Notify()
	b.tiered.Tiers.Close()
	b.leaderCheck.Close()
	b.loops.Wait()
	b.repairs.Close()
	for r := range b.replicas {
		r.retire()
	}
}

// Config returns the effective configuration, including dynamic settings.
func (b *Broker) Config() *config.Config { return b.o.Settings.Current() }

// Image returns the last cluster image that was fully applied (broker.B2).
func (b *Broker) Image() *metadata.Image { return b.image.Load() }

// Registration returns the broker's link to the controller. The caller registers the broker through it after Start.
func (b *Broker) Registration() *registration.Client { return b.registration }

// Epoch returns the broker epoch of the current registration, or -1 before the first one.
func (b *Broker) Epoch() int64 { return b.registration.Epoch() }

// ClockTrusted reports whether data may be deleted because of its age at now, which must be an unchanged result of time.Now.
// It takes no lock. A caller that is refused asks again at its next check, and need not report it.
func (b *Broker) ClockTrusted(now time.Time) bool {
	return b.o.ClockTrusted == nil || b.o.ClockTrusted(now)
}
