package kraft

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

var topicID = model.UUID{1}

func apply(t testing.TB, s *State, records ...Record) *metadata.Delta {
	d, err := s.Apply(EncodeBatch(s.Position().EndOffset, 1, MaxMetadataVersion, records...))
	require.NoError(t, err)
	return d
}

func restart(t *testing.T, s *State) *State {
	s, err := Unmarshal(s.Marshal())
	require.NoError(t, err)
	return s
}

func newPartition(index int32, replicas ...int32) *Partition {
	return &Partition{TopicID: topicID, PartitionID: index, Replicas: replicas, ISR: replicas[:1], Leader: replicas[0]}
}

func TestTransactionIsVisibleOnlyAtItsEnd(t *testing.T) { // kraft.K3
	s := NewState("cluster")
	first := EncodeBatch(0, 1, MaxMetadataVersion, &Topic{"before", model.UUID{2}}, &BeginTransaction{}, &Topic{"t", topicID})
	for range 2 { // a restart reads the open transaction again
		s = restart(t, s)
		_, err := s.Apply(first)
		require.NoError(t, err)
		require.Nil(t, apply(t, s, newPartition(0, 1)))
		require.Equal(t, []any{1, Position{EndOffset: 1, Epoch: 1}, Position{EndOffset: 4, Epoch: 1}}, []any{s.Image().TopicCount(), s.Applied(), s.Position()})
	}
	require.Len(t, apply(t, s, &EndTransaction{}).Topics, 1)
	require.EqualValues(t, 4, s.Image().Offset())

	require.Nil(t, apply(t, s, &BeginTransaction{}, &RemoveTopic{topicID}))
	require.Nil(t, apply(t, s, &Voters{Voters: []Voter{{ID: 7}}}))
	require.Nil(t, apply(t, s, &AbortTransaction{}, &NoOp{}))
	require.Equal(t, []any{1, 1, s.Position()}, []any{s.Image().PartitionCount(), len(s.Voters()), s.Applied()})
}

func TestApplyRefusesWhatDoesNotFit(t *testing.T) {
	for text, records := range map[string][]Record{
		"offset 0: EndTransaction: no transaction": {&EndTransaction{}},
		"offset 1: BeginTransaction: another":      {&BeginTransaction{}, &BeginTransaction{}},
		"offset 1: PartitionChange: partition 0":   {&BeginTransaction{}, &PartitionChange{}, &EndTransaction{}},
		"lacks a partition below 1":                {&Topic{"t", topicID}, newPartition(1, 1)},
		`offset 0: ClientQuota: quota "new_rate"`:  {&ClientQuota{Key: "new_rate"}},
	} {
		_, err := NewState("cluster").Apply(EncodeBatch(0, 1, MaxMetadataVersion, records...))
		require.ErrorContains(t, err, text)
	}
	_, err := NewState("cluster").Apply(EncodeBatch(1, 1, MaxMetadataVersion, &NoOp{}))
	require.ErrorIs(t, err, metadata.ErrMismatch)
}

func TestPartitionsInAnyOrderAndWithoutDirectories(t *testing.T) {
	s := NewState("cluster")
	apply(t, s, &Topic{"t", topicID}, newPartition(2, 7), newPartition(0, 5), newPartition(1, 6),
		&PartitionChange{TopicID: topicID, Leader: 5, Replicas: []int32{5, 6}, Directories: []model.UUID{{5}, UnassignedDirectory}},
		&PartitionChange{TopicID: topicID, Leader: metadata.NoLeaderChange, Replicas: []int32{7, 6, 5}, LeaderRecoveryState: 1})
	partitions := s.Image().Topic("t").Partitions
	require.EqualValues(t, 7, partitions[2].Leader)
	require.Equal(t, &metadata.Partition{
		Replicas: []int32{7, 6, 5}, ISR: []int32{5}, Directories: []model.UUID{{}, {}, {5}}, Incarnations: []int64{1, 1, 1},
		Leader: 5, LeaderEpoch: 1, PartitionEpoch: 2, Recovering: true,
	}, partitions[0])
}

func TestClearELRCountsARemovedReplica(t *testing.T) {
	s, p := NewState("cluster"), newPartition(0, 1, 2)
	p.ELR = []int32{2}
	apply(t, s, &Topic{"t", topicID}, p, newPartition(1, 1), &PartitionChange{TopicID: topicID, Leader: 1, Replicas: []int32{1}})
	require.Empty(t, s.Image().Topic("t").Partitions[0].ELR)
	s = restart(t, s)
	require.Empty(t, apply(t, s, &ClearELR{"s"}).Topics)
	apply(t, s, &ClearELR{}, &ClearELR{"t"})
	partitions := s.Image().Topic("t").Partitions
	require.Equal(t, []int32{2, 0}, []int32{partitions[0].PartitionEpoch, partitions[1].PartitionEpoch})
}

func TestAmendedAndRemovedRegistrations(t *testing.T) {
	s := NewState("cluster")
	apply(t, s, &RegisterBroker{BrokerID: 1, BrokerEpoch: 5}, &RegisterBroker{BrokerID: 2, BrokerEpoch: 6},
		&RegisterBroker{BrokerID: 1, BrokerEpoch: 5, LogDirs: []model.UUID{{9}, {3}}}, &FenceBroker{1, 5}, &UnregisterBroker{2, 6})
	img, err := Adopt(s.Image())
	require.NoError(t, err)
	require.Equal(t, &metadata.Broker{ID: 1, Epoch: 5, LogDirs: []model.UUID{{3}, {9}}, Fenced: true}, img.Broker(1))
	require.Equal(t, []int64{0, 7}, []int64{img.LastEpoch(2), img.NextBrokerEpoch()})
}

