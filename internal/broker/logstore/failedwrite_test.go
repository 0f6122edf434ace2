package logstore

import (
	"io/fs"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
)

// thinVolume behaves as ext4 on Linux 6.12 does after a failed write of a segment. The unsynced bytes stay in the page cache, and the disk
// has zeros there. Writing to those pages and syncing them succeeds, but changes nothing on the disk until they have been dropped.
type thinVolume struct {
	*memfs.FS
	mu   sync.Mutex
	full bool
	// The segment is synced up to synced. cached has the bytes from there on whose write has failed.
	synced int64
	cached []byte
}

func (v *thinVolume) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := v.FS.Open(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return thinFile{f, v}, nil
}

func (v *thinVolume) setFull(full bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.full = full
}

type thinFile struct {
	vfs.File
	v *thinVolume
}

func (f thinFile) Sync() error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	size, _ := f.Size()
	if f.v.cached == nil && !f.v.full {
		f.v.synced = size
		return f.File.Sync()
	}
	if f.v.cached == nil {
		f.v.cached = make([]byte, size-f.v.synced)
	}
	_, _ = f.ReadAt(f.v.cached, f.v.synced)
	_, _ = f.WriteAt(make([]byte, len(f.v.cached)), f.v.synced)
	_ = f.File.Sync()
	_, _ = f.WriteAt(f.v.cached, f.v.synced)
	if f.v.full {
		return syscall.ENOSPC
	}
	return nil
}

func (f thinFile) DropCache(int64, int64) error {
	f.v.mu.Lock()
	defer f.v.mu.Unlock()
	_, err := f.WriteAt(make([]byte, len(f.v.cached)), f.v.synced)
	f.v.cached = nil
	return err
}

// onThinVolume runs a test on a log that has synced the value "a".
func onThinVolume(t *testing.T, test func(*fixture, *Log, *thinVolume)) {
	synctest.Test(t, func(t *testing.T) {
		volume := &thinVolume{FS: memfs.New()}
		f := &fixture{t: t, fs: volume.FS}
		f.startOn(volume, []string{"log.dirs=a,b", "cordoned.log.dirs=b"})
		f.Activate(nil)
		l := f.open(0)[0]
		f.put(l, "a")
		test(f, l, volume)
	})
}

func (f *fixture) reopen(l *Log) *Log {
	synctest.Wait() // A failed sync starts a job, and Reopen leaves a log with a running job to its next attempt.
	return f.Reopen(f.t.Context(), []*Log{l}, (&pairWorld{fixture: f}).specs(firstTopic))[0]
}

func TestRecordsAreDurableAgainAfterAFailedWrite(t *testing.T) {
	reopen := func(f *fixture, l *Log) { require.NotNil(f.t, f.reopen(l)) }
	for name, c := range map[string]struct {
		journaled bool
		next      func(*fixture, *Log)
	}{
		"the log is reopened without a journal": {false, reopen},
		"the log is reopened":                   {true, reopen},
		"a checkpoint replays the journal":      {true, func(*fixture, *Log) { time.Sleep(2 * journalFileAge) }},
		"the broker stops":                      {true, func(f *fixture, _ *Log) { f.stop(); _, _ = f.Close() }},
	} {
		t.Run(name, func(t *testing.T) {
			onThinVolume(t, func(f *fixture, l *Log, volume *thinVolume) {
				t := f.t
				if c.journaled {
					f.put(f.join(l)[0], "v")
				} else {
					f.write(l, 1)
				}
				volume.setFull(true)
				l.Flush()
				require.Error(t, l.Err())
				volume.setFull(false)
				c.next(f, l)
				disk := f.fs.CrashClone(1, 0)
				for _, file := range f.journalFiles() { // As after a clean stop.
					require.NoError(t, disk.Remove(strings.Replace(strings.TrimSuffix(file.Path(), ".wal"), "/", "/.", 1)))
					require.NoError(t, disk.Remove(file.Path()))
				}
				require.Equal(t, "av", valuesOn(t, disk))
			})
		})
	}
}

// The journal has only the second record. A topic that has opted out gets there with a transaction.
func TestAReplayKeepsTheRecordsThatOnlyTheCacheHas(t *testing.T) {
	for name, meanwhile := range map[string]func(*fixture, *Log, *thinVolume){
		"the volume is still full at the first attempt": func(f *fixture, l *Log, _ *thinVolume) { require.Nil(f.t, f.reopen(l)) },
		"a checkpoint comes first": func(_ *fixture, _ *Log, v *thinVolume) {
			v.setFull(false)
			time.Sleep(2 * journalFileAge)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onThinVolume(t, func(f *fixture, l *Log, volume *thinVolume) {
				f.put(f.join(l)[0], "j")
				f.write(l, 3)
				volume.setFull(true)
				l.Flush()
				meanwhile(f, l, volume)
				volume.setFull(false)
				require.Equal(f.t, "ajvvv", f.values(f.reopen(l)))
			})
		})
	}
}

func TestASyncThatLacksADescriptorIsRepeated(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.write(l, 1)
		_, err := l.Partition().Roll()
		require.NoError(t, err)
		f.write(l, 1)
		failing := f.faults.Add(faultfs.Rule{Ops: faultfs.OpOpen | faultfs.OpSyncDir, Err: syscall.EMFILE})
		l.RequestSync()
		time.Sleep(3 * upkeepInterval)
		require.NoError(t, l.Err())
		require.Zero(t, l.Partition().Durability().End())
		failing.Remove()
		time.Sleep(3 * upkeepInterval)
		require.EqualValues(t, 2, l.Partition().Durability().End())
	})
}
