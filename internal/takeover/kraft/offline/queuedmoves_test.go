package offline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestExportSaysThatQueuedMovesAreLeftOut(t *testing.T) {
	img, err := applyAt(metadata.Empty(), []metadata.Record{
		&metadata.ClusterRecord{ClusterID: "c"}, &metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: 27},
		&metadata.TopicRecord{Name: "t", ID: topicID},
		&metadata.PartitionRecord{TopicID: topicID, State: metadata.Partition{
			Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: make([]model.UUID, 1), Incarnations: []int64{1},
		}},
		&metadata.QueuedMoveRecord{ID: model.PartitionID{Topic: topicID}, Target: []int32{2}},
	}, 9, 2)
	require.NoError(t, err)
	snapshot, err := snapshotForKafka(img, nil, nil)
	require.NoError(t, err)
	require.Len(t, snapshot.notes, 1)
	require.Contains(t, snapshot.notes[0], `reassignments of topic "t"`)
}
