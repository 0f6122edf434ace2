package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/backup"
)

func TestWhichCopiesOfOffsetsAreSafe(t *testing.T) {
	out, deleted, unknown := model.UUID{1}, model.UUID{2}, model.UUID{3}
	h := horizon{metadataOffset: 50, tiers: map[model.UUID][]reach{
		out: {{name: model.TopicPartition{Topic: "out"}, end: 10, written: 1000}}, deleted: nil,
	}}
	with := func(metadataOffset int64, tier model.UUID, ends ...int64) backup.Copy {
		return backup.Copy{Written: 9000, MetadataOffset: metadataOffset, Ends: &backup.Ends{ByTier: map[model.UUID][]int64{tier: ends}}}
	}
	lacks := func(c backup.Copy) string { return h.lacks(c, map[model.PartitionID]bool{}) }
	require.Empty(t, lacks(with(60, out, 10, 0)))
	require.Equal(t, "out-0", lacks(with(60, out, 11)))
	require.Equal(t, "out-1", lacks(with(60, out, 10, 1)), "a partition that is younger than the metadata")
	require.Empty(t, lacks(with(60, deleted, 5)))
	require.Empty(t, lacks(with(40, unknown, 5)), "a topic that was deleted long ago")
	require.Contains(t, lacks(with(60, unknown, 5)), unknown.String(), "a topic that is younger than the metadata")
	require.Empty(t, lacks(backup.Copy{Written: 999}), "a copy of feature level 3")
	require.Equal(t, "out-0", lacks(backup.Copy{Written: 1001}))
}

func TestACopyFromBeforeATierIsSafeOnlyOnceThatHasCaughtUp(t *testing.T) {
	topic, tier := model.UUID{1}, model.UUID{2}
	h := horizon{
		tiers:  map[model.UUID][]reach{tier: {{name: model.TopicPartition{Topic: "out"}, end: 10, written: 1000}}},
		topics: map[model.UUID]model.UUID{tier: topic},
	}
	untiered, firstTier := &backup.Ends{Others: []model.UUID{topic}}, &backup.Ends{ByTier: map[model.UUID][]int64{topic: {3}}}
	reached := map[model.PartitionID]bool{}
	require.Empty(t, h.lacks(backup.Copy{Written: 2000, Ends: &backup.Ends{}}, reached), "a topic that was created later")
	require.Empty(t, h.lacks(backup.Copy{Written: 999, Ends: untiered}, reached), "a later record is uploaded")
	require.Equal(t, "out-0", h.lacks(backup.Copy{Written: 2000, Ends: untiered}, reached))
	require.Equal(t, "out-0", h.lacks(backup.Copy{Written: 2000, Ends: firstTier}, reached))
	require.Empty(t, h.lacks(backup.Copy{Written: 3000, Ends: &backup.Ends{ByTier: map[model.UUID][]int64{tier: {10}}}}, reached))
	require.Empty(t, h.lacks(backup.Copy{Written: 2000, Ends: untiered}, reached), "the ends of a later copy are reached")
}
