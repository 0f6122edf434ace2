package fetchsession

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/statebudget"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/metadata"
)

// sessionGrace is how long a new session is safe from larger ones, and how long a session may be idle before any other can
// evict it. Kafka uses the same value.
const sessionGrace = 2 * time.Minute

// sessionLife is how long an unused session is kept, also while the cache has room. A client that crashes never closes
// its session, which takes memory and slows every append to its partitions. It is the default of max.poll.interval.ms.
const sessionLife = 5 * time.Minute

// touchInterval is how often a busy session tells the cache that it is in use. Sessions are evicted after minutes, so the exact time
// does not matter, and the fetches of a broker need not all take one lock.
const touchInterval = 100 * time.Millisecond

// Cache holds a fixed maximum of fetch sessions for all connections. When it is full, any session can evict one that
// was idle for sessionGrace. A follower's session can evict any consumer's. A larger session can evict a smaller one
// that is older than sessionGrace. Otherwise the client gets no session and must send full requests.
//
// The cache's lock is never held together with a session's lock. Most requests of a busy session do not take it, see touchInterval.
type Cache struct {
	// Slots bounds the number of sessions.
	Slots int
	// MaxPartitions bounds the partitions of all sessions. Followers count, but are never refused. Refused is told of a
	// client that gets no session because of either bound. Both may be set before the first request.
	MaxPartitions int64
	Refused       func()
	// Share may lower MaxPartitions. It may be nil, or be set before the first request.
	Share *statebudget.Share

	// implicit holds the implicit sessions, so that they take no room from the others. It is nil before AllowImplicit.
	implicit *Cache

	// sessions has the *session of each id in mu.byID. It is changed under mu and read without it.
	sessions sync.Map
	// partitions counts those of all sessions. It is changed under mu too.
	partitions atomic.Int64

	mu struct {
		sync.Mutex
		random     *rand.Rand
		byID       map[int32]*sessionEntry
		byFollower map[int32][]*sessionEntry // by the id of the broker
		order      *evictionOrder
		dropped    []*session // to be closed
		evicted    int64
	}
}

type sessionEntry struct {
	*session
	used time.Time
	// maxWait is how long the request of that time may wait.
	maxWait time.Duration
	// creator is the scope of the first request.
	creator Scope
	// partitions is the size when the session was last used.
	partitions int
	// positions has its index plus one in each heap of the evictionOrder, or 0.
	positions [heapCount]int
}

// sessionUse is a request that the cache has recorded.
type sessionUse struct {
	at         time.Time
	partitions int
	maxWait    time.Duration
}

// covers reports whether a later request would tell the cache nothing new.
func (u *sessionUse) covers(now time.Time, partitions int, maxWait time.Duration) bool {
	return partitions == u.partitions && maxWait <= u.maxWait && now.Sub(u.at) < touchInterval
}

// NewCache returns an empty cache. It takes ownership of random, which generates the session ids.
func NewCache(slots int, random *rand.Rand) *Cache {
	c := &Cache{Slots: slots, MaxPartitions: math.MaxInt64, Refused: func() {}}
	c.mu.random = random
	c.mu.byID = map[int32]*sessionEntry{}
	c.mu.byFollower = map[int32][]*sessionEntry{}
	c.mu.order = newEvictionOrder()
	return c
}

// Stats describes the cache for metrics.
type Stats struct {
	Sessions, Partitions, Evicted int64
}

// Stats returns the present figures.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Stats{Sessions: int64(len(c.mu.byID)), Partitions: c.Partitions(), Evicted: c.mu.evicted}
}

// Context is the session state of one Fetch request.
type Context struct {
	cache *Cache
	// readSet lists the partitions to read, in order.
	readSet
	// Create is set if the request asks for a new session.
	Create              bool
	privileged, usesIDs bool
	// session is set for incremental requests; epoch is that of the request.
	session *session
	epoch   int32
	scope   Scope
	// connection is set if the session, or the one to create, is implicit.
	connection *Connection
}

// Request holds the fields of a Fetch request that concern its session.
type Request struct {
	ID, Epoch         int32
	UsesIDs, Follower bool
	Parts             []broker.FetchPartition
	Forgotten         []Key
	Scope             Scope
	MaxWait           time.Duration
	// Connection is nil unless the request may use an implicit session.
	Connection *Connection
}

// Scope is everything besides a partition's replica that its result depends on. An idle partition of a session is not
// authorized again, so a request with another scope must wake all of them.
type Scope struct {
	ACLs         metadata.ACLVersion
	Principal    identity.Principal
	Groups       *identity.Groups
	Host         string
	Replica      int32
	ReplicaEpoch int64
	// Outdated is set while the broker refuses consumers because it gets no metadata. No replica changes then, so a consumer whose
	// partitions are all idle would otherwise wait here, while its records go to a new leader.
	Outdated bool
	// The rest are fields of the request.
	Rack           string
	Version        int16
	IsolationLevel int8
}

