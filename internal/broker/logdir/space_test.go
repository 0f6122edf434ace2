package logdir

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

const (
	testVolume  = 16 << 20
	testReserve = 2 << 20
)

// smallDisk is a directory with a ballast on a volume of testVolume bytes.
type smallDisk struct {
	*Dir
	t      *testing.T
	mem    *memfs.FS
	faults *faultfs.FS
}

func newSmallDisk(t *testing.T) *smallDisk {
	s := &smallDisk{t: t, mem: memfs.New()}
	s.mem.SetCapacity(testVolume)
	s.faults = faultfs.New(s.mem, 1)
	var err error
	s.Dir, err = Open(s.faults, "d")
	require.NoError(t, err)
	s.KeepBallast()
	s.check()
	return s
}

func (s *smallDisk) check() { s.CheckSpace(AutomaticReserve, 0) }

func (s *smallDisk) free() int64 {
	_, free, err := s.mem.Usage("d")
	require.NoError(s.t, err)
	return free
}

// leave makes a file of another program so large that free bytes are left.
func (s *smallDisk) leave(free int64) {
	require.NoError(s.t, s.mem.RemoveAll("other"))
	require.NoError(s.t, vfs.WriteFile(s.mem, "other", make([]byte, s.free()-free)))
}

// fill appends to a segment until the directory refuses it.
func (s *smallDisk) fill(u Use, name string) {
	f, err := s.FS().Open("d/"+name+".log", os.O_CREATE|os.O_RDWR, 0o644)
	require.NoError(s.t, err)
	batch := make([]byte, 10_000)
	for pos := int64(0); s.Admit(u, len(batch)) == nil; pos += int64(len(batch)) {
		_, err := f.WriteAt(batch, pos)
		require.NoError(s.t, err)
	}
	require.NoError(s.t, f.Close())
}

func TestTheAutomaticReserve(t *testing.T) {
	for _, c := range []struct{ setting, total, logs, want int64 }{
		{-1, 64 << 20, 10, 8 << 20},
		{-1, 1 << 30, 0, 32 << 20},
		{-1, 20_000 << 20, 64, 201 << 20},
		{-1, 10 << 40, 64_000, 1512 << 20},
		{0, 1 << 30, 100, 0},
		{5 << 30, 1 << 40, 100, 5 << 30},
		{5 << 30, 1 << 30, 100, 512 << 20},
	} {
		require.Equal(t, c.want, reserveOf(c.setting, c.total, c.logs), "%+v", c)
	}
}

func TestEachKindOfWriteLeavesItsShareOfTheReserve(t *testing.T) {
	s := newSmallDisk(t)
	require.EqualValues(t, testReserve, s.Reserve())
	for i, c := range []struct {
		use     Use
		eighths int64
		full    bool
	}{
		{Move, 10, false}, {Compact, 9, false}, {Produce, 8, true}, {Replicate, 7, true}, {Compact, 4, true},
		{Coordinate, 3, true}, {ReplicateInternal, 2, true}, {CompactInternal, 1, true},
	} {
		s.fill(c.use, string(rune('a'+i)))
		require.InDelta(t, testReserve/8*c.eighths, s.free(), 32<<10, "%+v", c)
		require.Equal(t, c.full, s.Full(), "%+v", c)
	}
	require.ErrorIs(t, s.Admit(Produce, 1), syscall.ENOSPC)
	require.ErrorContains(t, s.FullError(), "takes no records until 3 MiB are free")
	require.EqualValues(t, testReserve/4, s.Ballast())
}

func TestWritesFarFromTheReserveRarelyMeasureTheVolume(t *testing.T) {
	faults := faultfs.New(memfs.New(), 1)
	d, err := Open(faults, "d")
	require.NoError(t, err)
	d.SetReserve(AutomaticReserve, 1)
	measured := faults.Add(faultfs.Rule{Ops: faultfs.OpUsage})
	f, err := d.FS().Open("d/0.log", os.O_CREATE|os.O_RDWR, 0o644)
	require.NoError(t, err)
	for range 20_000 {
		require.NoError(t, d.Admit(Produce, 1))
		_, err := f.WriteAt([]byte{1}, 0)
		require.NoError(t, err)
	}
	require.Equal(t, 1, measured.Fired())
}

func TestAFullDirectoryNeedsMoreThanTheReserveToResume(t *testing.T) {
	s := newSmallDisk(t)
	for _, c := range []struct {
		eighths int64
		full    bool
	}{{9, false}, {7, true}, {9, true}, {10, false}, {8, false}} {
		s.leave(testReserve / 8 * c.eighths)
		s.check()
		require.Equal(t, c.full, s.Full(), "%+v", c)
		require.Equal(t, c.full, s.Admit(Produce, 100) != nil, "%+v", c)
	}
}

func TestTheBallastOutlastsAProgramThatKeepsFillingTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSmallDisk(t)
		s.leave(0)
		require.ErrorIs(t, vfs.WriteFile(s.FS(), "d/0.log", []byte("a record")), syscall.ENOSPC)
		require.ErrorIs(t, vfs.WriteFile(s.FS(), "d/journal-1-0.wal", []byte("a group")), syscall.ENOSPC)
		require.True(t, s.Full())
		require.EqualValues(t, testReserve/4, s.Ballast())
		for i := range 50 {
			s.leave(0)
			require.NoError(t, vfs.WriteFileAtomic(s.FS(), "d/checkpoint", []byte("new")), i)
		}
		require.NoError(t, s.Close(true, 1))

		var err error
		s.Dir, err = Open(s.faults, "d")
		require.NoError(t, err)
		s.leave(0)
		require.NoError(t, vfs.WriteFileAtomic(s.FS(), "d/vote", []byte("after a restart")))

		s.KeepBallast()
		s.leave(2 * testReserve)
		time.Sleep(failureHold)
		s.check()
		require.False(t, s.Full())
		require.EqualValues(t, testReserve/4, s.Ballast())
	})
}

func TestADirectoryOverItsQuotaIsFullUntilAWriteSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSmallDisk(t)
		quota := s.faults.Add(faultfs.Rule{Ops: faultfs.OpWrite, Err: syscall.EDQUOT})
		require.ErrorIs(t, vfs.WriteFile(s.FS(), "d/0.log", []byte("a record")), syscall.EDQUOT)
		time.Sleep(time.Minute)
		s.check()
		require.ErrorContains(t, s.FullError(), "quota")
		quota.Remove()
		s.check()
		require.NoError(t, s.FullError())
	})
}

func TestIdleFilesAreClosedAtTheFileLimit(t *testing.T) {
	s := newSmallDisk(t)
	limit := s.faults.Add(faultfs.Rule{Ops: faultfs.OpCreate | faultfs.OpSyncDir, Err: syscall.EMFILE})
	s.OnFileLimit(func() bool { return true })
	require.ErrorIs(t, vfs.WriteFileAtomic(s.FS(), "d/f", nil), syscall.EMFILE)
	s.OnFileLimit(func() bool { limit.Remove(); return true })
	require.NoError(t, vfs.WriteFileAtomic(s.FS(), "d/f", nil))
}

func TestTheBallastFollowsTheSettingOnARealDisk(t *testing.T) {
	d, err := Open(vfs.OS{}, t.TempDir())
	require.NoError(t, err)
	d.KeepBallast()
	d.CheckSpace(4<<20, 0)
	info, err := os.Stat(d.ballastPath())
	require.NoError(t, err)
	require.EqualValues(t, 1<<20, info.Size())
	d.CheckSpace(0, 0)
	require.Zero(t, d.Ballast())
	require.NoError(t, d.Close(false, -1))
}