func TestAdoptDropsTopicKeysOfKafka3(t *testing.T) {
	s := NewState("cluster")
	apply(t, s, &Topic{"t", topicID}, &Config{2, "t", "message.format.version", new("3.0")}, &Config{2, "t", "retention.ms", new("5")})
	img, err := Adopt(s.Image())
	require.NoError(t, err)
	require.Equal(t, map[string]string{"retention.ms": "5"}, img.Config(metadata.ResourceTopic, "t"))
}

func TestACLStaysUntilItsLastIDIsRemoved(t *testing.T) {
	s := NewState("cluster")
	apply(t, s, &AccessControlEntry{ID: model.UUID{1}, ResourceType: 2}, &AccessControlEntry{ID: model.UUID{2}, ResourceType: 2})
	s = restart(t, s)
	apply(t, s, &RemoveAccessControlEntry{model.UUID{1}}, &RemoveAccessControlEntry{model.UUID{1}})
	require.Equal(t, 1, s.Image().ACLCount())
	apply(t, s, &RemoveAccessControlEntry{model.UUID{2}})
	require.Zero(t, s.Image().ACLCount())
}

func TestUnmarshalRefusesDamage(t *testing.T) {
	data := NewState("cluster").Marshal()
	for n := range data {
		_, err := Unmarshal(data[:n])
		require.ErrorIs(t, err, ErrMalformed)
	}
}

func TestObstacles(t *testing.T) {
	for _, c := range []struct {
		record Record
		text   string
	}{
		{&FeatureLevel{"metadata.version", 16}, "upgrade --metadata 3.9"},
		{&FeatureLevel{"metadata.version", 34}, "serves up to 33; use a newer kbroker"},
		{&FeatureLevel{"share.version", 3}, "--feature share.version=2"},
		{&FeatureLevel{"new.version", 1}, "--feature new.version=0"},
		{&ZKMigrationState{1}, "ZooKeeper: the migration"},
		{&ZKMigrationState{3}, ""},
		{&Config{2, "t", "remote.storage.enable", new(" TRUE")}, "topic t: it uses tiered storage"},
		{&Config{2, "t", "remote.storage.enable", new("false")}, ""},
		{&Config{2, "t", "message.format.version", new("3.0")}, ""},
		{&Config{2, "t", "segment.bytes", new("1000")}, ""},
		{&Config{4, "1", "listener.name.a.ssl.client.auth", new("required")}, "--broker 1 --delete-config listener.name.a.ssl.client.auth"},
		{&Config{2, "t", "retention.ms", new("soon")}, "--topic t --delete-config retention.ms'"},
		{&Config{2, "t", "confluent.tier.enable", new("true")}, "topic t: it uses tiered storage"},
		{&Config{4, "", "log.retention.ms", new("${env:RETENTION}")}, "refers to a config provider"},
		{&Config{4, "1", "listener.name.a.ssl.key.password", new("${env:PASSWORD}")}, ""},
		{&Config{4, "1", "cordoned.log.dirs", new("*")}, ""},
	} {
		s := NewState("cluster")
		apply(t, s, &FeatureLevel{"metadata.version", 17}, c.record)
		if err := Refuse(Obstacles(restart(t, s).Facts())); c.text == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.text)
		}
	}
}

// BenchmarkFirstImage reads a snapshot of 100,000 partitions with three replicas. MB-kept is the heap that the image holds.
func BenchmarkFirstImage(b *testing.B) {
	for _, topics := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(topics, "-topics"), func(b *testing.B) {
			snapshot := largeSnapshot(b, topics, int32(100_000/topics))
			before := liveHeap()
			var s *State
			b.ReportAllocs()
			for b.Loop() {
				s, _ = ReadSnapshot("cluster", Position{EndOffset: 1, Epoch: 1}, snapshot)
			}
			b.ReportMetric((liveHeap()-before)/1e6, "MB-kept")
			b.ReportMetric(float64(len(snapshot))/1e6, "MB-file")
			require.Equal(b, 100_000, s.Image().PartitionCount())
			runtime.KeepAlive(snapshot)
		})
	}
}

func largeSnapshot(b *testing.B, topics int, partitions int32) []byte {
	var records []Record
	for i := range topics {
		id := model.NewUUID()
		records = append(records, &Topic{fmt.Sprint("topic-", i), id})
		for p := range partitions {
			replicas := []int32{p % 3, (p + 1) % 3, (p + 2) % 3}
			directories := convert(replicas, func(broker int32) model.UUID { return model.UUID{1, byte(broker)} })
			records = append(records, &Partition{TopicID: id, PartitionID: p, Replicas: replicas, ISR: replicas, Leader: p % 3, Directories: directories})
		}
	}
	s := NewState("cluster")
	apply(b, s, records...)
	return Snapshot(s.Image(), SnapshotOptions{MetadataVersion: MaxMetadataVersion})
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}
