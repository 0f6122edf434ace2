package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOSFiles(t *testing.T) {
	var fsys OS
	dir := filepath.Join(t.TempDir(), "a", "b")
	require.NoError(t, MkdirAllDurable(fsys, dir, 0o755))
	require.NoError(t, MkdirAllDurable(fsys, dir, 0o755), "a second time changes nothing")
	name := filepath.Join(dir, "f")
	require.NoError(t, WriteFileAtomic(fsys, name, []byte("one")))
	require.NoError(t, WriteFileAtomic(fsys, name, []byte("three")))
	b, err := ReadFile(fsys, name)
	require.NoError(t, err)
	require.Equal(t, "three", string(b))

	f, err := fsys.Open(name, os.O_RDWR, 0)
	require.NoError(t, err)
	require.Equal(t, name, f.Name())
	require.NotNil(t, f.OSFile())
	require.NoError(t, f.Truncate(2))
	require.NoError(t, f.Sync())
	size, err := f.Size()
	require.NoError(t, err)
	require.Equal(t, int64(2), size)
	require.NoError(t, f.Close())

	when := time.Unix(1_600_000_000, 0)
	require.NoError(t, fsys.Chtimes(name, when))
	st, err := fsys.Stat(name)
	require.NoError(t, err)
	require.True(t, when.Equal(st.ModTime()))

	entries, err := fsys.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 1, "no temporary file is left")
	require.NoError(t, fsys.Rename(name, name+"2"))
	require.NoError(t, fsys.SyncDir(dir))
	require.NoError(t, fsys.Remove(name+"2"))
	_, err = ReadFile(fsys, name)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.ErrorContains(t, err, name)
	require.NoError(t, fsys.RemoveAll(dir))
	require.ErrorIs(t, fsys.SyncDir(dir), fs.ErrNotExist)
}

// OS makes these system calls itself, so each must end as the standard library's does.
func TestOSChangesNamesAsPackageOSDoes(t *testing.T) {
	type calls struct {
		remove, removeAll func(string) error
		rename            func(string, string) error
		mkdirAll          func(string, fs.FileMode) error
	}
	ours, theirs := calls{OS{}.Remove, OS{}.RemoveAll, OS{}.Rename, OS{}.MkdirAll}, calls{os.Remove, os.RemoveAll, os.Rename, os.MkdirAll}
	names := []string{"file", "empty", "full", "full/", "full/.", "full/deep/f", "link", "dangling", "missing", "missing/a/b", "file/a", "nul\x00", ""}
	outcome := func(c calls, change func(calls) error) (tree []string) {
		t.Chdir(t.TempDir())
		require.NoError(t, errors.Join(os.MkdirAll("full/deep", 0o755), os.Mkdir("empty", 0o755), os.Symlink("full", "link"), os.Symlink("gone", "dangling"),
			os.WriteFile("file", nil, 0o600), os.WriteFile("full/f", nil, 0o640), os.WriteFile("full/deep/f", nil, 0o644)))
		tree = append(tree, fmt.Sprint(change(c)))
		require.NoError(t, filepath.Walk(".", func(path string, st fs.FileInfo, err error) error {
			tree = append(tree, fmt.Sprint(path, " ", st.Mode()))
			return err
		}))
		return tree
	}
	same := func(what string, change func(calls) error) {
		require.Equal(t, outcome(theirs, change), outcome(ours, change), what)
	}
	for _, name := range names {
		same("Remove "+name, func(c calls) error { return c.remove(name) })
		same("RemoveAll "+name, func(c calls) error { return c.removeAll(name) })
		same("MkdirAll "+name, func(c calls) error { return c.mkdirAll(name, 0o750) })
		for _, from := range []string{"file", "full", "missing"} {
			same("Rename "+from+" to "+name, func(c calls) error { return c.rename(from, name) })
		}
	}
}

func TestOSLockIsExclusive(t *testing.T) {
	var fsys OS
	name := filepath.Join(t.TempDir(), ".lock")
	first, err := fsys.Lock(name)
	require.NoError(t, err)
	_, err = fsys.Lock(name)
	require.ErrorIs(t, err, ErrLocked)
	require.ErrorContains(t, err, name)
	require.NoError(t, first.Close())
	again, err := fsys.Lock(name)
	require.NoError(t, err)
	require.NoError(t, again.Close())
}

func TestOSUsage(t *testing.T) {
	total, free, err := OS{}.Usage(t.TempDir())
	require.NoError(t, err)
	require.Positive(t, total)
	require.LessOrEqual(t, free, total)
	_, _, err = OS{}.Usage("/does/not/exist")
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestMkdirAllDurableSaysWhatIsInTheWay(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o644))
	require.ErrorContains(t, MkdirAllDurable(OS{}, filepath.Join(file, "x"), 0o755), "file")
}
