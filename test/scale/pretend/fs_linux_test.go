package pretend

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

func TestACloneBehavesLikeACopy(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random, want := rand.New(source), make([]byte, 100*blockBytes)
	source.Read(want)
	template, path := t.TempDir(), filepath.Join(t.TempDir(), "clone", "0.log")
	require.NoError(t, os.WriteFile(filepath.Join(template, "0.log"), want, 0o600))
	require.NoError(t, Clone(template, filepath.Dir(path)))
	fsys, err := New(template, prometheus.NewRegistry())
	require.NoError(t, err)
	f, err := fsys.Open(path, os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	for range 30 {
		if at := len(want) - 1 - random.IntN(3*blockBytes); random.IntN(2) == 0 {
			want, err = want[:at], f.Truncate(int64(at))
		} else {
			want[at]++
			_, err = f.WriteAt(want[at:at+1], int64(at))
		}
		require.NoError(t, err)
		got, err := vfs.ReadFile(fsys, path)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestANodeCanSyncTheVolumeAsOnTheRealFileSystem(t *testing.T) {
	template, path := t.TempDir(), filepath.Join(t.TempDir(), "clone", "0.log")
	require.NoError(t, os.WriteFile(filepath.Join(template, "0.log"), make([]byte, 2*blockBytes), 0o600))
	require.NoError(t, Clone(template, filepath.Dir(path)))
	fsys, err := New(template, prometheus.NewRegistry())
	require.NoError(t, err)
	open := func(fsys vfs.FS, path string, flag int) vfs.File {
		f, err := fsys.Open(path, flag, 0)
		require.NoError(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	_, want := vfs.VolumeOf(open(vfs.OS{}, filepath.Dir(path), os.O_RDONLY))
	volume, found := vfs.VolumeOf(open(fsys, filepath.Dir(path), os.O_RDONLY))
	require.Equal(t, want, found)
	require.True(t, volume.Holds(open(fsys, path, os.O_RDWR)))
	require.Nil(t, open(fsys, path, os.O_RDONLY).OSFile(), "a reader would get the zeros of the hole")
}
