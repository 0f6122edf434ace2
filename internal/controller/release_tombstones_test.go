package controller

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestReleaseNeedsTheLeaderAndThePresentConfig(t *testing.T) {
	w := newWorld(t, 2)
	w.create("a", []int32{1, 2})
	id, basis := w.v.img.Topic("a").ID, w.v.img.ReleaseBasis("a", 1)
	release := func(broker, epoch int32, below int64) error {
		resp := ask[*private.ReleaseTombstonesResponse](w, &private.ReleaseTombstonesRequest{BrokerID: broker, BrokerEpoch: w.v.img.Broker(broker).Epoch,
			Partitions: []private.TombstoneRelease{{TopicID: id, LeaderEpoch: epoch, Basis: basis, Below: below}}})
		return kerr.ErrorForCode(append(resp.ErrorCodes, resp.ErrorCode)[0])
	}
	require.NoError(t, release(1, 0, 5))
	require.ErrorIs(t, release(1, 0, 4), kerr.InvalidUpdateVersion)
	require.ErrorIs(t, release(2, 0, 6), kerr.NotLeaderForPartition)
	require.ErrorIs(t, release(1, 1, 6), kerr.FencedLeaderEpoch)
	require.Empty(t, w.setTierConfigs("a", metadata.HeldGroupsKey, "*"))
	require.ErrorIs(t, release(1, 0, 6), kerr.InvalidUpdateVersion)
	require.EqualValues(t, 5, w.v.img.Removal(model.PartitionID{Topic: id}).Below)
}
