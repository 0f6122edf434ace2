package logdir

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

func TestWrongChecksumOfMetaPropertiesNamesItsRemedy(t *testing.T) {
	const path = "/d/meta.properties"
	fsys, m := memfs.New(), Meta{Version: 1, ClusterID: "c", NodeID: 1, DirectoryID: model.UUID{1}}
	write(t, fsys, path, strings.Replace(string(m.encodeChecked()), "node.id=1", "node.id=42", 1))
	_, err := Open(fsys, "/d")
	require.ErrorContains(t, err, "remove the line #crc32c")

	write(t, fsys, path, string(m.encode()))
	write(t, fsys, "/d/.kafka_cleanshutdown", `{"version":0,"brokerEpoch":17}`)
	d := open(t, fsys)
	require.NoError(t, d.Claim("c", 1))
	require.Empty(t, d.DamagedFiles(), "Apache Kafka and older releases write no checksums")
	require.Equal(t, CleanShutdown{Clean: true, BrokerEpoch: 17}, d.CleanShutdown())
	text, err := vfs.ReadFile(fsys, path)
	require.NoError(t, err)
	require.Equal(t, m.encodeChecked(), text)
}

func TestADirectoryWithoutCheckpointsIsNotTakenForKafkas(t *testing.T) {
	const summary = "t-0/summary-0-1-0-0-0.deleted"
	for files, want := range map[string]error{ballastFile: ErrForeign, summary: ErrForeign, ballastFile + " " + summary: nil} {
		fsys := memfs.New()
		for name := range strings.FieldsSeq(files + " t-0/00000000000000000000.log") {
			write(t, fsys, "/d/"+name, "x")
		}
		require.ErrorIs(t, refuseForeign(fsys, "/d"), want, files)
	}
}
