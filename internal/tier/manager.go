package tier

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/manifest"
)

// roundWorkers is how many partitions have their round at a time. A round makes only small requests.
const roundWorkers = 16

// Rounds of a lower rank run first. After a start every replica wants one, but clients wait only for some leaders. The schema registry
// comes before those, because the clients of all topics may need it.
const (
	rankUpkeep int64 = -iota
	rankClientsWait
	rankRegistryWaits
)

// Store is the cluster's store.
type Store interface {
	objectstore.Store
	// Owner identifies the cluster in manifests. It is known once a request has succeeded.
	Owner() model.UUID
	// Responsive is false while the store fails or hangs.
	Responsive() bool
}

// Stamps is the broker's stamps.Keeper.
type Stamps interface {
	BeforeChange(context.Context) error
	UnansweredSince() time.Time
}

// Options are the dependencies of a Manager.
type Options struct {
	NodeID int32
	// Store is nil if the broker has none. Its tiered replicas then keep all they have, and report a problem.
	Store Store
	// Config returns the settings in force.
	Config func() *config.Tier
	Logger *zap.Logger
	// ClockTrusted reports whether objects that no manifest lists may be deleted for their age.
	ClockTrusted func(now time.Time) bool
	// RetentionTime returns the time by which retention deletes records. While it is zero, nothing is old.
	RetentionTime func() time.Time
	// Cluster returns what the newest metadata say about the store. It may be nil.
	Cluster func() metadata.TierStore
	// Reelect asks the controller for a later leader epoch.
	Reelect func(context.Context, model.TopicPartition, Reelection) error
	// Image returns the newest metadata, and Propose sends the controller a record.
	Image   func() *metadata.Image
	Propose func(context.Context, metadata.Record) error
	Stamps  Stamps
	// GaveUp takes the offsets from from up to to that Partition.GiveUp has lost. It may be nil.
	GaveUp func(tp model.TopicPartition, from, to int64)
	// Scheduler is nil in production.
	Scheduler loop.Scheduler
	// Paging and BlockBytes are zero in production.
	Paging     manifest.Paging
	BlockBytes int64
}

// Manager does the work of all tiered replicas of a broker. It has no goroutine before the first Open. It is safe for
// concurrent use.
type Manager struct {
	o Options
	// rareLog is for failures, because an outage of the store affects every partition.
	rareLog                          *zap.Logger
	loops                            loop.Group
	ctx                              context.Context // ends with Close
	cancel                           context.CancelFunc
	rounds, transfers, verifications *loop.WorkQueue[*Partition]
	reelections                      *loop.WorkQueue[*Partition]
	began                            time.Time
	pace                             throttle.Pace
	marksDue                         loop.Hint
	// lastAnswer is when the bucket has last answered the read of a manifest or the listing of a recovery, or nil.
	lastAnswer atomic.Pointer[time.Time]
	// hasClosed is set while mu.partitions may have closed ones.
	hasClosed atomic.Bool
	stats     stats
	flights   flights

	mu struct {
		sync.Mutex
		started bool
		// partitions is in the order of Open, so that a simulated run is repeatable.
		partitions []*Partition
	}
}

// New returns a Manager without partitions.
func New(o Options) *Manager {
	m := &Manager{o: o, rareLog: logging.Limit(o.Logger, time.Minute, 3), began: time.Now(), marksDue: loop.NewHint()}
	m.loops.Scheduler = o.Scheduler
	m.ctx, m.cancel = context.WithCancel(context.Background())
	uploads := func() int { return int(o.Config().Uploads) }
	m.rounds = m.newQueue("tier upkeep", func() int { return roundWorkers }, (*Partition).round)
	m.transfers = m.newQueue("tier uploads", uploads, (*Partition).transfer)
	m.verifications = m.newQueue("tier verification", uploads, func(p *Partition) { p.local.verifyOne() })
	m.reelections = m.newQueue("tier reelections", func() int { return roundWorkers }, (*Partition).skipEpochs)
	return m
}

func (m *Manager) newQueue(name string, workers func() int, run func(*Partition)) *loop.WorkQueue[*Partition] {
	topic := func(p *Partition) string { return p.name.Topic }
	return loop.NewWorkQueue(&m.loops, loop.WorkOptions[*Partition]{Name: name, Workers: workers, Owner: topic, Run: func(_ context.Context, p *Partition) {
		if !p.closed.Load() {
			run(p)
		} else if m.hasClosed.Swap(false) {
			m.open() // it forgets them
		}
	}})
}

// UploadBacklog describes the partitions that wait for their turn to upload, by topic.
func (m *Manager) UploadBacklog() loop.Backlog { return m.transfers.Backlog() }

// Open adds a replica, as a follower. id has the topic's tier ID. name is for people.
func (m *Manager) Open(id model.PartitionID, name model.TopicPartition, r Replica, origin Origin) *Partition {
	p := &Partition{m: m, id: id, name: name, replica: r, origin: origin, opened: time.Now(), endAtOpen: r.Log().LogEndOffset()}
	p.state.Store(&state{})
	p.comparer = comparer{store: m.o.Store, id: id, replica: r, current: p.Current}
	p.repairs, p.local.p, p.follower.p = m.newRepairer(p), p, p
	p.local.noteLedUpTo(p.endAtOpen)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.scheduleRound(p)
	m.mu.partitions = append(m.mu.partitions, p)
	if !m.mu.started && m.ctx.Err() == nil {
		m.mu.started = true
		m.rounds.Start(m.ctx)
		m.transfers.Start(m.ctx)
		m.verifications.Start(m.ctx)
		m.reelections.Start(m.ctx)
		m.loops.Go("reports of compared tiers", m.clearMarks)
	}
	return p
}

// Close ends all work and waits for it.
func (m *Manager) Close() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.loops.Wait()
}

// open returns the partitions that are not closed.
func (m *Manager) open() []*Partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.partitions = slices.DeleteFunc(m.mu.partitions, func(p *Partition) bool { return p.closed.Load() })
	return slices.Clone(m.mu.partitions)
}

// scheduleRound gives a partition a round at the end of the present task interval, together with all others.
func (m *Manager) scheduleRound(p *Partition) {
	now, interval := time.Now(), m.o.Config().TaskInterval
	m.rounds.AddAt(p, now.Add(interval-now.Sub(m.began)%interval))
}
