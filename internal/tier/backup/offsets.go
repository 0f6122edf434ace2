package backup

import (
	"cmp"
	"fmt"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Offsets are the offsets of some groups. In a backup, a tiered topic stands under the id of its tier, because that is
// all that a restore knows of a topic which is newer than the saved metadata.
type Offsets []coordinator.GroupOffset

// offsetsOf returns what is saved of a coordinator's offsets. img must be at least as new as they are.
func offsetsOf(img *metadata.Image, current, previous Offsets) (saved Offsets) {
	for _, o := range current {
		if t := img.TopicByID(o.Topic); t != nil {
			o.Topic = cmp.Or(t.TierID, t.ID)
			saved = append(saved, o)
		}
	}
	for _, o := range previous {
		if Restorable(img, img.TierDeletion(o.Topic)) { // backup.BK4
			saved = append(saved, o)
		}
	}
	return saved
}

// topicOffsets are the offsets of one group in one topic.
type topicOffsets struct {
	group      string
	topic      model.UUID
	partitions Offsets
}

func offsetsLayout(c *flex.Codec, topics *[]topicOffsets) {
	flex.Array(c, topics, func(c *flex.Codec, t *topicOffsets) {
		c.String(&t.group)
		c.UUID(&t.topic)
		flex.Array(c, &t.partitions, func(c *flex.Codec, o *coordinator.GroupOffset) {
			o.Group, o.Topic = t.group, t.topic
			c.Int32(&o.Partition)
			c.Int64(&o.Offset)
			c.String(&o.Metadata)
			c.End()
		})
	})
	c.End()
}

// Encode sorts the offsets, so that the same ones always give the same content. No offsets give an empty content.
func (offsets Offsets) Encode() []byte {
	if len(offsets) == 0 {
		return nil
	}
	lists.SortFunc(offsets, func(a, b coordinator.GroupOffset) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), a.Compare(b.PartitionID))
	})
	var topics []topicOffsets
	first := 0
	for i, o := range offsets {
		if next := i + 1; next == len(offsets) || offsets[next].Group != o.Group || offsets[next].Topic != o.Topic {
			topics, first = append(topics, topicOffsets{o.Group, o.Topic, offsets[first:next]}), next
		}
	}
	return flex.Append(nil, func(c *flex.Codec) { offsetsLayout(c, &topics) })
}

// ParseOffsets is the inverse of Encode.
func ParseOffsets(content []byte) (offsets Offsets, err error) {
	if len(content) == 0 {
		return nil, nil
	}
	var topics []topicOffsets
	if err := flex.Read(content, func(c *flex.Codec) { offsetsLayout(c, &topics) }); err != nil {
		return nil, fmt.Errorf("the backup of offsets: %w", err)
	}
	for _, t := range topics {
		offsets = append(offsets, t.partitions...)
	}
	return offsets, nil
}
