package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

func TestSizeOfATopicNeedsAnInSyncReplicaOfEachPartition(t *testing.T) {
	topic := &kadm.TopicDetail{Topic: "t", Partitions: kadm.PartitionDetails{
		0: {Partition: 0, ISR: []int32{1, 2}}, 1: {Partition: 1, ISR: []int32{2}},
	}}
	for want, second := range map[int64]map[int32]int64{130: {2: 30, 3: 999}, 100: {2: 0}, -1: {3: 5}} {
		require.Equal(t, want, sizeOfTopic(topic, ReplicaSizes{{Topic: "t"}: {1: 100, 2: 90}, {Topic: "t", Partition: 1}: second}).Total())
	}
	require.EqualValues(t, -1, sizeOfTopic(topic, nil).Total())
}
