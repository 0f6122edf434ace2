package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
)

// hostedTopic holds this broker's replicas of one topic. Requests find it by name or id without a lock; it changes only
// under Broker.applying.
type hostedTopic struct {
	name    string
	parts   atomic.Pointer[[]*hosted] // indexed by partition; nil where this broker has no replica
	traffic trafficSlot
	// ackedEarly is set by a write with acks=1 or acks=0, and reset by the next heartbeat.
	ackedEarly atomic.Bool
}

func (h *hostedTopic) all() []*hosted { return *h.parts.Load() }

func (h *hostedTopic) replica(i int32) *hosted {
	ps := h.all()
	if i < 0 || int(i) >= len(ps) {
		return nil
	}
	return ps[i]
}

// update publishes a new list of replicas. It copies the list once per call, because a topic may have thousands of partitions.
func (h *hostedTopic) update(added, removed []*hosted) {
	if len(added)+len(removed) == 0 {
		return
	}
	n := len(h.all())
	for _, r := range added {
		n = max(n, int(r.Name.Partition)+1)
	}
	ps := make([]*hosted, n)
	copy(ps, h.all())
	for _, r := range added {
		ps[r.Name.Partition] = r
	}
	for _, r := range removed {
		ps[r.Name.Partition] = nil
	}
	h.parts.Store(&ps)
}

// hostTopic returns the entry of a topic, making it when needed.
func (b *Broker) hostTopic(t *metadata.Topic) *hostedTopic {
	if v, ok := b.byID.Load(t.ID); ok {
		return v.(*hostedTopic)
	}
	h := &hostedTopic{name: t.Name}
	ps := make([]*hosted, len(t.Partitions))
	h.parts.Store(&ps)
	b.byID.Store(t.ID, h)
	b.byName.Store(t.Name, h)
	return h
}

// unhostTopic removes the entry of a deleted topic and returns its replicas.
func (b *Broker) unhostTopic(t *metadata.Topic) []*hosted {
	v, ok := b.byID.LoadAndDelete(t.ID)
	if !ok {
		return nil
	}
	b.byName.CompareAndDelete(t.Name, v)
	b.stats.untrack(v.(*hostedTopic))
	return slices.DeleteFunc(slices.Clone(v.(*hostedTopic).all()), func(r *hosted) bool { return r == nil })
}

// lookup finds the replica that a request names. An offline log is an error, regardless of which broker leads.
func (b *Broker) lookup(t TopicRef, partition int32) (*hosted, error) {
	var (
		v  any
		ok bool
	)
	if t.ID.IsZero() {
		v, ok = b.byName.Load(t.Name)
	} else {
		v, ok = b.byID.Load(t.ID)
	}
	if ok {
		if r := v.(*hostedTopic).replica(partition); r != nil {
			return r, r.Stored.Err()
		}
	}
	return nil, b.notHosted(t, partition)
}

// hosts reports whether requests find the replica that owns a log.
func (b *Broker) hosts(l *logstore.Log) bool {
	r, _ := b.lookup(TopicRef{ID: l.TopicID()}, l.Name().Partition)
	return r != nil && r.Stored == l
}

// topicInImage finds a topic in the applied image, or returns nil.
func (b *Broker) topicInImage(t TopicRef) *metadata.Topic { return t.findIn(b.Image()) }

func (t TopicRef) findIn(img *metadata.Image) *metadata.Topic {
	if t.ID.IsZero() {
		return img.Topic(t.Name)
	}
	return img.TopicByID(t.ID)
}

// errNotOpenYet has the code that Apache Kafka returns until it has created a replica.
var errNotOpenYet = fmt.Errorf("its log on this broker is still being created: %w", kerr.NotLeaderForPartition)

// notHosted returns the error for a partition without a replica here: it does not exist, is not open yet, or is elsewhere.
func (b *Broker) notHosted(t TopicRef, partition int32) error {
	topic := b.topicInImage(t)
	switch {
	case topic == nil && !t.ID.IsZero():
		return fmt.Errorf("topic id %s: %w", t.ID, kerr.UnknownTopicID)
	case topic == nil || topic.Partition(partition) == nil:
		return fmt.Errorf("partition %s-%d: %w", t.Name, partition, kerr.UnknownTopicOrPartition)
	case b.assigned(topic.ID, partition):
		return fmt.Errorf("%s-%d: %w", topic.Name, partition, errNotOpenYet)
	default:
		return fmt.Errorf("%s-%d has no replica on this broker: %w", topic.Name, partition, kerr.NotLeaderForPartition)
	}
}

// assigned reports whether the newest image has a replica of the partition on this broker.
func (b *Broker) assigned(topic model.UUID, partition int32) bool {
	t := b.newest.Load().TopicByID(topic)
	return t != nil && t.Partition(partition) != nil && t.Partition(partition).HasReplica(b.o.NodeID)
}

// leaderHint returns the current leader if err is NOT_LEADER_OR_FOLLOWER, and model.NoLeader otherwise. A replica is removed
// before the image is published that removes it, so the published one could send a client back to the former leader.
func (b *Broker) leaderHint(t TopicRef, partition int32, err error) (id, epoch int32) {
	if errors.Is(err, kerr.NotLeaderForPartition) {
		if topic := t.findIn(b.newest.Load()); topic != nil && topic.Partition(partition) != nil {
			if p := topic.Partition(partition); p.Leader != b.o.NodeID { // a client would follow that hint without a pause
				return p.Leader, p.LeaderEpoch
			}
		}
	}
	return model.NoLeader, model.NoEpoch
}

// topics returns the hosted topics, ordered by name so that a simulated run is repeatable.
func (b *Broker) topics() (hs []*hostedTopic) {
	for _, v := range b.byID.Range {
		hs = append(hs, v.(*hostedTopic))
	}
	slices.SortFunc(hs, func(x, y *hostedTopic) int { return strings.Compare(x.name, y.name) })
	return hs
}

// replicas iterates over the hosted replicas, ordered by topic and partition.
func (b *Broker) replicas(yield func(*hosted) bool) {
	for _, h := range b.topics() {
		for _, r := range h.all() {
			if r != nil && !yield(r) {
				return
			}
		}
	}
}
