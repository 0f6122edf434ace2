package metadata

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestTheNewestDeletionsAreRememberedAcrossASnapshot(t *testing.T) {
	nth := func(i int) model.UUID { return model.UUID{1, byte(i >> 8), byte(i)} }
	records := []Record{&FeatureRecord{Name: FeatureKbrokerVersion, Level: firstLevelWithDeletedTopics}}
	for i := range maxDeletedTopics + 1 {
		records = append(records, &TopicRecord{Name: "t", ID: nth(i)}, &RemoveTopicRecord{ID: nth(i)})
	}
	img, _, err := Empty().Apply(records)
	require.NoError(t, err)
	deleted := slices.Collect(img.DeletedTopics())
	require.Len(t, deleted, maxDeletedTopics)
	require.Equal(t, nth(1), deleted[0].ID)

	restored, _, err := Empty().Apply(append(slices.Collect(img.Records()), &TopicRecord{Name: "t", ID: nth(1)}))
	require.NoError(t, err)
	require.Equal(t, deleted[1:], slices.Collect(restored.DeletedTopics()), "a topic that exists again does not count")
}
