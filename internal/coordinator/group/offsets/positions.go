package offsets

import (
	"iter"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/readers"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Track shows the offsets to a service, which may be nil. Call it before the first Replay.
func (s *Store) Track(service *readers.Service) { s.tracker = service.NewTracker(s) }

// Tracker returns the tracker that Track has made.
func (s *Store) Tracker() *readers.Tracker { return s.tracker }

// positionOf converts an offset. One that is nil or belongs to an earlier topic of that name counts as none.
func positionOf(k Key, topic model.UUID, v *Value) readers.Position {
	p := readers.Position{Offset: model.NoOffset}
	p.Group, p.Topic, p.Partition = k.Group, topic, k.Partition
	if v != nil && (v.TopicID.IsZero() || v.TopicID == topic) {
		if p.Offset = v.Offset; v.Reading != nil {
			p.Reading = *v.Reading
		}
	}
	return p
}

// Positions implements readers.Store.
func (s *Store) Positions(img *metadata.Image, topics readers.Topics) iter.Seq[readers.Position] {
	return func(yield func(readers.Position) bool) {
		for _, t := range s.selectTopics(img, topics) {
			for group := range s.readersOf[t.Name] {
				for partition, v := range s.groups[group][t.Name] {
					if !yield(positionOf(Key{group, t.Name, partition}, t.ID, v)) {
						return
					}
				}
			}
		}
		for producer, keys := range s.txns {
			for k := range keys {
				if t := img.Topic(k.Topic); t != nil && topics.Has(t.ID) {
					p := positionOf(k, t.ID, s.pending[k.Group][k][producer])
					if p.Pending = true; !yield(p) {
						return
					}
				}
			}
		}
	}
}

func (s *Store) selectTopics(img *metadata.Image, topics readers.Topics) (selected []*metadata.Topic) {
	for id := range topics {
		if t := img.TopicByID(id); t != nil {
			selected = append(selected, t)
		}
	}
	if topics == nil {
		for name := range s.readersOf {
			if t := img.Topic(name); t != nil {
				selected = append(selected, t)
			}
		}
	}
	return selected
}

// Remember implements readers.Store.
func (s *Store) Remember(img *metadata.Image, k readers.Key, r coord.Reading) {
	partitions := s.groups[k.Group][img.TopicByID(k.Topic).Name]
	v := *partitions[k.Partition]
	v.Reading = &r
	partitions[k.Partition] = &v
}

// left reports that a group no longer stands at an offset.
func (s *Store) left(k Key, v *Value) {
	if !s.tracker.Watching(k.Group) {
		return
	}
	id := v.TopicID
	if id.IsZero() {
		if t := s.env.Image().Topic(k.Topic); t != nil {
			id = t.ID
		}
	}
	s.tracker.Moved(positionOf(k, id, nil).Key)
}

// Uncommitted lists the partitions of a topic for which a group has no offset. A pending one may still be aborted.
func (s *Store) Uncommitted(group string, topic *metadata.Topic) (partitions []int32) {
	for i := range int32(len(topic.Partitions)) {
		if k := (Key{group, topic.Name, i}); positionOf(k, topic.ID, s.newest(k)).Offset < 0 {
			partitions = append(partitions, i)
		}
	}
	return partitions
}

// mayExpire reports whether the tombstones of a compacted topic can do without an offset.
func (s *Store) mayExpire(e Entry) bool {
	img := s.env.Image()
	t := img.Topic(e.Topic)
	return t == nil || s.tracker.MayExpire(img, positionOf(e.Key, t.ID, e.Value))
}
