package logdir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/checkpoint"
)

func openClaimed(t *testing.T, path string) *Dir {
	d, err := Open(vfs.OS{}, path)
	require.NoError(t, err)
	require.NoError(t, d.Claim("cluster", 1))
	return d
}

// A rename stands in for the mount.
func TestDiskThatIsMountedOverAnOpenDirectoryIsLeftAlone(t *testing.T) {
	root := t.TempDir()
	path, disk, tp := filepath.Join(root, "data"), filepath.Join(root, "disk"), model.TopicPartition{Topic: "t"}
	old := openClaimed(t, disk)
	_, err := old.Create(tp, model.NewUUID())
	require.NoError(t, err)
	require.NoError(t, old.Close(false, -1))
	before, err := vfs.ReadNames(vfs.OS{}, disk)
	require.NoError(t, err)

	d := openClaimed(t, path)
	require.NoError(t, os.Rename(path, filepath.Join(root, "hidden")))
	require.NoError(t, os.Rename(disk, path))
	require.ErrorIs(t, d.WriteCheckpoint(Incarnations, checkpoint.Offsets{}), ErrReplaced)
	_, err = d.Mark(tp, filepath.Join(path, "t-0"), PendingDelete)
	require.ErrorIs(t, err, ErrReplaced)
	_, err = d.Create(model.TopicPartition{Topic: "u"}, model.NewUUID())
	require.ErrorIs(t, err, ErrReplaced)
	require.ErrorIs(t, d.Remove(filepath.Join(path, "t-0")), ErrReplaced)
	require.ErrorIs(t, d.Try(), ErrReplaced)
	require.ErrorIs(t, d.Close(true, 1), ErrReplaced)
	after, err := vfs.ReadNames(vfs.OS{}, path)
	require.NoError(t, err)
	require.ElementsMatch(t, before, after)
}

func TestDirectoryThatKeepsItsIDMayGetANewInode(t *testing.T) {
	root := t.TempDir()
	path, moved := filepath.Join(root, "data"), filepath.Join(root, "moved")
	d := openClaimed(t, path)
	require.NoError(t, os.Rename(path, moved))
	require.NoError(t, os.CopyFS(path, os.DirFS(moved)))
	require.NoError(t, d.Try())
	require.NoError(t, d.Close(true, 1))
}
