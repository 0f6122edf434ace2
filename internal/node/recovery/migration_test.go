package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// migration.U7
func TestRecoveredClusterBeginsAtAServedLevel(t *testing.T) {
	const topic = model.TransactionStateTopic
	seed := func(old *metadata.Image) *metadata.Image {
		img, _, err := Seed(SeedOptions{Old: old, OldClusterID: "old", Reports: []*private.RecoveryRequest{report(2, log(topic, 0, 0, 5))}})
		require.NoError(t, err)
		require.True(t, img.Untracked(uuid(0)), "the lost metadata may have let tombstones go")
		return img
	}
	require.Equal(t, metadata.OldestServedLevel, seed(metadata.Empty()).Feature(metadata.FeatureKbrokerVersion))
	for level := range metadata.LatestLevel + 1 {
		old, _, err := oldImage(t, topic).Apply([]metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: level}})
		require.NoError(t, err)
		img := seed(old)
		require.Equal(t, max(level, metadata.OldestServedLevel), img.Feature(metadata.FeatureKbrokerVersion))
		p := img.Partition(tp(topic, 0))
		require.Equal(t, level == 5, p.Integrity.Value().LossEpoch > p.LeaderEpoch, "migration.U5, from level %d", level)
	}
}
