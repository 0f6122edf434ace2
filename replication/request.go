package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
)

// fetchVersion is the version that followers speak: topic ids, the broker epoch, the follower's directory.
const fetchVersion = 17

// highWatermarkVersion adds the follower's high watermark (KIP-1166). Only requests that have one use it.
const highWatermarkVersion = 18

// session is the fetcher's side of a fetch session (KIP-227). The leader remembers each partition's position, so a request names only those
// that have moved, and counts as a fetch for the others too. A leader without room for a session answers with id 0.
type session struct {
	id, epoch int32 // A request with epoch 0 is a full one, and begins a new session.
	forgotten []Key // in the leader's session, but no longer fetched
	refused   bool  // the last response had no session, so every request is a full one
	extended  bool  // see Options.ExtendedSessions
	first     int   // where in fetcher.active the next full request begins
	tags      incarnationTags
}

// listing is what the leader's session knows of a partition's position.
type listing uint8

const (
	unlisted listing = iota
	upToDate
	outdated
)

func (p *followed) positionChanged() {
	if p.listing == upToDate {
		p.listing = outdated
	}
}

// markChanged has the next request look at a partition.
func (f *fetcher) markChanged(p *followed) {
	if !p.marked {
		p.marked = true
		f.changed = append(f.changed, p)
	}
}

// forget takes a partition out. Otherwise the leader would go on counting the requests as fetches of a replica that has paused.
func (s *session) forget(p *followed) {
	if p.listing != unlisted {
		p.listing = unlisted
		s.forgotten = append(s.forgotten, p.Key)
	}
}

// reset begins a new session with the next request.
func (s *session) reset(active []*followed) {
	s.epoch, s.forgotten = 0, nil
	for _, p := range active {
		p.listing = unlisted
	}
}

// advance follows a response without an error.
func (s *session) advance(id int32, active []*followed) {
	s.id, s.refused, s.forgotten = id, id == 0, nil
	if s.refused {
		s.reset(active)
		return
	}
	s.epoch++
	if s.epoch < 0 { // It has overflowed, and 0 would begin a new session.
		s.epoch = 1
	}
}

// maxAdditions bounds the partitions that one request adds to a session. Each takes more than a kilobyte on both sides until it is
// answered, and a failover brings tens of thousands.
const maxAdditions = 5000

// request builds the next Fetch.
func (f *fetcher) request() *kmsg.FetchRequest {
	c := f.m.o.Config()
	req := f.m.newRequest(c, f.maxWait(c))
	req.SessionID, req.SessionEpoch = f.session.id, f.session.epoch
	if f.session.epoch == 0 {
		f.markAll()
	}
	f.session.extended = f.m.o.ExtendedSessions != nil && f.m.o.ExtendedSessions()
	free := make([]kmsg.FetchRequestTopicPartition, 0, min(len(f.changed), maxAdditions))
	additions, later := 0, f.changed[:0]
	for _, p := range f.changed {
		if p.state == fetching && p.listing == unlisted && !f.session.refused {
			additions++
			if additions > maxAdditions {
				later = append(later, p)
				req.MaxWaitMillis = 0 // The rest must not wait for an idle request.
				continue
			}
		}
		p.marked = false
		if p.state == fetching && p.listing != upToDate {
			free = addPartition(req, p.Topic, f.list(req, p, c), free)
		}
	}
	clear(f.changed[len(later):])
	f.changed = later
	for _, k := range f.session.forgotten {
		if p := f.parts[k]; p == nil || p.listing == unlisted { // Otherwise it was removed and added again since the last request.
			forget(req, k)
		}
	}
	return req
}

// newRequest returns a Fetch without partitions.
func (f *Fetchers) newRequest(c *config.Replication, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = fetchVersion
	req.ReplicaState.ID, req.ReplicaState.Epoch = f.o.NodeID, f.o.Epoch()
	req.MaxWaitMillis = int32((wait + time.Millisecond - 1).Milliseconds())
	req.MinBytes, req.MaxBytes = c.FetchMinBytes, c.ResponseMaxBytes
	return req
}

