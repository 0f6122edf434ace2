package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestBootstrapRecordsAreDurableAndChecked(t *testing.T) {
	const dir, path = "/data/log", "/data/log/" + bootstrapFile
	disk, records := memfs.New(), []metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureShareVersion, Level: 1}}
	require.NoError(t, WriteBootstrap(disk, dir, records))
	got, err := ReadBootstrap(disk.CrashClone(1, 0), dir)
	require.NoError(t, err)
	require.Equal(t, records, got)

	content, err := vfs.ReadFile(disk, path)
	require.NoError(t, err)
	for _, damaged := range [][]byte{nil, content[:len(content)-1]} {
		require.NoError(t, vfs.WriteFileAtomic(disk, path, damaged))
		_, err = ReadBootstrap(disk, dir)
		require.ErrorContains(t, err, path+" is damaged")
	}
}
