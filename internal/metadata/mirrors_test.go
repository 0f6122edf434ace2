package metadata

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestPromotionOutlivesItsTopicOrItsMirror(t *testing.T) {
	state := func(s MirrorState) Record {
		return &TopicMirrorRecord{TopicID: id(1), Mirror: TopicMirror{Name: "prod", MirrorID: id(9), State: s}}
	}
	second := model.PartitionID{Topic: id(1), Partition: 1}
	following, delta := apply(t, small(t), &MirrorRecord{Name: "prod", ID: id(9)}, state(MirrorFollowing),
		&PartitionMirrorRecord{ID: second, Mirror: PartitionMirror{FillEnd: OpenFill}})
	require.True(t, delta.Mirrors)
	require.True(t, Diff(small(t), following).Mirrors)
	require.Equal(t, "prod", following.Topic("a").MirroredBy())
	require.NotNil(t, following.MirrorReserving("a"))

	promoted, _ := apply(t, following, state(MirrorPromoted), &PromotedNameRecord{Mirror: "prod", Topic: "a"},
		&PartitionMirrorRecord{ID: second, Mirror: PartitionMirror{LastEpoch: 4}})
	require.False(t, promoted.Topic("a").Mirrored())
	require.EqualValues(t, OpenFill, following.Topic("a").PartitionMirror(1).FillEnd, "metadata.M1")
	promoted, _ = apply(t, Empty(), collect(promoted)...)

	withoutTopic, _ := apply(t, promoted, &RemoveTopicRecord{ID: id(1)})
	require.Nil(t, withoutTopic.MirrorReserving("a"))

	recreated, _ := apply(t, promoted, &RemoveMirrorRecord{Name: "prod"}, &MirrorRecord{Name: "prod", ID: id(8)})
	require.EqualValues(t, 4, recreated.Topic("a").PartitionMirror(1).LastEpoch)
	require.NotNil(t, recreated.MirrorReserving("a"))
	require.Empty(t, recreated.TopicsOfMirror(recreated.Mirror("prod")))
}

func TestMirrorSelectsWholeNames(t *testing.T) {
	s, err := MirrorProperties{"topics": `orders, shard-\d{1,2},_.*`, "topics.exclude": "shard-7", "groups": ""}.Parse()
	require.NoError(t, err)
	for name, want := range map[string]bool{
		"orders": true, "orders2": false, "shard-12": true, "shard-123": false, "shard-7": false, "__own": true, "__consumer_offsets": false,
	} {
		require.Equal(t, want, s.SelectsTopic(name), name)
	}
	require.False(t, s.SelectsGroup("g"))
}

func TestBadMirrorPropertiesAreNamed(t *testing.T) {
	for key, value := range map[string]string{
		"topic": "a", "topics": "*", "groups": "a)|(b", "sync.interval.ms": "0", "bytes.per.second": "1MB", "tiered": "yes",
	} {
		_, err := MirrorProperties{key: value}.Parse()
		require.ErrorContains(t, err, key)
	}
}

func TestPrintedMirrorHasNoSecret(t *testing.T) {
	printed := fmt.Sprintf("%+v", &MirrorRecord{Properties: MirrorProperties{MirrorBootstrapKey: "kafka:9092", "source.sasl.jaas.config": "hunter2"}})
	require.Contains(t, printed, "kafka:9092")
	require.NotContains(t, printed, "hunter2")
}

func TestOnlyABeginOffsetRaisesTheVersionOfAMirroredPartition(t *testing.T) {
	for version, begin := range []int64{0, 7} {
		written := &PartitionMirrorRecord{Mirror: PartitionMirror{BeginOffset: begin}}
		var out coder
		written.code(&out)
		require.EqualValues(t, version, out.version)
		require.LessOrEqual(t, out.version, newestVersionOf(kindPartitionMirror))
		read := &PartitionMirrorRecord{}
		read.code(&coder{buf: out.buf, reading: true, version: out.version})
		require.Equal(t, written, read)
	}
}
