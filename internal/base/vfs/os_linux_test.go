package vfs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/kbroker/kbroker/test/needs"
)

// Java's file locks are the process's record locks, which flock does not see.
func TestOSLockMeetsTheLocksOfJava(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".lock")
	theirs, err := os.Create(name)
	require.NoError(t, err)
	defer theirs.Close()
	whole := func(kind int16) *unix.Flock_t { return &unix.Flock_t{Type: kind, Whence: io.SeekStart} }
	require.NoError(t, unix.FcntlFlock(theirs.Fd(), unix.F_SETLK, whole(unix.F_WRLCK)))
	_, err = OS{}.Lock(name)
	require.ErrorIs(t, err, ErrLocked)

	require.NoError(t, unix.FcntlFlock(theirs.Fd(), unix.F_SETLK, whole(unix.F_UNLCK)))
	ours, err := OS{}.Lock(name)
	require.NoError(t, err)
	defer ours.Close()
	require.Error(t, unix.FcntlFlock(theirs.Fd(), unix.F_SETLK, whole(unix.F_WRLCK)))
}

// countedSyncs is a file whose Sync always succeeds, as a real one does after its error was reported elsewhere.
type countedSyncs struct {
	osFile
	syncs int
}

func (f *countedSyncs) Sync() error {
	f.syncs++
	return nil
}

func TestWriteBackTakesAnyRangeAndReportsAFailedPiece(t *testing.T) {
	raw, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	f := &countedSyncs{osFile: osFile{raw}}
	_, err = f.WriteAt([]byte("x"), 2*pieceBytes)
	require.NoError(t, err)
	all := func(int) bool { return true }
	for _, span := range [][2]int64{{0, 2*pieceBytes + 1}, {0, 9 * pieceBytes}, {pieceBytes, 0}} {
		_, err := WriteBack(f, span[0], span[1], all)
		require.NoError(t, err)
		require.Zero(t, f.syncs)
	}
	require.NoError(t, raw.Close())
	_, err = WriteBack(f, 0, 2*pieceBytes, all)
	require.ErrorIs(t, err, unix.EBADF)
}

func TestWriteBackEndsWhenItIsToldTo(t *testing.T) {
	raw, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer raw.Close()
	if errors.Is(writeBack(raw, 0, 1), errors.ErrUnsupported) {
		needs.Skip(t, "this system has no sync_file_range")
	}
	left := 2 * pieceBytes
	reached, err := WriteBack(osFile{raw}, 5, 9*pieceBytes, func(n int) bool { left -= n; return left >= 0 })
	require.NoError(t, err)
	require.EqualValues(t, 5+2*pieceBytes, reached)
}

func TestReserveAllocatesAheadOfLargeAppendsOnly(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		pos       int64
		n         int
		allocated int64
	}{
		"small append":         {64*mib - 1, reservedAppend - 1, 0},
		"short file":           {31 * mib, mib, 0},
		"within the last step": {64*mib + 4096, mib, 0},
		"next step":            {65 * mib, 2 * mib, 3 * mib},
		"largest step":         {1024 * mib, mib, 8 * mib},
	} {
		t.Run(name, func(t *testing.T) {
			raw, err := os.Create(filepath.Join(t.TempDir(), "log"))
			require.NoError(t, err)
			defer raw.Close()
			if !onExt4(raw) {
				c.allocated = 0
			}
			Reserve(osFile{raw}, c.pos, c.n)
			var st unix.Stat_t
			require.NoError(t, unix.Fstat(int(raw.Fd()), &st))
			require.Zero(t, st.Size, "a reader would take the reserve for a torn tail")
			require.InDelta(t, c.allocated, st.Blocks*512, 64<<10) // the file's map of extents takes blocks, too
		})
	}
}

func TestReserveExactlyTakesOnlyTheSpaceOfTheWrite(t *testing.T) {
	raw, err := os.Create(filepath.Join(t.TempDir(), "cache"))
	require.NoError(t, err)
	defer raw.Close()
	ReserveExactly(osFile{raw}, 1<<20, 1<<19)
	var st unix.Stat_t
	require.NoError(t, unix.Fstat(int(raw.Fd()), &st))
	require.Zero(t, st.Size, "readers go by the length")
	if onExt4(raw) {
		require.InDelta(t, 1<<19, st.Blocks*512, 64<<10)
	}
}

func TestReleaseReserveChangesNothingButTheBlocks(t *testing.T) {
	const size = 64 << 20
	name, past := filepath.Join(t.TempDir(), "log"), time.Unix(1_600_000_000, 0)
	raw, err := os.Create(name)
	require.NoError(t, err)
	defer raw.Close()
	Reserve(osFile{raw}, size, reservedAppend)
	_, err = raw.WriteAt([]byte("x"), size)
	require.NoError(t, err)
	require.NoError(t, os.Chtimes(name, past, past))
	ReleaseReserve(osFile{raw})
	var st unix.Stat_t
	require.NoError(t, unix.Fstat(int(raw.Fd()), &st))
	require.EqualValues(t, size+1, st.Size)
	require.EqualValues(t, past.Unix(), st.Mtim.Sec)
	require.Less(t, st.Blocks*512, int64(minReserveStep))
}

func TestReadsLeaveTheAccessTimeAlone(t *testing.T) {
	name, past := filepath.Join(t.TempDir(), "log"), time.Unix(1_600_000_000, 0)
	require.NoError(t, os.WriteFile(name, []byte("x"), 0o600))
	require.NoError(t, os.Chtimes(name, past, time.Now()))
	f, err := OS{}.Open(name, os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.ReadAt(make([]byte, 1), 0)
	require.NoError(t, err)
	var st unix.Stat_t
	require.NoError(t, unix.Stat(name, &st))
	require.EqualValues(t, past.Unix(), st.Atim.Sec)
}

// The group may have a volume that root owns, as under Kubernetes' fsGroup.
func TestFilesOfAnotherOwnerAreRead(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	name := filepath.Join(dir, "log")
	require.NoError(t, os.WriteFile(name, []byte("x"), 0o600))
	for _, path := range []string{name, dir, filepath.Dir(dir)} {
		require.NoError(t, os.Chmod(path, 0o755))
	}
	var text []byte
	var err error
	var asOther sync.WaitGroup
	asOther.Go(func() {
		runtime.LockOSThread() // the thread ends with the goroutine, and its user with it
		const nobody = 65534
		if err = unix.Setfsuid(nobody); err == nil {
			text, err = ReadFile(OS{}, name)
		}
	})
	asOther.Wait()
	require.NoError(t, err)
	require.Equal(t, "x", string(text))
}

func TestReadNamesAgreesWithReadDir(t *testing.T) {
	dir := t.TempDir()
	for i := range 300 { // many times the buffer
		require.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(strings.Repeat("é", i%120), i)), nil, 0o644))
	}
	want, err := namesOf(os.ReadDir(dir))
	require.NoError(t, err)
	got, err := ReadNames(OS{}, dir)
	require.NoError(t, err)
	require.Equal(t, want, got)

	_, err = ReadNames(OS{}, filepath.Join(dir, "missing"))
	require.ErrorIs(t, err, os.ErrNotExist)
	_, err = ReadNames(OS{}, filepath.Join(dir, want[0]))
	require.ErrorIs(t, err, unix.ENOTDIR)
}
