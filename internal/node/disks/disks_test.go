//go:build unix

package disks

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
)

func TestLogDirectoriesAreClosedToOtherUsers(t *testing.T) {
	root := t.TempDir()
	created, old, shared := filepath.Join(root, "created"), filepath.Join(root, "old"), filepath.Join(root, "shared")
	for dir, mode := range map[string]fs.FileMode{old: 0o775, shared: 0o777 | fs.ModeSticky} {
		require.NoError(t, os.Mkdir(dir, 0o700))
		require.NoError(t, os.Chmod(dir, mode))
	}
	cfg, _, err := config.Load(config.Options{Overrides: []string{"log.dirs=" + strings.Join([]string{created, old, shared}, ",")}})
	require.NoError(t, err)
	core, logs := observer.New(zap.WarnLevel)
	s := New(vfs.OS{}, cfg, zap.New(core))
	require.NoError(t, s.Open(false))
	modeOf := map[string]fs.FileMode{}
	for _, d := range s.All() {
		info, err := os.Stat(d.Path())
		require.NoError(t, err)
		modeOf[d.Path()] = info.Mode().Perm()
		require.NoError(t, d.Close(false, -1))
	}
	require.Zero(t, modeOf[created]&0o007)
	require.EqualValues(t, 0o770, modeOf[old], "the group keeps its access")
	require.EqualValues(t, 0o777, modeOf[shared])
	require.Len(t, logs.All(), 1)
	require.Equal(t, shared, logs.All()[0].ContextMap()["dir"])
}
