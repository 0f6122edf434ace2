package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestMigrationFromEachLevel(t *testing.T) {
	transactions := model.TopicPartition{Topic: model.TransactionStateTopic}
	state := Partition{
		Replicas: []int32{1}, ISR: []int32{1}, Directories: []model.UUID{{}}, Incarnations: []int64{1}, Leader: 1, LeaderEpoch: 6,
		Integrity: &Integrity{CompactedBelow: 40},
	}
	for level := range LatestLevel + 1 {
		old, _ := apply(t, Empty(), &ClusterRecord{ClusterID: "c"}, &FeatureRecord{Name: FeatureKbrokerVersion, Level: level},
			&TopicRecord{Name: transactions.Topic, ID: id(1)}, &PartitionRecord{TopicID: id(1), State: state})
		require.Equal(t, level < 8, old.NeedsMigration())
		img, _ := apply(t, old, old.Migration()...)
		require.Equal(t, max(level, 8), img.Feature(FeatureKbrokerVersion))
		require.Empty(t, img.Migration())
		require.Equal(t, level == 0, img.upgraded, "only the first release's history needs repairs")

		want := Integrity{CompactedBelow: 40}
		if level == 5 {
			want.LossEpoch = 7
		}
		require.Equal(t, want, img.Partition(transactions).Integrity.Value(), "level %d", level)
		if level < 8 {
			require.Subset(t, old.Migration(), []Record{&QueuedMoveRecord{ID: model.PartitionID{Topic: id(1)}}}, "migration.U4")
		}
	}
}

func TestOnlyAClusterOfKbrokersControllersIsMigrated(t *testing.T) {
	require.False(t, Empty().NeedsMigration(), "the first records of a new cluster are still to come")
	b := NewBuilder(Empty())
	b.SetUnderKRaft()
	require.NoError(t, b.Apply(&ClusterRecord{ClusterID: "c"}))
	img, _ := b.Build()
	require.False(t, img.NeedsMigration())
}

func TestLockOutKeepsAQueuedMove(t *testing.T) {
	state := Partition{Replicas: []int32{1}, ISR: []int32{1}, Directories: []model.UUID{{}}, Incarnations: []int64{1}, Leader: 1}
	img, _ := apply(t, Empty(), &TopicRecord{Name: "t", ID: id(1)}, &PartitionRecord{TopicID: id(1), State: state},
		&QueuedMoveRecord{ID: model.PartitionID{Topic: id(1)}, Target: []int32{2}})
	img, _ = apply(t, img, img.LockOut()...)
	require.Equal(t, []int32{2}, img.Topic("t").QueuedMove(0))
}
