package disks

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
)

func TestFSChangesNothingInADirectoryThatWasReplaced(t *testing.T) {
	for replaced, other := range map[string]string{"data": "data-meta", "data-meta": "data"} {
		t.Chdir(t.TempDir())
		s := New(vfs.OS{}, &config.Config{Node: config.Node{LogDirs: []string{"data/"}, MetadataLogDir: "./data-meta"}}, zap.NewNop())
		fsys, mark, elsewhere := s.FS(), filepath.Join(replaced, "mark"), filepath.Join(other, "mark")
		require.NoError(t, s.Open(true))
		require.NoError(t, s.OpenKafkaMetadataDir())
		require.NoError(t, vfs.WriteFile(fsys, mark, nil))
		require.NoError(t, os.Rename(replaced, "hidden"))
		require.NoError(t, os.CopyFS(replaced, os.DirFS("hidden")))

		require.NoError(t, vfs.WriteFile(fsys, elsewhere, nil))
		for i, err := range []error{
			vfs.WriteFile(fsys, mark, nil), fsys.Remove(mark), fsys.RemoveAll(replaced), fsys.MkdirAll(mark+"s", 0o700),
			fsys.Rename(mark, elsewhere), fsys.Rename(elsewhere, mark), vfs.Chmod(fsys, mark, 0o600),
		} {
			require.ErrorIs(t, err, logdir.ErrReplaced, "%s, change %d", replaced, i)
		}
		require.FileExists(t, mark)
		require.ErrorIs(t, s.CloseUnused(), logdir.ErrReplaced)
	}
}
