//go:build unix

package logdir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/needs"
)

func TestRootIsWarnedOfAnotherUsersDirectory(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	require.NoError(t, os.Chown(dir, 1000, 1001))
	require.Empty(t, OwnerWarnings([]string{dir}), "a new volume")
	meta := filepath.Join(dir, metaFile)
	require.NoError(t, os.WriteFile(meta, nil, 0o600))
	require.Empty(t, OwnerWarnings([]string{dir}), "a node that has always run as root")
	require.NoError(t, os.Chown(meta, 1000, 1001))
	warnings := OwnerWarnings([]string{dir, dir})
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "chown -R 1000:1001 "+dir)
}
