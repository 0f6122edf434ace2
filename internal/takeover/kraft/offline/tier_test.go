package offline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/seglog"
)

func TestExportRefusesATieredTopic(t *testing.T) {
	img, err := applyAt(metadata.Empty(), []metadata.Record{
		&metadata.ClusterRecord{ClusterID: "c"}, &metadata.FeatureRecord{Name: metadata.FeatureMetadataVersion, Level: 27},
		&metadata.TopicRecord{Name: "t", ID: topicID}, &metadata.TopicTierRecord{TopicID: topicID, TierID: topicID},
	}, 9, 2)
	require.NoError(t, err)
	_, err = snapshotForKafka(img, nil, nil)
	require.ErrorContains(t, err, "topic t: it uses kbroker's tiered storage")

	img, err = applyAt(img, []metadata.Record{&metadata.TopicTierRecord{TopicID: topicID}}, 10, 2)
	require.NoError(t, err)
	_, err = snapshotForKafka(img, nil, nil)
	require.NoError(t, err)
}

func TestExportRefusesALogThatIsPartlyInATier(t *testing.T) {
	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	succeed(t, Import, o)
	put(t, o.FS, "/1/b/t-0/"+seglog.TierMark{Tier: topicID, LocalStart: 5}.FileName(), "")
	refuse(t, Export, o, "/1/b/t-0: a part of this log was moved")
}

func TestExportRemovesWhatWouldStopKafkaInOtherDirectories(t *testing.T) {
	const stray = "/1/b/gone-0.0123456789abcdef0123456789abcdef-stray/"

	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	succeed(t, Import, o)
	mark := stray + seglog.TierMark{Tier: topicID, LocalStart: 5}.FileName()
	put(t, o.FS, mark, "")
	put(t, o.FS, stray+"00000000000000000005.log", "records")
	require.NoError(t, MarkInUse(o.FS, "/1/b"))
	succeed(t, Export, o)
	require.False(t, exists(o.FS, mark))
	require.True(t, exists(o.FS, stray+"00000000000000000005.log"))
	require.False(t, exists(o.FS, folderIn(o.FS, "/1/b").path))
}
