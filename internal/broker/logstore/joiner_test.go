package logstore

import (
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/test/long"
)

// memVolume does for a disk in memory what syncfs does.
type memVolume struct {
	disk  *memfs.FS
	syncs atomic.Int64
	// before may be nil. It runs at the beginning of each sync.
	before func() error
}

func (*memVolume) Holds(vfs.File) bool { return true }

func (v *memVolume) Sync() error {
	if v.syncs.Add(1); v.before != nil {
		if err := v.before(); err != nil {
			return err
		}
	}
	v.syncTree("a")
	return nil
}

func (v *memVolume) syncTree(dir string) {
	entries, _ := v.disk.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); e.IsDir() {
			v.syncTree(path)
		} else {
			_ = vfs.SyncFile(v.disk, path) // It may be gone by now.
		}
	}
	_ = v.disk.SyncDir(dir)
}

// withVolume runs a test on synced logs that have not joined the journal yet.
func withVolume(t *testing.T, count int32, test func(t *testing.T, f *fixture, v *memVolume, logs []*Log)) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t, "cordoned.log.dirs=b", "log.flush.interval.messages=1")
		v := &memVolume{disk: f.fs}
		f.openVolume = func(*dir) (volume, func()) { return v, func() {} }
		var numbers []int32
		for i := range count {
			numbers = append(numbers, i)
		}
		logs := f.open(numbers...)
		f.EnableJournals(journal.Stamped)
		test(t, f, v, logs)
	})
}

func (f *fixture) appendIn(l *Log, epoch int32, value string) {
	_, err := l.Partition().AppendAsLeader(batchOf(f.t, value), epoch, partition.AppendOptions{ProduceVersion: 9})
	require.NoError(f.t, err)
}

func (f *fixture) rollAll(logs []*Log) {
	for _, l := range logs {
		_, err := l.Partition().Roll()
		require.NoError(f.t, err)
	}
}

// putAll appends to all logs, and then asks for their syncs as a Produce request does. It holds a lock while it asks.
func (f *fixture) putAll(logs []*Log, epoch int32, value string, asking sync.Locker) {
	for _, l := range logs {
		f.appendIn(l, epoch, value)
	}
	asking.Lock()
	for _, l := range logs {
		l.RequestSync()
	}
	asking.Unlock()
	for _, l := range logs {
		require.NoError(f.t, f.sync(l))
	}
}

func TestRollsAndJoinsShareTheirSyncs(t *testing.T) {
	const count = 300
	withVolume(t, count, func(t *testing.T, f *fixture, v *memVolume, logs []*Log) {
		var own atomic.Int64
		// A sync outlasts the request. A sleep would not do: the file cache syncs under a mutex, which stops virtual time.
		var asking sync.Mutex
		v.before = func() error { time.Sleep(time.Millisecond); return nil }
		f.faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpSync && strings.Contains(c.Path, ".log") { // In memory, this also stands for a write-out.
				asking.Lock()
				defer asking.Unlock()
			} else if c.Op == faultfs.OpSync || c.Op == faultfs.OpSyncDir {
				own.Add(1)
			}
			return nil
		})
		for i, cause := range []journal.Bypass{journal.Joining, journal.Rolled} {
			f.putAll(logs, int32(i), "a", &asking)
			time.Sleep(time.Second / 10)
			alone, shared := f.Bypassed(cause)
			require.Less(t, alone, int64(minSharedJoin), "only a first round can be small")
			require.EqualValues(t, count, alone+shared)
			require.LessOrEqual(t, v.syncs.Swap(0), int64(4))
			require.Less(t, own.Swap(0), int64(10*minSharedJoin))
			for _, l := range logs {
				require.EqualValues(t, i+1, l.Partition().RecoveryPoint())
			}
			f.rollAll(logs)
		}
		older := 0
		for _, l := range logs {
			manifest, err := vfs.ReadFile(f.fs, filepath.Join(l.Partition().Dir(), "manifest.tmp"))
			require.NoError(t, err)
			if !strings.Contains(string(manifest), `"end":2`) {
				require.Contains(t, string(manifest), `"end":1`, "every manifest covers the segment that was sealed")
				older++
			}
		}
		// A log that has joined by itself has stored the end of that segment already, so its roll needs no new manifest.
		require.Less(t, older, 2*minSharedJoin)
	})
}

