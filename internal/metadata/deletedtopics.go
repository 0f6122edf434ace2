package metadata

import (
	"iter"
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

const kindDeletedTopic recordKind = 60

// maxDeletedTopics is how many deletions an image remembers. A broker that has missed more keeps the older logs as strays.
const maxDeletedTopics = 10_000

// firstLevelWithDeletedTopics is the level of FeatureKbrokerVersion from which an image remembers deletions. A replay of an older log
// must yield what the nodes of that time have put in their snapshots.
const firstLevelWithDeletedTopics = 5

// DeletedTopicRecord remembers that a topic was deleted on purpose, so that a broker that was down can remove its logs. Only
// snapshots have it, because in the log the RemoveTopicRecord says the same.
type DeletedTopicRecord struct {
	Name string
	ID   model.UUID
	// LastIncarnation is the highest number that any replica had then. A later topic of the same name has higher ones.
	LastIncarnation int64
}

func (*DeletedTopicRecord) kind() recordKind { return kindDeletedTopic }

func (r *DeletedTopicRecord) code(c *coder) {
	c.str(&r.Name)
	c.uuid(&r.ID)
	c.i64(&r.LastIncarnation)
}

func (b *Builder) rememberDeletion(r *DeletedTopicRecord) {
	list := b.next.deletedTopics
	if !b.ownsDeletedTopics {
		list, b.ownsDeletedTopics = slices.Clip(list), true // so that append copies it
	}
	list = append(list, r)
	b.next.deletedTopics = list[max(0, len(list)-maxDeletedTopics):]
}

// DeletedTopics iterates over the most recently deleted topics, the oldest first. It leaves out those that have been restored under
// their old id. The records must not be modified (metadata.M1).
func (img *Image) DeletedTopics() iter.Seq[*DeletedTopicRecord] {
	return func(yield func(*DeletedTopicRecord) bool) {
		for _, r := range img.deletedTopics {
			if img.TopicByID(r.ID) == nil && !yield(r) {
				return
			}
		}
	}
}

func (img *Image) yieldDeletedTopics(yield func(Record) bool) bool {
	for _, r := range img.deletedTopics {
		if !yield(r) {
			return false
		}
	}
	return true
}
