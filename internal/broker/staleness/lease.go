package staleness

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Lease judges whether the broker is in contact with its cluster (staleness.O3). It is held while failure detection cannot have replaced
// the broker for its silence (staleness.O7). It is safe for concurrent use. A nil Lease is always held, and may be told of heartbeats.
//
// Say that a broker is frozen for five seconds. The controller has given its partitions to others, and the broker wakes up with old
// metadata and with writes waiting in its sockets. Whatever it reads first, its last contact is older than the term, so it knows of the gap.
type Lease struct {
	config *config.Config
	image  func() *metadata.Image
	// term is how long a contact counts. The probes of a neighbor are a quarter of the timeout apart, so it reports a silence of three
	// quarters at the earliest. All other times count from base.
	term time.Duration
	base time.Time

	// heard is set by a contact and missed by a write that has to wait. The Guard resets them.
	heard, missed atomic.Bool
	// followers maps the id of a broker to its *follower.
	followers sync.Map
	// until is the end of the lease. A writer holds mu.
	until atomic.Int64
	mu    sync.Mutex
	// These are the times of the last answer of a neighbor and of the last accepted heartbeat.
	answered, accepted time.Duration
}

type follower struct {
	fetched atomic.Int64
	// resumed is when it began to fetch after its last silence. It belongs to Lease.mu.
	resumed time.Duration
}

// unwatched is the end of the lease of a broker without neighbors, which nobody can report.
const unwatched = math.MaxInt64

// MaxProofAge is for how long a controller vouches for brokers after a majority has confirmed that it leads. A broker takes that time off
// the lease which it gets from a heartbeat.
func MaxProofAge(c *config.Config) time.Duration { return c.FailureDetection.Timeout / 4 }

// NewLease returns the Lease of a broker that nobody watches yet.
func NewLease(c *config.Config, image func() *metadata.Image) *Lease {
	l := &Lease{config: c, image: image, term: c.FailureDetection.Timeout / 2, base: time.Now()}
	l.until.Store(unwatched)
	return l
}

// Held reports whether the broker may acknowledge a write that no follower has yet. It takes no lock.
func (l *Lease) Held() bool {
	if l == nil {
		return true
	}
	until := l.until.Load()
	return until == unwatched || int64(time.Since(l.base)) < until
}

// Missed records that a write waits for the lease.
func (l *Lease) Missed() { l.missed.Store(true) }

// Watched records whether the broker has neighbors. That brings back no lease that has lapsed, because a broker also loses its neighbors
// when it reads of its eviction, a moment before its replicas stop leading.
func (l *Lease) Watched(watched bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if watched {
		l.until.CompareAndSwap(unwatched, int64(time.Since(l.base)+l.term))
	} else if l.Held() {
		l.until.Store(unwatched)
	}
}

// NeighborAnswered keeps a lease that is held, as during the election of a controller. A neighbor also answers a broker that was replaced.
// One in the same rack counts only if the failure of a single rack would leave no other neighbor.
func (l *Lease) NeighborAnswered(id int32) {
	if sameRack, otherRacks := l.place(id); !sameRack || otherRacks < 2 {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.answered = time.Since(l.base)
		l.extendLocked(0)
	}
}

// HeartbeatAccepted records a heartbeat that was sent at a time. It is confirmed if the answer says that the broker has missed no eviction.
func (l *Lease) HeartbeatAccepted(sent time.Time, confirmed bool) {
	if l == nil {
		return
	}
	l.heard.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accepted = time.Since(l.base)
	if confirmed {
		l.extendLocked(sent.Sub(l.base) - MaxProofAge(l.config) + l.term)
	}
}

// FollowerFetched records a follower's request. After a gap, the follower has to go on fetching for a while, because its first request may
// have waited in a socket.
func (l *Lease) FollowerFetched(id int32) {
	if l == nil || l.image().Broker(id) == nil {
		return
	}
	f, now := l.follower(id), time.Since(l.base)
	silence := now - time.Duration(f.fetched.Load())
	if silence < l.term/8 { // This spares most fetches the rest.
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f.fetched.Store(int64(now))
	if sameRack, otherRacks := l.place(id); sameRack && otherRacks > 0 && id != l.config.Node.ID {
		return
	}
	l.heard.Store(true)
	if silence >= l.term { // mutant: overlook-gap
		f.resumed = now
	}
	if l.Held() || now >= f.resumed+l.probationLocked() {
		l.extendLocked(now + l.term)
	}
}

// probationLocked returns how long that is. If a heartbeat was overdue before the gap and none was accepted since, there was no controller to
// evict the broker. Otherwise one may have done so, and followers fetch on from the partitions that the broker keeps until its session ends.
func (l *Lease) probationLocked() time.Duration {
	lastContact := time.Duration(l.until.Load()) - l.term
	if l.accepted+l.config.Controller.HeartbeatInterval+l.term/4 < lastContact {
		return l.term / 2
	}
	return l.config.Controller.SessionTimeout
}

// AllStopped records that the processes of all neighbors were seen to end. They report nobody, so the broker follows itself.
func (l *Lease) AllStopped() { l.FollowerFetched(l.config.Node.ID) }

func (l *Lease) extendLocked(until time.Duration) {
	l.until.Store(max(l.until.Load(), int64(until)))
	if l.Held() {
		l.until.Store(max(l.until.Load(), int64(l.answered+l.term)))
	}
}

func (l *Lease) follower(id int32) *follower {
	f, known := l.followers.Load(id)
	if !known {
		f, _ = l.followers.LoadOrStore(id, &follower{})
	}
	return f.(*follower)
}

// place reports whether a broker is in this one's rack, and counts the other racks. A fenced broker can take nothing over. It may have been
// switched off for good, so it makes no rack.
func (l *Lease) place(id int32) (sameRack bool, otherRacks int) {
	img, others := l.image(), map[string]bool{}
	own := rackOf(img, l.config.Node.ID)
	for b := range img.Brokers() {
		if b.Rack != own && !b.Fenced {
			others[b.Rack] = true
		}
	}
	return rackOf(img, id) == own, len(others)
}
