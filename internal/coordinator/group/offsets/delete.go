package offsets

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/metadata/settings"
)

// Delete handles an OffsetDelete request. An error refuses the whole request. g is nil if the group does not exist.
func (s *Store) Delete(g kind.Group, req *kmsg.OffsetDeleteRequest) (coordinator.Result, []kmsg.OffsetDeleteResponseTopic, error) {
	if g == nil {
		return coordinator.Result{}, nil, kerr.GroupIDNotFound
	}
	if err := g.MayDeleteOffsets(); err != nil {
		return coordinator.Result{}, nil, err
	}
	r := coordinator.Result{Split: true}
	out := make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		out[i].Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition}
			if k := (Key{req.Group, t.Topic, p.Partition}); g.Subscribes(t.Topic) {
				rp.ErrorCode = kerr.GroupSubscribedToTopic.Code
			} else if s.newest(k) != nil || s.isPending(k) {
				r.Records = append(r.Records, k.Tombstone())
			}
			out[i].Partitions = append(out[i].Partitions, rp)
		}
	}
	s.stats.Deletions.Add(int64(len(r.Records)))
	return r, out, nil
}

// DeleteAll returns tombstones for all offsets of a group, pending ones included.
func (s *Store) DeleteAll(group string) []coordinator.Record {
	var keys []Key
	for e := range s.Entries(group) {
		keys = append(keys, e.Key)
	}
	s.stats.Deletions.Add(int64(s.count(group)))
	return tombstones(keys)
}

// Expired returns tombstones for the offsets of a group that have outlived their retention. all reports whether the group
// has no other offsets.
func (s *Store) Expired(now time.Time, id string, g kind.Group) (records []coordinator.Record, all bool) {
	startMs, mayExpire := g.RetentionStart()
	if !mayExpire {
		return nil, !s.Has(id)
	}
	nowMs, retentionMs := now.UnixMilli(), settings.OffsetsRetention(s.env.Config(), s.env.Image()).Milliseconds()
	var keys []Key
	all = true
	for e := range s.Entries(id) {
		if e.expired(nowMs, startMs, retentionMs) && !g.Subscribes(e.Topic) && !s.isPending(e.Key) && s.mayExpire(e) {
			keys = append(keys, e.Key)
		} else {
			all = false
		}
	}
	return tombstones(keys), all
}

func (v *Value) expired(nowMs, startMs, retentionMs int64) bool {
	if v.ExpireMs != NoExpiry {
		return nowMs >= v.ExpireMs
	}
	if startMs == kind.NoTimestamp {
		startMs = v.CommitMs
	}
	return nowMs-startMs >= retentionMs
}

// OfDeletedTopics returns tombstones for the offsets of the named topics, which were just deleted. A name may be in use
// again: offsets with the id of the new topic stay.
func (s *Store) OfDeletedTopics(names map[string]bool) []coordinator.Record {
	img := s.env.Image()
	return s.sweep(func(topic string) bool { return names[topic] }, func(_ string, v *Value) bool { return img.TopicByID(v.TopicID) == nil })
}

// Orphans returns tombstones for the offsets of all topics that the current image does not have.
func (s *Store) Orphans() []coordinator.Record {
	img := s.env.Image()
	return s.sweep(func(string) bool { return true }, func(topic string, v *Value) bool {
		if v.TopicID.IsZero() {
			return img.Topic(topic) == nil
		}
		return img.TopicByID(v.TopicID) == nil
	})
}

// sweep deletes the keys of the selected topics whose values are all dead. One live value keeps a key, because a tombstone
// would delete the newest and the pending offsets alike.
func (s *Store) sweep(selected func(topic string) bool, dead func(topic string, v *Value) bool) []coordinator.Record {
	var keys []Key
	visit := func(k Key, newest *Value) {
		if newest != nil && !dead(k.Topic, newest) {
			return
		}
		for _, v := range s.pending[k.Group][k] {
			if !dead(k.Topic, v) {
				return
			}
		}
		keys = append(keys, k)
	}
	for group, topics := range s.groups {
		for topic, partitions := range topics {
			if selected(topic) {
				for p, v := range partitions {
					visit(Key{group, topic, p}, v)
				}
			}
		}
	}
	for _, pending := range s.pending {
		for k := range pending {
			if selected(k.Topic) {
				visit(k, s.newest(k))
			}
		}
	}
	return tombstones(keys)
}