func TestWritesOutlastASlowOrFailingSyncOfTheVolume(t *testing.T) {
	for _, fault := range []func() error{func() error { time.Sleep(time.Minute); return nil }, func() error { return syscall.EIO }} {
		withVolume(t, minSharedJoin, func(t *testing.T, f *fixture, v *memVolume, logs []*Log) {
			v.before = fault
			j, began := f.dirs[0].joiner, time.Now()
			j.mu.Lock()
			j.mu.queue = append(j.mu.queue, logs[1:]...) // The first request completes a shared round.
			j.mu.Unlock()
			f.put(logs[0], "a")
			f.rollAll(logs[:1])
			f.put(logs[0], "b", "c")
			require.EqualValues(t, 1, v.syncs.Load())
			require.Less(t, time.Since(began), 2*minJoinPatience)
			require.Equal(t, "abc", valuesOn(t, f.fs.CrashClone(1, 0)))
			time.Sleep(3 * time.Minute)
			f.put(logs[0], "d")
			require.Equal(t, "abcd", valuesOn(t, f.fs.CrashClone(1, 0)))
		})
	}
}

// The power fails before every file operation of a flush that covers a join, a roll and a new epoch, while something else happens
// to the log before one of the two syncs. The log must keep what counted as durable, and show no damage.
func TestPowerFailureAtEveryStepOfASharedFlush(t *testing.T) {
	long.Test(t)
	for name, meanwhile := range map[string]func(*fixture, *Log){
		"nothing":   func(*fixture, *Log) {},
		"an append": func(f *fixture, l *Log) { f.appendIn(l, 1, "c") },
		"an epoch":  func(f *fixture, l *Log) { f.appendIn(l, 2, "c") },
		"a roll":    func(f *fixture, l *Log) { f.rollAll([]*Log{l}); f.appendIn(l, 1, "c") },
		"a flush": func(f *fixture, l *Log) {
			require.NoError(f.t, errors.Join(l.Partition().Durability().Attach(), l.Partition().Flush()))
		},
		"a truncation": func(f *fixture, l *Log) {
			require.NoError(f.t, l.Partition().By(removal.None()).Truncate(1))
			f.appendIn(l, 2, "c")
		},
	} {
		for at := int64(1); at <= 2; at++ {
			withVolume(t, 1, func(t *testing.T, f *fixture, v *memVolume, logs []*Log) {
				l := logs[0]
				f.appendIn(l, 0, "a")
				f.rollAll(logs)
				f.appendIn(l, 1, "b")
				var mu sync.Mutex
				durable := map[*memfs.FS]int64{}
				cutPower := func() {
					mu.Lock()
					defer mu.Unlock()
					end := l.Partition().Durability().End()
					durable[f.fs.CrashClone(1, 0)], durable[f.fs.CrashClone(uint64(len(durable)), 50)] = end, end
				}
				f.faults.SetHook(func(c faultfs.Call) error {
					if c.Op&faultfs.Mutating != 0 {
						cutPower()
					}
					return nil
				})
				v.before = func() error {
					if v.syncs.Load() == at {
						meanwhile(f, l)
					}
					cutPower()
					return nil
				}
				left := f.flushTogether(t.Context(), f.dirs[0], v, logs, true)
				require.Equal(t, name == "an epoch" || name == "a truncation", len(left) > 0, name)
				cutPower()
				f.put(l, "d")
				cutPower()
				f.stop()
				all := f.values(l)
				for disk, end := range durable {
					after := start(t, disk)
					opened := after.open(0)[0]
					require.Empty(t, opened.Partition().Damage(), name)
					require.True(t, strings.HasPrefix(after.values(opened), all[:end]), "%s before sync %d: %s", name, at, disk)
					after.stop()
				}
			})
		}
	}
}