// maxWait returns how long the leader may hold the next request. It has to return in time to resume a paused partition.
func (f *fetcher) maxWait(c *config.Replication) time.Duration {
	wait := min(c.FetchWaitMax, f.nextWake(time.Now()))
	f.unsettled = f.unsettled && time.Since(f.changedAt) < settleTime
	if f.unsettled && !f.session.refused {
		return min(wait, unsettledWait)
	}
	return wait
}

// markAll marks every active partition. It rotates the start, because the leader fills a response in the order of the request, and the
// byte limit would starve the last ones.
func (f *fetcher) markAll() {
	for _, p := range f.changed {
		p.marked = false
	}
	clear(f.changed)
	f.changed = f.changed[:0]
	f.session.first++
	for i := range f.active {
		f.markChanged(f.active[(f.session.first+i)%len(f.active)])
	}
}

// list returns the entry of a partition in req, and notes that the session knows it.
func (f *fetcher) list(req *kmsg.FetchRequest, p *followed, c *config.Replication) kmsg.FetchRequestTopicPartition {
	q := p.entry(position{offset: p.offset, logStart: p.takeLogStart(), lastEpoch: p.lastEpoch}, f.fetchSize(p, c))
	// A request for offset 100 may still be on its way when the replica is replaced by an empty one. The incarnation keeps the leader from
	// crediting it to the new copy (replication.F4). It costs more than all other fields together, so an extended session is told only once.
	// A new incarnation comes with a new assignment, which is unlisted.
	if p.listing == unlisted || !f.session.extended {
		q.UnknownTags = f.session.tags.of(p.Incarnation)
	}
	p.listing = upToDate
	// A follower that reports its high watermark is answered as soon as the leader's is higher. That adds a round trip to a write, and only
	// consumers on this replica gain from it. It then has to report each change, or the leader would keep answering at once (replication.F16).
	p.awaitsHighWatermark = f.session.extended && p.Abilities.HasConsumers()
	if p.awaitsHighWatermark {
		req.Version, q.HighWatermark = highWatermarkVersion, p.highWatermark
	}
	return q
}

func (a *Assignment) entry(at position, maxBytes int32) kmsg.FetchRequestTopicPartition {
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.CurrentLeaderEpoch, q.ReplicaDirectoryID = a.Partition, a.LeaderEpoch, a.Directory
	q.FetchOffset, q.LastFetchedEpoch, q.LogStartOffset, q.PartitionMaxBytes = at.offset, at.lastEpoch, at.logStart, maxBytes
	return q
}

// addPartition appends an entry to a request. All topics share one array: free is its unused end, and the result is what remains of it.
func addPartition(
	req *kmsg.FetchRequest, topic model.UUID, q kmsg.FetchRequestTopicPartition, free []kmsg.FetchRequestTopicPartition,
) []kmsg.FetchRequestTopicPartition {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != topic {
		t := kmsg.NewFetchRequestTopic()
		t.TopicID, t.Partitions = topic, free
		req.Topics = append(req.Topics, t)
	}
	t := &req.Topics[len(req.Topics)-1]
	t.Partitions = append(t.Partitions, q)
	return t.Partitions[len(t.Partitions):]
}

// incarnationTags reuses the last tags. They take more memory than the rest of a partition in a request, and partitions that were
// created together have the same incarnation.
type incarnationTags struct {
	incarnation int64
	tags        kmsg.Tags
}

// of returns tags that must not be changed.
func (t *incarnationTags) of(incarnation int64) kmsg.Tags {
	if t.tags.Len() == 0 || t.incarnation != incarnation {
		*t = incarnationTags{incarnation: incarnation}
		protocol.SetIncarnation(&t.tags, incarnation)
	}
	return t.tags
}

func forget(req *kmsg.FetchRequest, k Key) {
	n := len(req.ForgottenTopics)
	if n == 0 || model.UUID(req.ForgottenTopics[n-1].TopicID) != k.Topic {
		t := kmsg.NewFetchRequestForgottenTopic()
		t.TopicID = k.Topic
		req.ForgottenTopics = append(req.ForgottenTopics, t)
		n++
	}
	t := &req.ForgottenTopics[n-1]
	t.Partitions = append(t.Partitions, k.Partition)
}
