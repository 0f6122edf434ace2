package replication

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/waits"
)

// Peers opens connections to other brokers. It must be safe for concurrent use.
type Peers interface {
	// Peer returns a new connection. The broker need not be reachable yet.
	Peer(broker int32) Peer
}

// Peer is a connection to one broker. One goroutine uses it at a time.
type Peer interface {
	// Do sends a request and waits for its answer. The byte slices of the answer stay valid until the next request.
	Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
	Close()
}

// Link is a Peer that keeps the memory of its last answer for the next one.
type Link interface {
	Peer
	// ReleaseAnswer frees that memory, and makes the answer invalid.
	ReleaseAnswer()
}

// Options are the dependencies of Fetchers. All are required unless noted.
type Options struct {
	NodeID int32
	// Epoch returns the broker epoch of the current registration.
	Epoch func() int64
	// Config returns the settings in force.
	Config func() *config.Replication
	Peers  Peers
	Logger *zap.Logger
	// Link returns a new connection for a fetcher, which keeps it while it is idle.
	Link func(broker int32) Link
	// Truncated is called after logs were truncated and before the next append, so that the owner can correct its saved recovery points. It
	// may block.
	Truncated func()
	// CommittedTruncated is called when a follower has removed the committed offsets from from up to its high watermark. It must
	// not block. If it is nil, the fetcher logs an error instead.
	CommittedTruncated func(tp model.TopicPartition, from, highWatermark int64)
	// ExtendedSessions reports whether the leaders' fetch sessions remember incarnations (replication.F4) and accept the follower's high
	// watermark (replication.F16). Nil means that none do.
	ExtendedSessions func() bool
	// Scheduler runs the loops; nil in production.
	Scheduler loop.Scheduler
}

// Fetchers follow leaders for all replicas of this broker. Safe for concurrent use.
type Fetchers struct {
	o      Options
	ctx    context.Context
	cancel context.CancelFunc
	loops  loop.Group
	// failing has the fetchers and partitions whose last attempt has failed, and preparing the partitions that a job works on.
	failing, preparing waits.Set

	mu struct {
		sync.Mutex
		closed      bool
		fetchers    map[fetcherID]*fetcher
		assignments map[Key]*Assignment
		// perLeader is the value of num.replica.fetchers in use.
		perLeader uint32
		// replaced holds the done channels of the fetchers that the last Resize stopped.
		replaced []chan struct{}
	}
}

// fetcherID identifies a fetcher by its leader, a number below num.replica.fetchers, and its lane.
type fetcherID struct {
	leader       int32
	number       uint32
	bulk, synced bool
}

// kind names the fetcher's lane in profiles.
func (p fetcherID) kind() string {
	name := "fetcher"
	if p.bulk {
		name = "bulk " + name
	}
	if p.synced {
		name = "syncing " + name
	}
	return name
}

func (p fetcherID) compare(q fetcherID) int {
	return cmp.Or(cmp.Compare(p.leader, q.leader), cmp.Compare(p.number, q.number), cmp.Compare(p.kind(), q.kind()))
}

// New returns Fetchers without partitions.
func New(o Options) *Fetchers {
	f := &Fetchers{o: o, loops: loop.Group{Scheduler: o.Scheduler}}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.mu.fetchers, f.mu.assignments = map[fetcherID]*fetcher{}, map[Key]*Assignment{}
	f.mu.perLeader = f.configured()
	return f
}

// Close ends all fetching and returns when the last append is done.
func (f *Fetchers) Close() {
	f.mu.Lock()
	f.mu.closed = true
	f.mu.Unlock()
	f.cancel()
	f.loops.Wait()
}

// Change releases some partitions and follows others, with one notification per fetcher. An assignment replaces the previous one of its
// partition. Change does not block. A response in flight may still be handled, which replication.F1 and F2 make harmless.
func (f *Fetchers) Change(release []Key, follow []Assignment) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changeLocked(release, follow)
}

// Resize applies a changed num.replica.fetchers to all followed partitions. It does not block.
func (f *Fetchers) Resize() {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.configured()
	if n == f.mu.perLeader {
		return
	}
	f.mu.perLeader = n
	if len(f.mu.fetchers) == 0 {
		return
	}
	f.mu.replaced = nil
	for _, p := range lists.SortedFunc(maps.Keys(f.mu.fetchers), fetcherID.compare) {
		f.mu.fetchers[p].stop()
		f.mu.replaced = append(f.mu.replaced, f.mu.fetchers[p].done)
	}
	clear(f.mu.fetchers)
	var all []Assignment
	for _, a := range f.mu.assignments {
		all = append(all, *a)
	}
	lists.SortFunc(all, func(a, b Assignment) int { return a.Name.Compare(b.Name) })
	f.changeLocked(nil, all)
}

func (f *Fetchers) configured() uint32 { return uint32(max(1, f.o.Config().Fetchers)) }

func (f *Fetchers) fetcherOfLocked(a *Assignment) fetcherID {
	return fetcherID{a.Leader, hash(a.Name) % f.mu.perLeader, a.bulk, a.synced}
}

func (f *Fetchers) changeLocked(release []Key, follow []Assignment) {
	if f.mu.closed {
		return
	}
	changes := map[fetcherID][]change{}
	for _, k := range release {
		f.releaseLocked(k, changes)
	}
	for _, a := range follow {
		if old := f.mu.assignments[a.Key]; old != nil && old.Leader == a.Leader {
			// It stays with its fetcher. The leader epoch may be the same, and then nothing would stop two fetchers from using the log.
			a.bulk, a.synced = old.bulk, old.synced
		} else {
			f.releaseLocked(a.Key, changes)
			a.synced = a.Abilities.SyncsAppends()
		}
		p := f.fetcherOfLocked(&a)
		f.mu.assignments[a.Key] = &a
		changes[p] = append(changes[p], change{key: a.Key, to: &a})
	}
	for _, p := range lists.SortedFunc(maps.Keys(changes), fetcherID.compare) {
		f.submitLocked(p, changes[p])
	}
}

func (f *Fetchers) releaseLocked(k Key, changes map[fetcherID][]change) {
	if a := f.mu.assignments[k]; a != nil {
		p := f.fetcherOfLocked(a)
		delete(f.mu.assignments, k)
		changes[p] = append(changes[p], change{key: k})
	}
}

// submitLocked passes changes to a fetcher and starts it if it is new. A fetcher without partitions keeps running, because its leader is
// likely to return.
func (f *Fetchers) submitLocked(p fetcherID, list []change) {
	x := f.mu.fetchers[p]
	if x == nil {
		replaced := f.mu.replaced
		x = newFetcher(f, p)
		f.mu.fetchers[p] = x
		f.loops.Go(fmt.Sprintf("%s %d of node %d", p.kind(), p.number, p.leader), func() { x.run(x.ctx, replaced) })
	}
	x.submit(list)
}

func hash(tp model.TopicPartition) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(tp.Topic))
	return h.Sum32()*31 + uint32(tp.Partition)
}
