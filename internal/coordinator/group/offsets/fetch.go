package offsets

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/metadata"
)

// change is an entry of the undo log.
type change struct {
	key      Key
	before   *Value // nil if there was no offset
	position int64  // of the record or marker that made the change
	byMarker bool
}

// TrimUndo releases the memory for changes that the high watermark has passed.
func (s *Store) TrimUndo() {
	n, hw := 0, s.env.HighWatermark()
	for n < len(s.undo) && s.undo[n].position < hw {
		n++
	}
	clear(s.undo[:n])
	if s.undo = s.undo[n:]; len(s.undo) == 0 {
		s.undo = nil
	}
}

// view is one group's offsets at the high watermark.
type view struct {
	store         *Store
	group         string
	requireStable bool
	// undone holds the oldest uncommitted change of each key. byMarker is set if any of the key's changes has it.
	undone map[Key]change
}

func (s *Store) view(group string, requireStable bool) view {
	s.TrimUndo()
	v := view{store: s, group: group, requireStable: requireStable, undone: map[Key]change{}}
	for _, c := range slices.Backward(s.undo) {
		if c.key.Group == group {
			c.byMarker = c.byMarker || v.undone[c.key].byMarker
			v.undone[c.key] = c
		}
	}
	return v
}

// Fetch answers for one group of an OffsetFetch request (offsets.G7). Nil topics mean all. With requireStable, an offset that a
// transaction may still change gets UNSTABLE_OFFSET_COMMIT. g is nil if the group does not exist.
//
// The answer waits for followers in one case: until the loaded log is committed. The previous coordinator may have
// acknowledged records above this broker's high watermark.
func (s *Store) Fetch(g kind.Group, req *kmsg.OffsetFetchRequestGroup, requireStable bool) (coordinator.Result, []kmsg.OffsetFetchResponseGroupTopic, error) {
	if g != nil {
		if err := g.MayFetch(req.MemberID, req.MemberEpoch); err != nil {
			return coordinator.Result{}, nil, err
		}
	}
	r := coordinator.Result{SkipCommitWait: s.loadedEnd <= s.env.HighWatermark()}
	v, img, topics := s.view(req.Group, requireStable), s.env.Image(), req.Topics
	if topics == nil {
		topics = v.all(img)
	}
	out := make([]kmsg.OffsetFetchResponseGroupTopic, len(topics))
	for i, t := range topics {
		out[i] = kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, TopicID: t.TopicID,
			Partitions: make([]kmsg.OffsetFetchResponseGroupTopicPartition, len(t.Partitions))}
		current := img.Topic(t.Topic)
		for j, p := range t.Partitions {
			out[i].Partitions[j] = v.fetch(Key{req.Group, t.Topic, p}, current)
		}
	}
	return r, out, nil
}

// get returns an offset, or nil. It hides the offset of an earlier topic of the same name, whose tombstone may not be
// written yet.
func (v *view) get(k Key, current *metadata.Topic) *Value {
	value := v.store.newest(k)
	if c, ok := v.undone[k]; ok {
		value = c.before
	}
	if value != nil && current != nil && !value.TopicID.IsZero() && value.TopicID != current.ID {
		return nil
	}
	return value
}

func (v *view) fetch(k Key, current *metadata.Topic) kmsg.OffsetFetchResponseGroupTopicPartition {
	r := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: k.Partition, Offset: model.NoOffset, LeaderEpoch: model.NoEpoch, Metadata: new(string)}
	// A transaction is decided before its marker is replicated. Reading from the older offset would process its input twice.
	if v.requireStable && (v.store.isPending(k) || v.undone[k].byMarker) { // mutant: unstable-offset
		r.ErrorCode = kerr.UnstableOffsetCommit.Code
	} else if value := v.get(k, current); value != nil {
		r.Offset, r.LeaderEpoch, *r.Metadata = value.Offset, value.LeaderEpoch, value.Metadata
	}
	return r
}

// all lists the partitions that have an offset, in order. A deleted topic has no id.
func (v *view) all(img *metadata.Image) (out []kmsg.OffsetFetchRequestGroupTopic) {
	keys := slices.Collect(maps.Keys(v.undone))
	for e := range v.store.Entries(v.group) {
		keys = append(keys, e.Key)
	}
	lists.SortFunc(keys, Key.compare)
	for _, k := range slices.Compact(keys) {
		current := img.Topic(k.Topic)
		if v.get(k, current) == nil {
			continue
		}
		if len(out) == 0 || out[len(out)-1].Topic != k.Topic {
			out = append(out, kmsg.OffsetFetchRequestGroupTopic{Topic: k.Topic})
		}
		last := &out[len(out)-1]
		last.Partitions = append(last.Partitions, k.Partition)
		if current != nil {
			last.TopicID = current.ID
		}
	}
	return out
}
