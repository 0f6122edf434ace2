package logdir

import (
	"io/fs"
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

// The copy is made while the directory is open, so none of its files tells it from the original.
func TestCopyThatReplacesAnOpenDirectoryIsLeftAlone(t *testing.T) {
	for name, copyLock := range map[string]func(from, to string) error{
		"plain":        func(_, to string) error { return os.WriteFile(to, nil, 0o600) },
		"longer lock":  func(_, to string) error { return os.WriteFile(to, []byte{0}, 0o600) },
		"without lock": func(_, _ string) error { return nil },
		"hard links":   os.Link,
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			path, moved := filepath.Join(root, "data"), filepath.Join(root, "moved")
			d := openClaimed(t, path)
			require.NoError(t, os.Rename(path, moved))
			require.NoError(t, os.CopyFS(path, os.DirFS(moved)))
			require.NoError(t, os.Remove(filepath.Join(path, lockFile)))
			require.NoError(t, copyLock(filepath.Join(moved, lockFile), filepath.Join(path, lockFile)))
			before, err := vfs.ReadNames(vfs.OS{}, path)
			require.NoError(t, err)

			d.KeepBallast()
			d.CheckSpace(1<<20, 0)
			require.ErrorIs(t, d.Try(), ErrReplaced)
			require.ErrorIs(t, d.Close(true, 1), ErrReplaced)
			after, err := vfs.ReadNames(vfs.OS{}, path)
			require.NoError(t, err)
			require.Equal(t, before, after)
		})
	}
}

// renumberingFS gives a file another number whenever it is asked.
type renumberingFS struct{ vfs.OS }

type renumbered struct{ fs.FileInfo }

func (i *renumbered) SameFile(other fs.FileInfo) bool { return other == fs.FileInfo(i) }

func (renumberingFS) Stat(name string) (fs.FileInfo, error) {
	info, err := os.Stat(name)
	return &renumbered{info}, err
}

func TestOpenDirectoryMayGetANewInode(t *testing.T) {
	d, err := Open(renumberingFS{}, t.TempDir())
	require.NoError(t, err)
	require.NoError(t, d.Claim("cluster", 1))
	results := make(chan error, 100)
	for range cap(results) {
		go func() { results <- d.CheckPlace() }()
	}
	for range cap(results) {
		require.NoError(t, <-results)
	}
	require.NoError(t, d.Try())
	require.NoError(t, d.Close(true, 1))
}
