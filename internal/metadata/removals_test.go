package metadata

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestRemovalsSurviveASnapshotAndLeaveOlderImagesAlone(t *testing.T) {
	apply := func(img *Image, records ...Record) *Image {
		next, _, err := img.Apply(records)
		require.NoError(t, err)
		return next
	}
	p := model.PartitionID{Topic: id(1)}
	first := apply(Empty(), &TopicRecord{Name: "older", ID: id(1)},
		&PartitionRecord{TopicID: id(1), State: Partition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}, Incarnations: []int64{1}, Directories: []model.UUID{{}}}},
		&FeatureRecord{Name: FeatureKbrokerVersion, Level: OldestServedLevel}, &TopicRecord{Name: "newer", ID: id(2)},
		&RemovalRecord{ID: p, Removal: Removal{Below: 1}})
	second := apply(Empty(), slices.Collect(apply(first, &RemovalRecord{ID: p, Removal: Removal{Below: 2}}).Records())...)
	require.Equal(t, []int64{1, 2}, []int64{first.Removal(p).Below, second.Removal(p).Below})
	require.Equal(t, []bool{true, false}, []bool{second.Untracked(id(1)), second.Untracked(id(2))})
	require.Equal(t, []model.PartitionID{p}, Diff(first, second).Removals)
	require.False(t, apply(second, &RemoveTopicRecord{ID: id(1)}).HasRemovals())
}
