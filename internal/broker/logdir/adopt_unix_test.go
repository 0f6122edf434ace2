//go:build unix

package logdir

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/needs"
)

func TestRootGivesNewFilesToTheOwnerOfTheirDirectory(t *testing.T) {
	const user = 4321
	top := t.TempDir()
	create := func(names ...string) {
		for _, name := range names {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(top, name)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(top, name), nil, 0o644))
		}
	}
	create("home/other", "disk/lost+found/old", "disk/old", "roots/old")
	if os.Geteuid() != 0 || os.Chown(top+"/home", user, user) != nil || os.Chown(top+"/disk", user, user) != nil {
		needs.Skip(t, "only root can give files away")
	}
	handOver := KeepOwners([]string{top + "/home/a/data", top + "/home/never", top + "/disk", top + "/roots/data"})
	create("home/a/data/__cluster_metadata-0/log", "disk/meta.properties", "roots/data/meta.properties")
	require.NoError(t, os.Symlink(top+"/roots", top+"/disk/link"))
	require.NoError(t, handOver())
	for name, want := range map[string]uint32{
		"home/a": user, "home/a/data": user, "home/a/data/__cluster_metadata-0/log": user, "disk/meta.properties": user,
		"home/other": 0, "disk/old": 0, "disk/lost+found/old": 0, "roots": 0, "roots/old": 0, "roots/data/meta.properties": 0,
	} {
		info, err := os.Stat(filepath.Join(top, name))
		require.NoError(t, err)
		require.Equal(t, want, info.Sys().(*syscall.Stat_t).Uid, name)
	}
}
