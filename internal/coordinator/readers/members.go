package readers

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// Members knows which groups of a shard are reading, whether or not they have committed.
type Members interface {
	// Active iterates over the groups that have members.
	Active(yield func(group string) bool)
	// Uncommitted lists, in order, the partitions of a topic that a group's members subscribe to, and for which it has no offset.
	Uncommitted(group string, topic *metadata.Topic) []int32
	// WatchMembers asks for a call of Tracker.CheckMembers in a few seconds.
	WatchMembers(now time.Time)
}

// CountMembers makes a group hold tombstones before its first commit (G13).
func (t *Tracker) CountMembers(m Members) {
	if t != nil {
		t.members = m
	}
}

// beginners lists the groups that read a partition without an offset. held has the patterns of the groups that count, by topic.
func (t *Tracker) beginners(img *metadata.Image, held map[model.UUID][]string) (keys []Key) {
	if t.members == nil || len(held) == 0 {
		return nil
	}
	for group := range t.members.Active {
		for id, patterns := range held {
			if coord.Matches(patterns, group) {
				for _, partition := range t.members.Uncommitted(group, img.TopicByID(id)) {
					keys = append(keys, Key{group, model.PartitionID{Topic: id, Partition: partition}})
				}
			}
		}
	}
	return keys
}

// CheckMembers tells the leaders of the beginners that have committed or left. Members come and go in too many ways to report each.
func (t *Tracker) CheckMembers(now time.Time) {
	img, still := t.service.o.Image(), map[Key][]int32{}
	for k := range t.watchedBeginners {
		whole := Key{k.Group, model.PartitionID{Topic: k.Topic}}
		if _, known := still[whole]; !known && img.TopicByID(k.Topic) != nil {
			still[whole] = t.members.Uncommitted(k.Group, img.TopicByID(k.Topic))
		}
		if _, waits := slices.BinarySearch(still[whole], k.Partition); !waits {
			delete(t.watchedBeginners, k)
			t.Moved(k)
		}
	}
	if len(t.watchedBeginners) > 0 {
		t.members.WatchMembers(now)
	}
}

// heldGroups returns the patterns of the topics that wait for groups and have had tombstones.
func (s *Service) heldGroups(img *metadata.Image, topics Topics) map[model.UUID][]string {
	held := map[model.UUID][]string{}
	for id := range img.TopicsWithRemovals {
		if groups := s.policy(img, id).groups; topics.Has(id) && len(groups) > 0 {
			held[id] = groups
		}
	}
	return held
}

// describeBeginners lists the groups that hold tombstones without an offset.
func (t *Tracker) describeBeginners(img *metadata.Image, held map[model.UUID][]string, groups []string) (out []private.Reader) {
	for _, k := range t.beginners(img, held) {
		if removal := img.Removal(k.PartitionID); removal != nil && len(removal.Upcoming) > 0 && isSelected(groups, k.Group) {
			due, _ := coord.FirstDue(removal.Upcoming, 0)
			out = append(out, private.Reader{Group: k.Group, Topic: img.TopicByID(k.Topic).Name, Partition: k.Partition,
				Offset: model.NoOffset, Held: true, DueMs: due})
		}
	}
	return out
}
