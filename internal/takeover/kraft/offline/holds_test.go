package offline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/metadata"
)

func TestExportSaysThatGroupsHoldNothingOnKafka(t *testing.T) {
	img, err := applyAt(metadata.Empty(), []metadata.Record{
		&metadata.ClusterRecord{ClusterID: "c"}, &metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: 27},
		&metadata.TopicRecord{Name: "t", ID: topicID}, &metadata.UntrackedRecord{TopicID: topicID},
		&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"}, Key: metadata.HeldGroupsKey, Value: new("*")},
	}, 9, 2)
	require.NoError(t, err)
	snapshot, err := snapshotForKafka(img, nil, nil)
	require.NoError(t, err)
	require.Equal(t, []string{`compaction.coordination.groups of topic "t" is left out, because Kafka does not know it`}, snapshot.notes)
	require.NotContains(t, string(snapshot.data), metadata.HeldGroupsKey)
}

func TestExportLeavesOutTheValidationOfSchemaIDs(t *testing.T) {
	records := []metadata.Record{
		&metadata.ClusterRecord{ClusterID: "c"}, &metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: 27},
		&metadata.TopicRecord{Name: "t", ID: topicID},
	}
	topic := metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"}
	for _, part := range []string{"confluent.key", "confluent.value"} {
		records = append(records, &metadata.ConfigRecord{Resource: topic, Key: part + ".schema.validation", Value: new("true")},
			&metadata.ConfigRecord{Resource: topic, Key: part + ".subject.name.strategy", Value: new("RecordNameStrategy")})
	}
	img, err := applyAt(metadata.Empty(), records, 9, 2)
	require.NoError(t, err)
	snapshot, err := snapshotForKafka(img, nil, nil)
	require.NoError(t, err)
	require.Len(t, snapshot.notes, 4)
	require.NotContains(t, string(snapshot.data), "confluent")
}
