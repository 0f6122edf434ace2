package quorum

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// migration.U4
func TestSnapshotAtTheOldestServedLevelLocksEarlierReleasesOut(t *testing.T) {
	for level, want := range map[int16]bool{5: false, metadata.OldestServedLevel: true} {
		topic := model.UUID{1}
		img, _, err := metadata.Empty().Apply([]metadata.Record{
			&metadata.ClusterRecord{ClusterID: "c"}, &metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: level},
			&metadata.TopicRecord{Name: "t", ID: topic},
			&metadata.PartitionRecord{TopicID: topic, State: metadata.Partition{
				Replicas: []int32{1}, ISR: []int32{1}, Directories: []model.UUID{{}}, Incarnations: []int64{1}, Leader: 1,
			}},
		})
		require.NoError(t, err)
		encoded, err := EncodeImage(img)
		require.NoError(t, err)
		const batchHead = 2 // The version and the number of records.
		require.Equal(t, want, bytes.Contains(encoded, metadata.AppendBatch(nil, img.LockOut())[batchHead:]), "level %d", level)
		decoded, err := DecodeImage(encoded)
		require.NoError(t, err)
		require.False(t, decoded.Topic("t").HasQueuedMoves())
	}
}

// seedSource offers one snapshot, and ends the context of an observer that asks for more.
type seedSource struct {
	seed   []byte
	cancel context.CancelFunc
}

const seedOffset, seedEpoch = 10, 2

func (s seedSource) FetchMetadata(ctx context.Context, req *private.FetchMetadataRequest) (*private.FetchMetadataResponse, error) {
	if req.Index == seedOffset {
		s.cancel()
		return nil, ctx.Err()
	}
	return &private.FetchMetadataResponse{SnapshotIndex: seedOffset, SnapshotEpoch: seedEpoch, SnapshotSize: int64(len(s.seed)), SnapshotData: s.seed}, nil
}

// migration.U1
func TestRunningBrokerFollowsAHandoverOnlyToAServedLevel(t *testing.T) {
	for level, follows := range map[int16]bool{1: false, metadata.OldestServedLevel: true} {
		b := metadata.NewBuilder(metadata.Empty())
		require.NoError(t, b.Apply(&metadata.ClusterRecord{ClusterID: "c"}))
		require.NoError(t, b.Apply(&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: level}))
		b.SetPosition(seedOffset, seedEpoch)
		img, _ := b.Build()
		seed, err := EncodeImage(img)
		require.NoError(t, err)
		underKRaft := func(_ context.Context, publish Subscriber) error {
			b := metadata.NewBuilder(metadata.Empty())
			b.SetUnderKRaft()
			publish(b.Build())
			return nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		observer := NewObserver(ObserverOptions{Source: seedSource{seed, cancel}, Before: underKRaft, Logger: zap.NewNop()})
		if err := observer.Run(ctx); follows {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "at kbroker.version 1: upgrade them")
		}
		require.Equal(t, follows, !observer.Image().UnderKRaft())
	}
}
