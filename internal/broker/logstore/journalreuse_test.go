package logstore

import (
	"bytes"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
)

// slowCheckpoints lets the next write come before a checkpoint has ended, as it does under a steady load.
func slowCheckpoints(c faultfs.Call) error {
	if c.Op == faultfs.OpSync && strings.HasSuffix(c.Path, ".log") {
		time.Sleep(2 * time.Second)
	}
	return nil
}

// keepWriting writes a value each second, and returns them.
func (f *fixture) keepWriting(l *Log, d time.Duration) string {
	for range d / time.Second {
		f.put(l, "v")
		time.Sleep(time.Second)
	}
	synctest.Wait()
	return strings.Repeat("v", int(d/time.Second))
}

func (f *fixture) journalHas(value string) bool {
	disk := f.fs.CrashClone(1, 0)
	files, err := journal.List(disk, "a")
	require.NoError(f.t, err)
	for _, file := range files {
		if data, _ := vfs.ReadFile(disk, file.Path()); bytes.Contains(data, []byte(value)) {
			return true
		}
	}
	return false
}

func TestASteadyLoadReusesTwoFilesAndAnIdleNodeKeepsNone(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		var mu sync.Mutex
		renamed, disks := 0, []*memfs.FS{}
		f.faults.SetHook(func(c faultfs.Call) error {
			mu.Lock()
			if c.Op == faultfs.OpRename && filepath.Ext(c.Path) == ".wal" {
				renamed++
			}
			if c.Op&(faultfs.OpWrite|faultfs.OpSync) == 0 { // These are the steps of a reuse, among others.
				disks = append(disks, f.fs.CrashClone(uint64(len(disks)), 50))
			}
			mu.Unlock()
			return slowCheckpoints(c)
		})
		values := f.keepWriting(l, 4*journalFileAge+10*time.Second)
		require.Equal(t, 4, renamed)
		require.Len(t, f.journalFiles(), journalFiles)
		require.Equal(t, values, valuesOn(t, f.fs.CrashClone(1, 0)))
		time.Sleep(2 * journalFileAge)
		require.Empty(t, f.journalFiles())
		f.faults.SetHook(nil)
		had := 0
		for _, disk := range disks { // No start finds damage, and none has less than an earlier one, apart from a torn last write.
			has := len(valuesOn(t, disk))
			require.GreaterOrEqual(t, has, had-1)
			had = max(had, has)
		}
	})
}

func TestAnErasedValueLeavesAReusedFile(t *testing.T) {
	for _, at := range []time.Duration{time.Second, journalFileAge + time.Second, journalFileAge + 5*time.Second, 2*journalFileAge + 5*time.Second} {
		for _, hurry := range []bool{true, false} {
			withJournal(t, func(t *testing.T, f *fixture, erased *Log) {
				busy := f.join(f.open(1)...)[0]
				f.faults.SetHook(slowCheckpoints)
				f.keepWriting(busy, 20*time.Second) // The value lies so late in the file that its next use overwrites it late.
				f.put(erased, "the secret")
				f.keepWriting(busy, at-min(at, 20*time.Second))
				require.True(t, f.journalHas("the secret"))
				began := time.Now()
				for {
					found, err := erased.Leftovers(t.Context(), hurry)
					require.NoError(t, err)
					if len(found) == 0 {
						break
					}
					f.keepWriting(busy, time.Second)
					require.Less(t, time.Since(began), map[bool]time.Duration{true: 3 * hurriedFileAge, false: 3 * journalFileAge}[hurry])
				}
				require.False(t, f.journalHas("the secret"), "after %v", at)
			})
		}
	}
}

func TestAFileThatCannotBeReusedIsRemoved(t *testing.T) {
	for _, op := range []faultfs.Op{faultfs.OpTruncate, faultfs.OpRename} {
		withJournal(t, func(t *testing.T, f *fixture, l *Log) {
			f.faults.SetHook(slowCheckpoints)
			failing := f.faults.Add(faultfs.Rule{Ops: op, Path: "*.wal", Err: syscall.EIO})
			values := f.keepWriting(l, 2*journalFileAge+10*time.Second)
			require.Positive(t, failing.Fired())
			require.Len(t, f.journalFiles(), 1)
			require.Equal(t, values, valuesOn(t, f.fs.CrashClone(1, 0)))
		})
	}
}

// An earlier release can be started again until the upgrade is finished, and must replay what it finds.
func TestTheFormatChangesWithTheNextFile(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, _ *Log) {
		f = start(t, f.fs.KillClone())
		f.EnableJournals(journal.Plain)
		l := f.open(0)[0]
		f.faults.SetHook(slowCheckpoints)
		values := f.keepWriting(l, 2*journalFileAge)
		require.NotContains(t, f.fs.String(), ".2.wal")
		f.EnableJournals(journal.Stamped)
		for range 4 {
			values += f.keepWriting(l, journalFileAge/3)
			assert.Equal(t, values, valuesOn(t, f.fs.CrashClone(1, 0)))
		}
		require.Contains(t, f.fs.String(), ".2.wal")
	})
}

// Without syncfs, a checkpoint costs syncs for each log.
func TestCheckpointsAreRareWhereEachLogSyncsAlone(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, _ *Log) {
		partitions := make([]int32, 60)
		for i := range partitions {
			partitions[i] = int32(i + 1)
		}
		logs := f.join(f.open(partitions...)...)
		for _, l := range logs {
			f.put(l, "a")
		}
		time.Sleep(time.Duration(len(logs))*agePerLog - time.Second)
		require.Zero(t, logs[0].Partition().RecoveryPoint())
		time.Sleep(2 * time.Second)
		require.Empty(t, f.journalFiles())
	})
}
