package logdir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

func TestPartitionDirectoryMayBeALink(t *testing.T) {
	root, tp, id := t.TempDir(), model.TopicPartition{Topic: "t"}, model.NewUUID()
	d, err := Open(vfs.OS{}, filepath.Join(root, "data"))
	require.NoError(t, err)
	defer d.Close(false, -1)
	link, err := d.Create(tp, id)
	require.NoError(t, err)
	target := filepath.Join(root, "other-disk")
	require.NoError(t, os.WriteFile(filepath.Join(link, "00000000000000000000.log"), []byte("records"), 0o600))
	require.NoError(t, os.Rename(link, target))
	require.NoError(t, os.Symlink(target, link))

	found, _, err := d.Scan()
	require.NoError(t, err)
	require.Equal(t, []Found{{TopicPartition: tp, TopicID: id, Path: link}}, found)
	withRecords, err := d.WithRecords()
	require.NoError(t, err)
	require.Equal(t, link, withRecords)

	require.NoError(t, os.Rename(target, target+"-unmounted"))
	found, _, err = d.Scan()
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.ErrorContains(t, found[0].Damage, "leads nowhere; mount its disk")
	require.NoError(t, os.Rename(target+"-unmounted", target))

	require.NoError(t, d.Remove(link))
	require.NoFileExists(t, link)
	left, err := os.ReadDir(target)
	require.NoError(t, err)
	require.Empty(t, left, "a deleted partition frees the other disk")
}
