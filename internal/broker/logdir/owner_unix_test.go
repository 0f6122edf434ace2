//go:build unix

package logdir

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/test/needs"
)

func TestRootLeavesTheFilesToTheirOwner(t *testing.T) {
	const owner = 1234
	path := t.TempDir()
	meta := filepath.Join(path, metaFile)
	require.NoError(t, os.WriteFile(meta, Meta{Version: metaVersion, ClusterID: "old"}.encode(), 0o600))
	if os.Chown(meta, owner, owner) != nil {
		needs.Skip(t, "only root can give a file away")
	}
	d, err := Hold(vfs.OS{}, path)
	require.NoError(t, err)
	require.NoError(t, d.KeepOwner())
	require.NoError(t, d.Reassign("new"))
	require.NoError(t, d.Release())
	for _, name := range []string{metaFile, lockFile} {
		info, err := os.Stat(filepath.Join(path, name))
		require.NoError(t, err)
		require.EqualValues(t, owner, info.Sys().(*syscall.Stat_t).Uid, name)
	}
}
