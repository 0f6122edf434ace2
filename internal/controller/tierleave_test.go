package controller

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestTierStaysUntilTheReportsOfDownloadsHold(t *testing.T) {
	w := newWorldWithStore(t)
	w.create("a", []int32{1, 2})
	require.Contains(t, w.setTierConfigs("a", config.LeaveKey, "download"), "is not tiered")
	require.Empty(t, w.setTierConfigs("a", config.TopicTierKey, "true", config.LeaveKey, "download"))
	epoch := func() int32 { return w.part("a", 0).PartitionEpoch }
	staysAfter := func(broker, epoch int32, state metadata.DownloadState) bool {
		req := w.assignRequest(broker, "a", w.part("a", 0).Directory(broker), 0)
		report := metadata.LogReport{PartitionEpoch: epoch, Download: state, TierFloor: 7}
		report.AddTo(&req.Directories[0].Topics[0].Partitions[0].UnknownTags)
		ask[*kmsg.AssignReplicasToDirsResponse](w, req)
		return w.v.img.Topic("a").Tiered()
	}
	before := epoch()
	require.True(t, staysAfter(1, before, metadata.DownloadComplete))
	require.Empty(t, w.setTierConfigs("a", config.LeaveKey, "none"))
	require.Empty(t, w.setTierConfigs("a", config.LeaveKey, "download"))
	require.True(t, staysAfter(2, epoch(), metadata.DownloadComplete), "broker 1 may have dropped segments since")
	require.True(t, staysAfter(1, before, metadata.DownloadComplete), "a late report")

	before = epoch()
	require.True(t, staysAfter(2, before, metadata.DownloadWithdrawn))
	require.True(t, staysAfter(1, epoch(), metadata.DownloadComplete))
	require.True(t, staysAfter(2, before, metadata.DownloadComplete), "a late report")

	leaderEpoch := w.part("a", 0).LeaderEpoch
	require.False(t, staysAfter(2, epoch(), metadata.DownloadComplete))
	require.Empty(t, w.v.img.Config(metadata.ResourceTopic, "a"))
	require.Equal(t, leaderEpoch+1, w.part("a", 0).LeaderEpoch)
	require.True(t, w.part("a", 0).WentBack(2, 6), "a copy of the disk from before the removals")
}

func TestDiscardSparesTheReplicasThatMayBeComplete(t *testing.T) {
	for _, absent := range [][]int32{{2}, {2, 1}} {
		w := newWorldWithStore(t)
		id := model.PartitionID{Topic: w.create("a", []int32{1, 2}).ID}
		require.Empty(t, w.setTierConfigs("a", config.TopicTierKey, "true", minISRKey, "2"))
		w.apply(&metadata.IntegrityRecord{ID: id, Integrity: metadata.Integrity{TierFloor: 7}})
		for _, broker := range absent {
			w.silence(broker)
		}
		before := w.part("a", 0)
		require.Empty(t, w.setTierConfigs("a", config.LeaveKey, "discard"))
		after := w.part("a", 0)
		require.Equal(t, before.Incarnations, after.Incarnations)
		require.ElementsMatch(t, absent, after.ELR)
		require.Equal(t, []bool{true, false}, []bool{after.WentBack(2, 6), after.WentBack(2, 7)})
	}
}
