package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestSeedKeepsMissesButDistrustsReleases(t *testing.T) {
	kept, replaced := model.PartitionID{Topic: uuid(0)}, model.PartitionID{Topic: uuid(1)}
	removal := metadata.Removal{Below: 5, LeaderEpoch: 1, ReleasedMs: 3, ExposedMs: 2}
	old, _, err := oldImage(t, "kept", "recreated").Apply([]metadata.Record{
		&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.OldestServedLevel},
		&metadata.RemovalRecord{ID: kept, Removal: removal}, &metadata.RemovalRecord{ID: replaced, Removal: removal},
	})
	require.NoError(t, err)
	img, _, err := Seed(SeedOptions{Old: old, OldClusterID: "old", Now: time.Unix(0, 0),
		Reports: []*private.RecoveryRequest{report(2, log("kept", 0, 0, 5), log("recreated", 10, 0, 7))}})
	require.NoError(t, err)
	removal.LeaderEpoch = model.NoEpoch
	require.Equal(t, &removal, img.Removal(kept))
	require.Nil(t, img.Removal(replaced))
	require.True(t, img.Untracked(uuid(0)) && img.Untracked(uuid(10)))
}
