package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/erased"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestSeedKeepsErasedRecordsUnlessTheirTopicIsReplaced(t *testing.T) {
	records := []metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.OldestServedLevel}}
	for _, id := range []model.PartitionID{{Topic: uuid(0)}, {Topic: uuid(1)}} {
		records = append(records, &metadata.DropErasedRecord{ID: id, Floor: erased.Floor{Below: 2}},
			metadata.NewEraseRecord(id, erased.Request{ID: uuid(7), Ranges: []erased.Range{{First: 5, Last: 5}}}))
	}
	old, _, err := oldImage(t, "kept", "recreated").Apply(records)
	require.NoError(t, err)
	img, _, err := Seed(SeedOptions{Old: old, OldClusterID: "old", Now: time.Unix(0, 0),
		Reports: []*private.RecoveryRequest{report(2, log("kept", 0, 0, 5), log("recreated", 10, 0, 7))}})
	require.NoError(t, err)
	require.Equal(t, old.Topic("kept").Erased(0), img.Topic("kept").Erased(0))
	require.False(t, img.Topic("recreated").HasErased())
}
