package replication

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol"
)

// fetchVersion is the version that followers speak: topic ids, the broker epoch, the follower's directory.
const fetchVersion = 17

// session is the fetcher's side of a fetch session (KIP-227): the leader remembers where the partitions are and is told
// only of those that moved. A leader without room for one answers with id 0; then every request names all partitions.
type session struct {
	id, epoch int32
	forgotten []Key // in the leader's session, but no longer fetched
	refused   bool  // the last answer had no session
}

// forget takes a partition out.
func (s *session) forget(p *followed) {
	if p.listing != unlisted {
		p.listing = unlisted
		s.forgotten = append(s.forgotten, p.Key)
	}
}

// reset begins a new session with the next request.
func (s *session) reset(parts []*followed) {
	s.epoch, s.forgotten = 0, nil
	for _, p := range parts {
		p.listing = unlisted
	}
}

// update advances the session after a response. parts are the active partitions.
func (s *session) update(r *kmsg.FetchResponse, parts []*followed) error {
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		s.reset(parts)
		return err
	}
	s.forgotten = nil
	s.id = r.SessionID
	if s.refused = s.id == 0; s.refused {
		s.reset(parts)
		return nil
	}
	if s.epoch++; s.epoch < 0 { // 0 would begin a new session
		s.epoch = 1
	}
	return nil
}

// maxAdditions bounds the partitions that one request adds to a session. Each takes more than a kilobyte on both sides until it is
// answered, and a failover brings tens of thousands.
const maxAdditions = 5000

// request builds the next Fetch. An incremental request includes only the partitions that have changed.
func (f *fetcher) request() *kmsg.FetchRequest {
	c := f.m.o.Config()
	req := kmsg.NewPtrFetchRequest()
	req.Version = fetchVersion
	req.ReplicaState.ID, req.ReplicaState.Epoch = f.m.o.NodeID, f.m.o.Epoch()
	wait := min(c.FetchWaitMax, f.nextWake(time.Now())) // return in time to resume a paused partition
	if f.unsettled = f.unsettled && time.Since(f.changedAt) < settleTime; f.unsettled && !f.session.refused {
		wait = min(wait, unsettledWait)
	}
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32((wait + time.Millisecond - 1).Milliseconds()), c.FetchMinBytes, c.ResponseMaxBytes
	req.SessionID, req.SessionEpoch = f.session.id, f.session.epoch
	if f.session.epoch == 0 {
		f.markAll()
	}
	room, later := maxAdditions, f.changed[:0]
	for _, p := range f.changed {
		if p.state == fetching && p.listing == unlisted && !f.session.refused {
			if room--; room < 0 {
				later, req.MaxWaitMillis = append(later, p), 0
				continue
			}
		}
		if p.marked = false; p.state == fetching && p.listing != upToDate {
			f.addPartition(req, p, c.FetchMaxBytes)
		}
	}
	clear(f.changed[len(later):])
	f.changed = later
	for _, k := range f.session.forgotten {
		if p := f.parts[k]; p == nil || p.listing == unlisted { // otherwise it was removed and added again since the last request
			forget(req, k)
		}
	}
	return req
}

// markAll marks every active partition. It rotates the start, so that the byte limit starves no partition.
func (f *fetcher) markAll() {
	for _, p := range f.changed {
		p.marked = false
	}
	clear(f.changed)
	f.changed = f.changed[:0]
	f.first++
	for i := range f.active {
		f.markChanged(f.active[(f.first+i)%len(f.active)])
	}
}

func (f *fetcher) addPartition(req *kmsg.FetchRequest, p *followed, maxBytes int32) {
	var t *kmsg.FetchRequestTopic
	if n := len(req.Topics); n > 0 && req.Topics[n-1].TopicID == p.Topic {
		t = &req.Topics[n-1]
	} else {
		nt := kmsg.NewFetchRequestTopic()
		nt.TopicID = p.Topic
		req.Topics = append(req.Topics, nt)
		t = &req.Topics[n]
	}
	q := kmsg.NewFetchRequestTopicPartition()
	q.Partition, q.CurrentLeaderEpoch, q.FetchOffset, q.LastFetchedEpoch = p.Partition, p.LeaderEpoch, p.offset, p.lastEpoch
	q.LogStartOffset, q.PartitionMaxBytes, q.ReplicaDirectoryID = p.takeLogStart(), maxBytes, p.Directory
	q.UnknownTags = f.tags.of(p.Incarnation)
	t.Partitions = append(t.Partitions, q)
	p.listing = upToDate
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
