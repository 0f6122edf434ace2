package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

func uuid(n byte) model.UUID { return model.UUID{1, 15: n} }

func tp(topic string, partition int32) model.TopicPartition {
	return model.TopicPartition{Topic: topic, Partition: partition}
}

// oldImage is of the first release. Its topics have one partition on brokers 1 and 2, of incarnation 5, with only broker 2 in sync.
func oldImage(t *testing.T, topics ...string) *metadata.Image {
	records := []metadata.Record{&metadata.ClusterRecord{ClusterID: "old"}}
	for _, id := range []int32{1, 2} {
		records = append(records, &metadata.RegisterBrokerRecord{ID: id, Epoch: int64(id), Listeners: []metadata.Listener{{Host: "original"}}})
	}
	for i, name := range topics {
		records = append(records, &metadata.TopicRecord{Name: name, ID: uuid(byte(i))}, &metadata.PartitionRecord{
			TopicID: uuid(byte(i)), State: metadata.Partition{
				Replicas: []int32{1, 2}, ISR: []int32{2}, Leader: 2, Directories: make([]model.UUID, 2), Incarnations: []int64{5, 5},
			},
		}, &metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}, Key: "retention.ms", Value: new("1")})
	}
	img, _, err := metadata.Empty().Apply(records)
	require.NoError(t, err)
	return img
}

func report(broker int32, logs ...private.RecoveryLog) *private.RecoveryRequest {
	return &private.RecoveryRequest{From: private.RecoveryNode{NodeID: broker}, Directories: []model.UUID{uuid(99)}, Logs: logs}
}

func log(topic string, id byte, partition int32, incarnation int64) private.RecoveryLog {
	return private.RecoveryLog{Topic: topic, TopicID: uuid(id), Partition: partition, Incarnation: incarnation, Directory: uuid(99)}
}

func TestSeedReconcilesLogsAndMetadata(t *testing.T) {
	img, outcome, err := Seed(SeedOptions{
		Old: oldImage(t, "behind", "outdated", "moved", "recreated"), OldClusterID: "old", Now: time.Unix(0, 0),
		Reports: []*private.RecoveryRequest{
			report(1, log("behind", 0, 0, 5), log("outdated", 1, 0, 4), log("recreated", 10, 0, 7), log("deleted", 11, 0, 3),
				log("../bad", 12, 0, 9), log("huge", 13, 1<<30, 9)),
			report(3, log("moved", 2, 0, 6), log("behind", 0, 2, 8), log("behind", 0, 0, 2)),
		},
	})
	require.NoError(t, err)
	require.Equal(t, Outcome{
		Adopted:   []model.TopicPartition{tp("behind", 2), tp("recreated", 0)},
		Lost:      []model.TopicPartition{tp("behind", 1), tp("outdated", 0)},
		OutOfSync: []model.TopicPartition{tp("behind", 0), tp("moved", 0)},
	}, outcome)
	require.Equal(t, 4, img.TopicCount(), "an older log of an unknown topic was deleted, and brings nothing back")
	require.Equal(t, []int32{1}, img.Partition(tp("behind", 0)).LastKnownELR)
	require.Equal(t, []int32{2}, img.Partition(tp("outdated", 0)).LastKnownELR)
	require.Equal(t, int64(6), img.Partition(tp("moved", 0)).Incarnation(3))
	require.Equal(t, uuid(10), img.Topic("recreated").ID)
	require.Equal(t, "-1", img.Config(metadata.ResourceTopic, "recreated")["retention.ms"])
	require.Equal(t, "1", img.Config(metadata.ResourceTopic, "behind")["retention.ms"])

	require.NotEqual(t, "old", img.ClusterID())
	require.Equal(t, []string{"old"}, img.History().Ancestors)
	require.Equal(t, metadata.OldestServedLevel, img.Feature(metadata.FeatureKbrokerVersion))
	require.Equal(t, 3, img.BrokerCount())
	for b := range img.Brokers() {
		require.True(t, b.Fenced)
		require.Empty(t, b.Listeners)
		require.Less(t, b.Epoch, img.History().FirstBrokerEpoch)
	}
	require.Equal(t, img.History().FirstBrokerEpoch, img.NextBrokerEpoch())
	require.Greater(t, min(img.NextProducerID(), img.NextIncarnation()), int64(counterGap))
}