// Begin resolves a request to the partitions that it reads. A Context without a Watch keeps f.Parts. An error is a *kerr.Error for
// the whole response.
func (c *Cache) Begin(now time.Time, f Request) (*Context, error) {
	fc := &Context{
		cache: c, privileged: f.Follower, usesIDs: f.UsesIDs, epoch: f.Epoch, scope: f.Scope,
	}
	if f.Epoch == InitialEpoch || f.Epoch == finalEpoch {
		if f.ID != noSession {
			c.remove(f.ID)
		}
		fc.Create = f.Epoch == InitialEpoch
		if f.Epoch == finalEpoch && f.Connection != nil && c.implicit != nil {
			c.implicit.beginImplicit(now, fc, &f)
		}
		if fc.session == nil {
			fc.Parts = dropRepeated(f.Parts)
		}
		return fc, nil
	}
	s := c.find(f.ID)
	switch {
	case s == nil:
		return nil, kerr.FetchSessionIDNotFound
	case s.usesIDs != f.UsesIDs:
		return nil, s.refuse(f.Epoch)
	}
	r, err := s.begin(&f)
	if err != nil {
		return nil, err
	}
	size := len(r.Parts) + r.Quiet
	if size == 0 {
		c.remove(s.id)
		fc.Parts = f.Parts
		return fc, nil
	}
	dropped, fits := c.touch(s, now, size, f.MaxWait)
	if dropped {
		c.closeDropped()
	}
	if !fits {
		c.Refused()
	}
	if !fits || (!f.UsesIDs && hasImpossibleName(f.Parts)) {
		c.remove(s.id)
		return nil, kerr.FetchSessionIDNotFound // the client starts again with a full request
	}
	fc.session, fc.readSet = s, r
	return fc, nil
}

// hasImpossibleName reports whether a name is longer than any topic's. A session would keep it in memory for nothing.
func hasImpossibleName(parts []broker.FetchPartition) bool {
	const longestTopicName = 249
	return slices.ContainsFunc(parts, func(p broker.FetchPartition) bool { return len(p.Topic.Name) > longestTopicName })
}

// hasRoomLocked reports whether the sessions may have so many more partitions.
func (c *Cache) hasRoomLocked(privileged bool, more int) bool {
	return privileged || more <= 0 || c.Partitions()+int64(more) <= c.PartitionLimit()
}

// PartitionLimit returns MaxPartitions, or less while other state needs the memory.
func (c *Cache) PartitionLimit() int64 { return c.Share.Limit(c.MaxPartitions) }

// Partitions returns how many partitions all sessions have. It takes no lock.
func (c *Cache) Partitions() int64 { return c.partitions.Load() }

// refuse returns the error for a request that switches between topic names and ids. A wrong epoch is reported first.
func (s *session) refuse(epoch int32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.epoch != epoch {
		return kerr.InvalidFetchSessionEpoch
	}
	return kerr.FetchSessionTopicIDError
}

// Finish returns the session id for the response, and which results to include; nil means all. An error is a
// *kerr.Error for the whole response.
func (fc *Context) Finish(now time.Time, results []broker.FetchedPartition) (id int32, include []bool, err error) {
	if fc.connection != nil {
		fc.finishImplicit(now, results)
		return noSession, nil, nil
	}
	if fc.session != nil {
		include, err = fc.session.finish(fc.epoch, &fc.readSet, results)
		return fc.session.id, include, err
	}
	if fc.Create {
		id = fc.cache.create(now, fc, results)
	}
	return id, nil, nil
}

// create starts a session from a full response, if the cache has room.
func (c *Cache) create(now time.Time, fc *Context, results []broker.FetchedPartition) int32 {
	if c.Slots <= 0 || hasImpossibleName(fc.Parts) {
		return noSession
	}
	id := noSession
	c.mu.Lock()
	if c.makeRoomLocked(now, fc) {
		id = c.addLocked(now, fc, results)
	}
	dropped := len(c.mu.dropped) > 0
	c.mu.Unlock()
	if dropped {
		c.closeDropped()
	}
	if id == noSession {
		c.Refused()
	}
	return id
}

// makeRoomLocked reports whether a request can have a session, after it has evicted what it may.
func (c *Cache) makeRoomLocked(now time.Time, fc *Context) bool {
	c.expireLocked(now)
	if fc.privileged {
		c.dropPredecessorsLocked(fc.scope)
	}
	for !c.hasRoomLocked(fc.privileged, len(fc.Parts)) {
		if !c.evictLocked(c.mu.order.idle(now)) {
			return false
		}
	}
	candidate := sessionEntry{session: &session{privileged: fc.privileged}, partitions: len(fc.Parts)}
	return len(c.mu.byID) < c.Slots || c.evictLocked(c.mu.order.victim(now, &candidate))
}

