package vfs_test

import (
	"io"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

func TestUncachedReadsOfAnyRange(t *testing.T) {
	path, data := filepath.Join(t.TempDir(), "log"), make([]byte, 2<<20+1234)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	require.NoError(t, vfs.WriteFile(vfs.OS{}, path, data))
	f, err := vfs.OpenUncached(vfs.OS{}, path)
	require.NoError(t, err)
	defer f.Close()
	for _, r := range [][2]int{{0, 1}, {4095, 2}, {4096, 4096}, {777, 2 << 20}, {len(data) - 5, 5}} {
		got := make([]byte, r[1])
		_, err := f.ReadAt(got, int64(r[0]))
		require.NoError(t, err)
		require.Equal(t, data[r[0]:][:r[1]], got)
	}
	n, err := f.ReadAt(make([]byte, 100), int64(len(data)-5))
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, 5, n)
}