// Broker 1 has never been in sync.
func TestNewCopyDoesNotStandInForATable(t *testing.T) {
	old, _, err := oldImage(t, "plain", "table", "unlisted").Apply([]metadata.Record{
		&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: metadata.OldestServedLevel},
		&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "table"}, Key: "cleanup.policy", Value: new("compact")},
	})
	require.NoError(t, err)
	img, outcome, err := Seed(SeedOptions{Old: old, OldClusterID: "old", Reports: []*private.RecoveryRequest{
		report(1, log("plain", 0, 0, 5), log("table", 1, 0, 5), log("unlisted", 2, 0, 0)),
	}})
	require.NoError(t, err)
	require.Equal(t, []model.TopicPartition{tp("table", 0), tp("unlisted", 0)}, outcome.Lost)
	require.Equal(t, []int32{2}, img.Partition(tp("table", 0)).LastKnownELR)
	require.Equal(t, []int32{1}, img.Partition(tp("plain", 0)).LastKnownELR)
}

func TestSeedPausesMirrorsAndForgetsTheirReplacedTopics(t *testing.T) {
	following := metadata.TopicMirror{Name: "prod", State: metadata.MirrorFollowing}
	old, _, err := oldImage(t, "following", "diverged", "recreated").Apply([]metadata.Record{
		&metadata.MirrorRecord{Name: "prod"},
		&metadata.TopicMirrorRecord{TopicID: uuid(0), Mirror: following},
		&metadata.TopicMirrorRecord{TopicID: uuid(1), Mirror: metadata.TopicMirror{State: metadata.MirrorStopped, Reason: metadata.StopDiverged}},
		&metadata.TopicMirrorRecord{TopicID: uuid(2), Mirror: following},
		&metadata.PartitionMirrorRecord{ID: model.PartitionID{Topic: uuid(2)}, Mirror: metadata.PartitionMirror{FillEnd: 9}},
	})
	require.NoError(t, err)
	img, _, err := Seed(SeedOptions{Old: old, OldClusterID: "old", Reports: []*private.RecoveryRequest{report(1, log("recreated", 10, 0, 7))}})
	require.NoError(t, err)
	require.True(t, img.Mirror("prod").Paused)
	require.Equal(t, metadata.StopPaused, img.Topic("following").Mirror.Reason)
	require.Equal(t, metadata.StopDiverged, img.Topic("diverged").Mirror.Reason)
	require.Nil(t, img.Topic("recreated").Mirror)
}

func TestSummarize(t *testing.T) {
	require.Equal(t, "a (2 partitions), b-3, __x-0", Summarize([]model.TopicPartition{tp("__x", 0), tp("a", 0), tp("a", 1), tp("b", 3)}))
}

func TestSeedDropsQueuedMoves(t *testing.T) {
	old, _, err := oldImage(t, "kept", "recreated").Apply([]metadata.Record{
		&metadata.QueuedMoveRecord{ID: model.PartitionID{Topic: uuid(0)}, Target: []int32{3}},
		&metadata.QueuedMoveRecord{ID: model.PartitionID{Topic: uuid(1)}, Target: []int32{3}},
	})
	require.NoError(t, err)
	img, _, err := Seed(SeedOptions{Old: old, OldClusterID: "old", Reports: []*private.RecoveryRequest{report(1, log("recreated", 10, 0, 7))}})
	require.NoError(t, err)
	require.False(t, img.Topic("kept").HasQueuedMoves())
}
