package segment

import (
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// The flusher syncs a segment while its indexes are being written. The next sync must not take them for durable: a lost
// transaction index would make aborted records committed ones.
func TestASyncWhileTheIndexesAreWrittenDoesNotCountForThem(t *testing.T) {
	mem := memory(t)
	require.NoError(t, mem.SyncDir("/"))
	ff := faultfs.New(mem, 1)
	s, err := Create(&Folder{FS: ff, Dir: "/s", Cache: NewCache(4)}, 0)
	require.NoError(t, err)
	fill(t, s, 0, 3)
	aborted := []Aborted{{ProducerID: 7, FirstOffset: 0, LastOffset: 8, LastStableOffset: 9}}
	s.AddAborted(aborted[0])
	synced := false
	ff.SetHook(func(c faultfs.Call) error {
		if !synced && filepath.Ext(c.Path) == AbortedSuffix {
			synced = true
			require.NoError(t, s.Sync())
		}
		return nil
	})
	require.NoError(t, s.Seal())
	require.True(t, synced)
	require.NoError(t, s.Sync())
	left, err := Open(&Folder{FS: mem.CrashClone(1, 0), Dir: "/s", Cache: NewCache(4)}, 0)
	require.NoError(t, err)
	list, err := left.Aborted()
	require.NoError(t, err)
	require.Equal(t, aborted, list)
	s.Retire()
}

// closeFS calls back when a file of a kind is closed.
type closeFS struct {
	vfs.FS
	suffix string
	closed func()
}

type closeFile struct {
	vfs.File
	closed func()
}

func (f closeFS) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.Open(name, flag, perm)
	if err != nil || filepath.Ext(name) != f.suffix {
		return file, err
	}
	return closeFile{file, f.closed}, nil
}

func (f closeFile) Close() error {
	err := f.File.Close()
	f.closed()
	return err
}

// A consumer asks for an offset by time right after a start. While that looks up the largest time of the last segment, the
// segment gets a record with a larger one.
func TestALateLookAtTheTimesDoesNotTakeThemBack(t *testing.T) {
	mem := memory(t)
	s, err := Create(&Folder{FS: mem, Dir: "/s", Cache: NewCache(4)}, 0)
	require.NoError(t, err)
	fill(t, s, 0, 3)
	require.NoError(t, s.Seal())
	s.Retire()
	looked := false
	s, err = Open(&Folder{FS: closeFS{mem, TimeSuffix, func() {
		if !looked {
			looked = true
			require.NoError(t, s.Activate())
			require.NoError(t, s.Append(batch(t, 9, 5000), 200))
		}
	}}, Dir: "/s", Cache: NewCache(4)}, 0)
	require.NoError(t, err)
	_, _, err = s.MaxTime()
	require.NoError(t, err)
	require.True(t, looked)
	ms, at, err := s.MaxTime()
	require.NoError(t, err)
	require.Equal(t, []int64{5000, 9}, []int64{ms, at})
	_, ok, err := s.FindTime(4000)
	require.NoError(t, err)
	require.True(t, ok)
	s.Retire()
}
