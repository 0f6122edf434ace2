package segment

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// touch opens the log file of a new segment, and leaves unwritten data in it if write is set.
func touch(t *testing.T, in *Folder, base int64, write bool) *Segment {
	s, err := Create(in, base)
	require.NoError(t, err)
	f, err := s.log.acquire()
	require.NoError(t, err)
	defer s.log.release()
	if write {
		_, err = f.WriteAt([]byte("data"), 0)
		require.NoError(t, err)
	}
	return s
}

func TestFilesWithUnwrittenDataAreClosedLast(t *testing.T) {
	fsys := memory(t)
	in := &Folder{FS: fsys, Dir: "/s", Cache: NewCache(4)}
	written := []*Segment{touch(t, in, 0, true), touch(t, in, 1, true)}
	for base := range int64(20) {
		touch(t, in, 2+base, false)
	}
	require.Subset(t, fsys.OpenFiles(), []string{written[0].LogPath(), written[1].LogPath()})
	require.NoError(t, written[0].Sync())
	for base := range int64(20) {
		touch(t, in, 100+base, false)
	}
	require.NotContains(t, fsys.OpenFiles(), written[0].LogPath())
	require.Len(t, fsys.OpenFiles(), 4)
}

// The system reports a failed write once, and here that happens when the cache closes the file.
func TestTheNextSyncReportsAWriteThatFailedBeforeAnEviction(t *testing.T) {
	for _, op := range []faultfs.Op{faultfs.OpSync, faultfs.OpClose} {
		fsys := memory(t)
		faults := faultfs.New(fsys, 1)
		in := &Folder{FS: faults, Dir: "/s", Cache: NewCache(1)}
		first := touch(t, in, 0, true)
		faults.Add(faultfs.Rule{Ops: op, Path: first.LogPath(), Count: 1, Err: syscall.EIO})
		second := touch(t, in, 1, true)
		require.Len(t, in.Cache.Overfull(), 1)
		in.Cache.Trim()
		require.Equal(t, []string{second.LogPath()}, fsys.OpenFiles())
		require.ErrorIs(t, first.Sync(), ErrSync)
		require.NoError(t, second.Sync())
	}
}

func TestFilesWithUnwrittenDataAreBoundedWithoutTrim(t *testing.T) {
	fsys := memory(t)
	in := &Folder{FS: fsys, Dir: "/s", Cache: NewCache(400)}
	for base := range int64(600) {
		touch(t, in, base, true)
	}
	require.Len(t, fsys.OpenFiles(), 500)
}

func TestConnectionsLeaveSomeDescriptorsToTheLogs(t *testing.T) {
	fsys := memory(t)
	in := &Folder{FS: fsys, Dir: "/s", Cache: NewCache(80)}
	for base := range int64(80) {
		touch(t, in, base, base%2 == 0)
	}
	for in.Cache.CloseSpare() {
	}
	require.Len(t, fsys.OpenFiles(), 10)
	require.True(t, in.Cache.CloseIdle())
	require.Empty(t, fsys.OpenFiles())
	require.False(t, in.Cache.CloseIdle())
}
