package offsets

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

// copiedTag marks an offset that a mirror has copied. It has no content.
const copiedTag = 0x6b01

// CopyVerdict says what becomes of an offset that a mirror has read in its source.
type CopyVerdict int

// The verdicts.
const (
	// CopyNeeded means that the offset is committed here.
	CopyNeeded CopyVerdict = iota
	// CopyPresent means that an earlier copy is equal and recent.
	CopyPresent
	// CopyRefused means that the group has committed an offset here, which stays.
	CopyRefused
)

// renewCopyAfter is the age at which an unchanged copy is written again. Otherwise the offset of a quiet partition could expire
// between a promotion and the start of its consumer.
const renewCopyAfter = time.Hour

// JudgeCopy decides about one copied offset. adoptedMs is when the mirror adopted the topic, or 0: what the group committed here
// before that is outdated, because it has gone on in the other cluster since.
func (s *Store) JudgeCopy(now time.Time, group string, item *Item, adoptedMs int64) CopyVerdict {
	k := Key{group, item.Topic, item.Partition}
	switch old := s.newest(k); {
	case !s.HasOffset(group, item):
		return CopyNeeded
	case s.isPending(k), !old.Copied && old.CommitMs >= adoptedMs:
		return CopyRefused
	case old.Copied && old.Offset == item.Offset && old.Metadata == *item.Metadata && now.Sub(time.UnixMilli(old.CommitMs)) < renewCopyAfter:
		return CopyPresent
	}
	return CopyNeeded
}

// OwnOffset returns the offset that a group has committed here, if no copy replaces it. adoptedMs is that of JudgeCopy.
func (s *Store) OwnOffset(group string, item *Item, adoptedMs int64) (offset int64, found bool) {
	old := s.newest(Key{group, item.Topic, item.Partition})
	if old == nil || !s.HasOffset(group, item) || old.Copied || old.CommitMs < adoptedMs {
		return 0, false
	}
	return old.Offset, true
}

// GroupsOfTopics describes the groups that have offsets in the selected topics.
func (s *Store) GroupsOfTopics(selects func(*metadata.Topic) bool) (groups []mirrorapi.LocalGroup) {
	img := s.env.Image()
	for _, group := range slices.Compact(lists.Sorted(slices.Concat(lists.SortedKeys(s.groups), lists.SortedKeys(s.pending)))) {
		g := mirrorapi.LocalGroup{Group: group}
		for e := range s.Entries(group) {
			t := img.Topic(e.Topic)
			if t == nil || (!e.TopicID.IsZero() && e.TopicID != t.ID) {
				continue
			}
			outdated := t.Mirror != nil && e.CommitMs < t.Mirror.AdoptedMs && e.Producer == NoProducer
			o := mirrorapi.LocalOffset{Topic: e.Topic, Partition: e.Partition, Offset: e.Offset, Copied: e.Copied, Own: !e.Copied && !outdated}
			if g.HasCommitted = g.HasCommitted || o.Own; selects(t) {
				g.Offsets = append(g.Offsets, o)
			}
		}
		if len(g.Offsets) > 0 {
			lists.SortFunc(g.Offsets, func(a, b mirrorapi.LocalOffset) int { return a.TopicPartition().Compare(b.TopicPartition()) })
			groups = append(groups, g)
		}
	}
	return groups
}

// ChangeCopies returns the records of an action. It leaves out each offset that the group has changed or is about to change.
func (s *Store) ChangeCopies(g mirrorapi.GroupOffsets) (records []coordinator.Record) {
	img := s.env.Image()
	for _, o := range g.Offsets {
		t := img.TopicByID(o.TopicID)
		if !t.Mirrored() {
			continue
		}
		k := Key{g.Group, t.Name, o.Partition}
		switch old := s.newest(k); {
		case old == nil || old.Offset != o.Offset || s.isPending(k):
		case g.Action == mirrorapi.RemoveCopies && old.Copied && t.Following():
			s.stats.Deletions.Add(1)
			records = append(records, k.Tombstone())
		case g.Action == mirrorapi.TagAsCopies && !old.Copied:
			tagged := *old
			tagged.Copied = true
			records = append(records, tagged.Record(k, s.env.ValueVersions()))
		}
	}
	return records
}
