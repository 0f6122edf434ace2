package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/private"
)

func TestSeedKeepsTheTiersThatTheLogsShow(t *testing.T) {
	deletion := func(id byte, phase metadata.TierDeletionPhase) metadata.Record {
		return &metadata.TierDeletionRecord{Deletion: metadata.TierDeletion{ID: uuid(id), TopicID: uuid(id), Phase: phase}}
	}
	old, _, err := oldImage(t, "known", "tiered-later", "turned-off", "recreated").Apply([]metadata.Record{
		&metadata.TopicTierRecord{TopicID: uuid(0), TierID: uuid(0)}, &metadata.TopicTierRecord{TopicID: uuid(2)},
		&metadata.TopicTierRecord{TopicID: uuid(3), TierID: uuid(3)},
		deletion(2, metadata.TierDeleting), deletion(20, metadata.TierKept), deletion(21, metadata.TierKept),
	})
	require.NoError(t, err)
	sent := report(2, log("known", 0, 0, 5), log("tiered-later", 1, 0, 5), log("turned-off", 2, 0, 5), log("restored", 20, 0, 7))
	for i := range sent.Logs {
		sent.Logs[i].TierID = sent.Logs[i].TopicID
	}
	sent.Logs = append(sent.Logs, log("recreated", 10, 0, 7))
	received := &private.RecoveryRequest{}
	require.NoError(t, received.ReadFrom(sent.AppendTo(nil)))

	img, _, err := Seed(SeedOptions{Old: old, OldClusterID: "old", Now: time.Unix(0, 0), Reports: []*private.RecoveryRequest{received}})
	require.NoError(t, err)
	for topic, tier := range map[string]model.UUID{
		"known": uuid(0), "tiered-later": uuid(1), "turned-off": {}, "recreated": {}, "restored": uuid(20),
	} {
		require.Equal(t, tier, img.Topic(topic).TierID, topic)
	}
	require.Equal(t, "true", img.Config(metadata.ResourceTopic, "restored")["remote.storage.enable"])
	require.Equal(t, metadata.OldestServedLevel, img.Feature(metadata.FeatureKbrokerVersion))
	require.True(t, img.TierStore().ReadOnly())
	require.Equal(t, []*metadata.TierDeletion{old.TierDeletion(uuid(2))}, slices.Collect(img.TierDeletions()))
}

func TestTierOfALogIsReadFromItsMark(t *testing.T) {
	disk := memfs.New()
	require.NoError(t, disk.MkdirAll("/t-0", 0o700))
	require.NoError(t, vfs.WriteFile(disk, "/t-0/"+seglog.TierMark{Tier: uuid(7)}.FileName(), nil))
	tier, err := tierOfLog(disk, "/t-0")
	require.NoError(t, err)
	require.Equal(t, uuid(7), tier)
}
