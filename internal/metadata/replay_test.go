package metadata

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func replay(p *Replayer, records ...Record) (*Image, *Delta, error) {
	for _, r := range records {
		if err := p.Apply(r); err != nil {
			return nil, nil, err
		}
	}
	return p.Finish(7, 1)
}

// releasedSnapshot loads a snapshot of the first release that holds these records.
func releasedSnapshot(t *testing.T, records ...Record) *Image {
	t.Helper()
	head := []Record{&ClusterRecord{ClusterID: "c"}, &FeatureRecord{Name: FeatureMetadataVersion, Level: 33}}
	img, _, err := replay(ReplaySnapshot(), append(head, records...)...)
	require.NoError(t, err)
	return img
}

// topicA returns the records of a topic "a" whose partitions have the given epochs. n is its id and its incarnation.
func topicA(n byte, epochs ...int32) []Record {
	records := []Record{&TopicRecord{Name: "a", ID: id(n)}}
	for i, epoch := range epochs {
		p := part(id(n), int32(i), 1)
		p.State.PartitionEpoch, p.State.Incarnations = epoch, []int64{int64(n)}
		records = append(records, p)
	}
	return records
}

func setting(topic, key, value string) Record {
	return &ConfigRecord{Resource: ConfigResource{ResourceTopic, topic}, Key: key, Value: &value}
}

// metadata.M9
func TestReplayKeepsBothTopicsOfOneName(t *testing.T) {
	settings := []Record{setting("a", "cleanup.policy", "compact"), setting("a", "retention.ms", "5")}
	before := releasedSnapshot(t, append(topicA(1, 0, 0), settings...)...)
	img, d, err := replay(ReplayEntry(before), topicA(2, 0)...)
	require.NoError(t, err)

	older := "a-recovered-" + id(1).String()
	require.Equal(t, id(2), img.Topic("a").ID)
	require.Same(t, img.TopicByID(id(1)), img.Topic(older))
	require.Equal(t, "a", before.TopicByID(id(1)).Name, "metadata.M1")
	require.Equal(t, map[string]string{"cleanup.policy": "compact", "retention.ms": "-1", "retention.bytes": "-1"}, img.Config(ResourceTopic, older))
	require.Equal(t, "5", img.Config(ResourceTopic, "a")["retention.ms"])
	require.Equal(t, []Repair{{Kind: RenamedTopic, Topic: "a", ID: id(1)}}, img.Repairs())
	for _, d := range []*Delta{d, Diff(before, img)} {
		require.True(t, d.Topics[1].Renamed())
		require.Equal(t, []int32{0, 1}, d.Topics[1].Partitions, "a broker has to open all of them again")
	}

	for _, topics := range [][]Record{append(topicA(2, 0), topicA(1, 0, 0)...), append(topicA(1, 0, 0), topicA(2, 0)...)} {
		require.Equal(t, dump(img), dump(releasedSnapshot(t, append(topics, settings...)...)), "log and snapshot lead to the same image")
	}
	again, _ := apply(t, Empty(), slices.Collect(img.Records())...)
	require.Equal(t, dump(img), dump(again), "the next snapshot needs no repair")
}

func TestReplayMergesATopicThatASnapshotListsTwice(t *testing.T) {
	mark := &ConfigRecord{Resource: ConfigResource{ResourceMergedTopic, "a"}, Key: id(1).String(), Value: new(string)}
	want := dump(releasedSnapshot(t, append(topicA(1, 4, 2, 0), mark)...))
	for _, twice := range [][]Record{append(topicA(1, 4, 2, 0), topicA(1, 1, 2)...), append(topicA(1, 1, 2), topicA(1, 4, 2, 0)...)} {
		img := releasedSnapshot(t, twice...)
		require.Equal(t, want, dump(img))
		require.Equal(t, []Repair{{Kind: MergedTopic, Topic: "a", ID: id(1)}}, img.Repairs())
	}
}

func TestReplayRepairsTheSettingsOfASnapshot(t *testing.T) {
	img := releasedSnapshot(t, append(topicA(1, 0), setting("a", "k", "newer"), setting("a", "j", "kept"), setting("a", "k", "older"), setting("deleted", "k", "v"))...)
	require.Equal(t, map[string]string{"j": "kept", "k": "newer"}, img.Config(ResourceTopic, "a"))
	require.Nil(t, img.Config(ResourceTopic, "deleted"))
	require.Equal(t, []Repair{{Kind: ConflictingConfig, Topic: "a", Key: "k"}}, img.Repairs())
}

// metadata.M6, metadata.M9
func TestReplayRepairsOnlyWhatTheFirstReleaseExplains(t *testing.T) {
	level := &FeatureRecord{Name: FeatureKbrokerVersion, Level: 1}
	released := releasedSnapshot(t, topicA(1, 0)...)
	upgraded, _ := apply(t, released, level, &UpgradedRecord{})
	upgraded, _ = apply(t, Empty(), slices.Collect(upgraded.Records())...)
	bornNew, _ := apply(t, released, level)
	lost := &PartitionChangeRecord{TopicID: id(9), Leader: 1}

	for _, from := range []*Image{released, upgraded} {
		img, _, err := replay(ReplayEntry(from), lost, lost, &RemoveTopicRecord{ID: id(9)})
		require.NoError(t, err)
		require.Equal(t, []Repair{{Kind: SkippedChange, ID: id(9)}}, img.Repairs())
		_, _, err = replay(ReplayEntry(from), &PartitionChangeRecord{TopicID: id(1), Index: 5})
		require.ErrorIs(t, err, ErrMismatch)
	}
	for _, r := range []Record{lost, topicA(2)[0]} {
		_, _, err := replay(ReplayEntry(bornNew), r)
		require.ErrorIs(t, err, ErrMismatch)
		_, _, err = released.Apply([]Record{r})
		require.ErrorIs(t, err, ErrMismatch, "a controller's decisions are never repaired")
	}
}

func TestRecoveredNames(t *testing.T) {
	require.Len(t, RecoveredName(strings.Repeat("x", 249), id(1)), 249)
	name, ok := (&Topic{Name: RecoveredName("a", id(1)), ID: id(1)}).RecoveredFrom()
	require.True(t, ok)
	require.Equal(t, "a", name)
	_, ok = (&Topic{Name: RecoveredName("a", id(1)), ID: id(2)}).RecoveredFrom()
	require.False(t, ok, "a client has chosen that name")
}
