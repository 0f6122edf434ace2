package offline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
)

func TestSecondRunRepeatsTheFingerprintOrRefusesOtherCopies(t *testing.T) { // offline.O4
	disk := memfs.New()
	one, two := kafkaNode(t, disk, 1, combined, 2), kafkaNode(t, disk, 2, combined, 2)
	one.From, two.From = []string{"/one", "/two"}, []string{"/one", "/two"}
	succeed(t, saveAs(Kafka, "/one"), one)
	succeed(t, saveAs(Kafka, "/two"), two)
	first := succeed(t, Import, one)
	require.Equal(t, first.Fingerprint, succeed(t, Import, one).Fingerprint)
	two.append(t, 1, &kraft.NoOp{})
	succeed(t, saveAs(Kafka, "/two"), two)
	refuse(t, Import, one, "converted with other copies")

	succeed(t, Import, two)
	succeed(t, saveAs(Kbroker, "/one"), one)
	succeed(t, saveAs(Kbroker, "/two"), two)
	one.Levels = map[string]int16{metadata.FeatureMetadataVersion: 20}
	first = succeed(t, Export, one)
	require.Equal(t, first.Fingerprint, succeed(t, Export, one).Fingerprint)
	one.Levels = nil
	refuse(t, Export, one, "converted with other copies or flags")
}

func TestSecondExportRefusesAnOlderRelease(t *testing.T) {
	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	succeed(t, Import, o)
	succeed(t, Export, o)
	o.Levels = map[string]int16{metadata.FeatureMetadataVersion: 20}
	refuse(t, Export, o, "import the cluster, and export it again")
	succeed(t, Import, o)
	require.EqualValues(t, 20, succeed(t, Export, o).Source.MetadataVersion)
}

func TestExportSetsAnUnverifiedLogAsideUnlessItMayLead(t *testing.T) {
	for leader, kept := range map[int32]bool{1: true, 2: false} {
		o := kafkaNode(t, memfs.New(), 1, combined, 1)
		o.append(t, 1, &kraft.PartitionChange{TopicID: topicID, Replicas: []int32{1, 2}, ISR: []int32{leader}, Leader: leader})
		succeed(t, Import, o)
		put(t, o.FS, "/1/b/"+string(logdir.Unverified), "0\n1\nt 0 5\n")
		succeed(t, Export, o)
		require.Equal(t, kept, exists(o.FS, "/1/b/t-0"))
	}
}

func TestImportRefusesOldMessageFormats(t *testing.T) {
	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	segment := "/1/b/t-0/" + kraft.SegmentName(7)
	for magic := range byte(2) {
		put(t, o.FS, segment, string([]byte{7: 7, 11: 22, 16: magic, 33: 0}))
		refuse(t, Import, o, segment+" has a message format from before Kafka 0.11")
	}
	put(t, o.FS, segment, string(make([]byte, 100))) // as log.preallocate leaves it
	succeed(t, Import, o)
}

func TestImportOfAControllerWithOnlyAMetadataDirectory(t *testing.T) {
	o := kafkaNode(t, memfs.New(), 1, combined, 1)
	o.Config.Node.Broker, o.Config.Node.LogDirs = false, []string{"/default"}
	succeed(t, Import, o)
	require.False(t, exists(o.FS, "/default"))
}