func (c *Cache) addLocked(now time.Time, fc *Context, results []broker.FetchedPartition) int32 {
	id := c.newIDLocked()
	s := newSession(id, fc.usesIDs, fc.privileged, now)
	s.owner = fc.connection
	for i := range fc.Parts {
		s.putLocked(&fc.Parts[i]).update(&results[i]) // s is not shared yet, so it needs no lock
	}
	e := &sessionEntry{session: s, used: now, creator: fc.scope, partitions: len(s.mu.partitions)}
	c.mu.byID[id] = e
	c.mu.order.add(e)
	if e.privileged {
		c.mu.byFollower[fc.scope.Replica] = append(c.mu.byFollower[fc.scope.Replica], e)
	}
	c.sessions.Store(id, s)
	c.partitions.Add(int64(e.partitions))
	return id
}

func (c *Cache) newIDLocked() int32 {
	for {
		id := c.mu.random.Int32()
		if id != noSession && c.mu.byID[id] == nil {
			return id
		}
	}
}

// Expire drops the sessions that are too old. Fetches do that too, but the last consumer may have gone.
func (c *Cache) Expire(now time.Time) {
	c.mu.Lock()
	c.expireLocked(now)
	c.mu.Unlock()
	c.closeDropped()
	if c.implicit != nil {
		c.implicit.Expire(now)
	}
}

// expireLocked drops the sessions that have not been used for sessionLife.
func (c *Cache) expireLocked(now time.Time) {
	for e := c.mu.order.expired(now); e != nil; e = c.mu.order.expired(now) {
		c.dropLocked(e)
	}
}

// dropPredecessorsLocked drops the sessions of a follower's earlier processes. They can be as large as all its live ones.
func (c *Cache) dropPredecessorsLocked(of Scope) {
	for _, e := range slices.Clone(c.mu.byFollower[of.Replica]) {
		if e.creator.ReplicaEpoch < of.ReplicaEpoch {
			c.dropLocked(e)
		}
	}
}

// evictLocked drops a session to make room. It reports false for nil.
func (c *Cache) evictLocked(e *sessionEntry) bool {
	if e == nil {
		return false
	}
	c.dropLocked(e)
	c.mu.evicted++
	return true
}

func (c *Cache) dropLocked(e *sessionEntry) {
	if follower := e.creator.Replica; e.privileged {
		c.mu.byFollower[follower] = slices.DeleteFunc(c.mu.byFollower[follower], func(other *sessionEntry) bool { return other == e })
		if len(c.mu.byFollower[follower]) == 0 {
			delete(c.mu.byFollower, follower)
		}
	}
	c.mu.order.remove(e)
	delete(c.mu.byID, e.id)
	c.sessions.Delete(e.id)
	c.partitions.Add(-int64(e.partitions))
	c.mu.dropped = append(c.mu.dropped, e.session)
}

// closeDropped closes the evicted sessions. It runs without the lock, because its cost grows with their size.
func (c *Cache) closeDropped() {
	c.mu.Lock()
	dropped := c.mu.dropped
	c.mu.dropped = nil
	c.mu.Unlock()
	for _, s := range dropped {
		s.close()
	}
}

func (c *Cache) remove(id int32) {
	defer c.closeDropped()
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.mu.byID[id]; e != nil {
		c.dropLocked(e)
	}
}

func (c *Cache) find(id int32) *session {
	if s, ok := c.sessions.Load(id); ok {
		return s.(*session)
	}
	return nil
}

// touch marks a session as used. It may have been evicted since it was found; then this request is its last. touch also
// expires other sessions, and reports whether there are any to close. fits is false if the session has grown too large.
func (c *Cache) touch(s *session, now time.Time, partitions int, maxWait time.Duration) (dropped, fits bool) {
	if last := s.touched.Load(); last != nil && last.covers(now, partitions, maxWait) {
		return false, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.mu.byID[s.id]
	if e == nil || e.session != s {
		return false, true
	}
	fits = c.hasRoomLocked(s.privileged, partitions-e.partitions)
	c.partitions.Add(int64(partitions - e.partitions))
	e.used, e.maxWait, e.partitions = now, maxWait, partitions
	if fits {
		s.touched.Store(&sessionUse{at: now, partitions: partitions, maxWait: maxWait})
	}
	c.mu.order.update(e)
	c.expireLocked(now)
	return len(c.mu.dropped) > 0, fits
}
