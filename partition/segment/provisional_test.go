package segment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// afterRename calls a function when a file has its new name and the caller does not know yet.
type afterRename struct {
	vfs.FS
	then func()
}

func (a *afterRename) Rename(from, to string) error {
	defer a.then()
	return a.FS.Rename(from, to)
}

func TestTheLogFileIsFoundDuringItsPromotion(t *testing.T) {
	fsys := &afterRename{FS: memory(t)}
	s, err := CreateProvisional(&Folder{FS: fsys, Dir: "/s", Cache: NewCache(1)}, 9)
	require.NoError(t, err)
	var modified time.Time
	var files []string
	fsys.then = func() {
		require.NoError(t, s.SetModTime(time.Unix(1000, 0)))
		modified, err = s.ModTime()
		require.NoError(t, err)
		files, err = s.Files()
		require.NoError(t, err)
	}
	require.NoError(t, s.Promote())
	require.EqualValues(t, 1000, modified.Unix())
	require.Equal(t, []string{LogSuffix}, files)
}
