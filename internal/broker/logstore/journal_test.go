package logstore

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/storage/journal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// join lets logs use the journal.
func (f *fixture) join(logs ...*Log) []*Log {
	f.EnableJournals(journal.Stamped)
	for _, l := range logs {
		l.RequestSync()
	}
	synctest.Wait()
	return logs
}

func (f *fixture) sync(l *Log) error {
	return l.AwaitSync(f.t.Context(), func() bool { return l.Partition().Durability().End() < l.Partition().LogEndOffset() })
}

// put appends and syncs each value, and commits none.
func (f *fixture) put(l *Log, values ...string) {
	for _, v := range values {
		_, err := l.Partition().AppendAsLeader(batchOf(f.t, v), 0, partition.AppendOptions{ProduceVersion: 9})
		require.NoError(f.t, errors.Join(err, f.sync(l)))
	}
}

func (f *fixture) values(l *Log) string {
	held, all := (&pairWorld{fixture: f}).records(l.Partition()), ""
	for _, offset := range slices.Sorted(maps.Keys(held)) {
		all += held[offset]
	}
	return all
}

// valuesOn starts on a disk, and returns the values of partition 0.
func valuesOn(t *testing.T, disk *memfs.FS) string {
	f := start(t, disk)
	defer f.stop()
	require.Empty(t, f.dirs[0].DamagedFiles())
	return f.values(f.open(0)[0])
}

func (f *fixture) journalFiles() []journal.File {
	files, err := journal.List(f.fs, "a")
	require.NoError(f.t, err)
	return files
}

// withJournal runs a test on a log in the directory "a" that uses the journal.
func withJournal(t *testing.T, test func(t *testing.T, f *fixture, l *Log)) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t, "cordoned.log.dirs=b")
		test(t, f, f.join(f.open(0)...)[0])
	})
}

func TestOneSyncCoversAllLogsOfADirectory(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, first *Log) {
		others := []int32{1, 2, 3, 4, 5, 6, 7, 8, 9}
		logs := f.join(f.open(others...)...)
		f.put(f.join(f.open(10)...)[0], "creates the file")
		var syncs atomic.Int64
		slow := make(chan struct{})
		f.faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpSync {
				syncs.Add(1)
				<-slow
			}
			return nil
		})
		for _, l := range append([]*Log{first}, logs...) {
			f.write(l, 2)
			l.RequestSync()
			synctest.Wait()
			require.Zero(t, l.Partition().Durability().End())
		}
		close(slow)
		synctest.Wait()
		require.EqualValues(t, 2, syncs.Load(), "one for the first log, and one for those that came meanwhile")
		for _, l := range start(t, f.fs.CrashClone(1, 0)).open(others...) {
			require.Equal(t, "vv", f.values(l))
		}
	})
}

func TestNoJournalForLargeAppendsOrBeforeItIsEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		l := f.open(0)[0]
		f.put(l, "a", "b")
		require.NotContains(t, f.fs.String(), "journal")
		f.put(f.join(l)[0], strings.Repeat("c", journal.MaxEntry))
		require.Empty(t, f.journalFiles())
		require.Len(t, valuesOn(t, f.fs.CrashClone(1, 0)), 2+journal.MaxEntry)
	})
}

// The power fails before every file operation. The log must then be as it was before the step or after it.
func TestPowerFailureAtEveryStepOfAJournaledLog(t *testing.T) {
	long.Test(t)
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		put := func(v string) func() { return func() { f.put(l, v) } }
		move := func(to int) func() { return func() { l.Move(Target{f.dirs[to]}); synctest.Wait() } }
		truncate := func(to int64) func() {
			return func() {
				require.NoError(t, l.Partition().By(removal.None()).Truncate(to))
				f.rewriteCheckpoints()
			}
		}
		var disks []*memfs.FS
		var mu sync.Mutex
		f.faults.SetHook(func(faultfs.Call) error {
			mu.Lock()
			defer mu.Unlock()
			disks = append(disks, f.fs.CrashClone(1, 0), f.fs.CrashClone(uint64(len(disks)), 50))
			return nil
		})
		before := ""
		for i, step := range []func(){
			put("a"), put("b"), put("c"), truncate(1), put("d"), put("e"), func() { l.Partition().Roll() }, put("f"), put("g"),
			move(1), truncate(4), put("h"), put("i"), move(0), put("j"), put("k"), func() { time.Sleep(journalFileAge) }, put("l"),
		} {
			step()
			synctest.Wait()
			after := f.values(l)
			mu.Lock()
			during := disks
			disks = nil
			mu.Unlock()
			for _, disk := range during {
				require.Contains(t, []string{before, after}, valuesOn(t, disk), "during step %d", i)
			}
			require.Equal(t, after, valuesOn(t, f.fs.CrashClone(1, 0)), "after step %d", i)
			before = after
		}
		require.Equal(t, "adefhijkl", before)
	})
}

func TestPowerFailureDuringAReplay(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a", "b")
		next := &fixture{t: t, fs: f.fs.CrashClone(1, 0)}
		next.faults = faultfs.New(next.fs, 1)
		next.faults.SetSerialHook(func(c faultfs.Call) error {
			for seed := range 3 {
				assert.Equal(t, "ab", valuesOn(t, next.fs.CrashClone(uint64(seed), seed*40)), "before %s", c)
			}
			return nil
		})
		next.startOn(next.faults, []string{"log.dirs=a,b"})
		next.faults.SetSerialHook(nil)
		require.Empty(t, next.journalFiles())
	})
}

func TestReplayDoesNotUndoCompactionOrReachARecreatedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := openPair(t, startEmpty(t).fs.KillClone(), nil, firstTopic)
		l := w.join(w.log.Load())[0]
		for offset := range int64(pairRecords) {
			_, err := l.Partition().AppendAsFollower(pairBatch(firstTopic, offset), 0)
			require.NoError(t, errors.Join(err, w.sync(l)))
		}
		require.NoError(t, compact(t.Context(), l))
		require.NotContains(t, w.values(l), pairValue(firstTopic, 7))
		require.NotEmpty(t, w.journalFiles())
		require.Equal(t, w.values(l), valuesOn(t, w.fs.CrashClone(1, 0)))
	})
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a", "b")
		f.Delete([]*Log{l})
		f.put(f.join(f.open(0)...)[0], "c")
		require.Equal(t, "c", valuesOn(t, f.fs.CrashClone(1, 0)))
	})
}

func TestCheckpointsAndACleanStopLeaveNoJournal(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a")
		require.Len(t, f.journalFiles(), 1)
		time.Sleep(journalFileAge + time.Second)
		require.Empty(t, f.journalFiles())
		f.put(l, "b")
		f.stop()
		clean, err := f.Close()
		require.NoError(t, err)
		require.True(t, clean[l.Dir()])
		require.NotContains(t, f.fs.String(), "journal")
		require.Equal(t, "ab", valuesOn(t, f.fs.CrashClone(1, 0)))
	})
}

func TestAFailingJournalFailsNoWriteAndComesBack(t *testing.T) {
	for _, rule := range []faultfs.Rule{{Ops: faultfs.OpSync}, {Ops: faultfs.OpWrite, Partial: 50}, {Ops: faultfs.OpWrite, Err: syscall.ENOSPC}} {
		withJournal(t, func(t *testing.T, f *fixture, l *Log) {
			f.put(l, "a")
			rule.Path = "*.wal"
			failing := f.faults.Add(rule)
			f.put(l, "b", "c")
			require.Positive(t, failing.Fired())
			require.Equal(t, "abc", valuesOn(t, f.fs.CrashClone(1, 0)))
			failing.Remove()
			time.Sleep(2 * journalRetry)
			f.put(l, "d")
			require.Len(t, f.journalFiles(), 1)
			require.EqualValues(t, 3, l.Partition().RecoveryPoint())
		})
	}
}

func TestAFullDirectoryGivesUpItsJournal(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a", "b")
		total, free, _ := f.fs.Usage("a")
		f.fs.SetCapacity(total - free)
		time.Sleep(10 * time.Second)
		require.Empty(t, f.journalFiles())
		f.fs.SetCapacity(total)
		require.Equal(t, "ab", valuesOn(t, f.fs.CrashClone(1, 0)))
	})
}

// After a failed sync the system may drop the pages, and the journal has the only copy.
func TestTheJournalOutlastsAFailedSyncOfItsSegment(t *testing.T) {
	for name, next := range map[string]func(*fixture, *Log){
		"power failure": func(*fixture, *Log) {},
		"checkpoint":    func(f *fixture, _ *Log) { time.Sleep(2 * journalRetry); require.Empty(f.t, f.journalFiles()) },
		"stop":          func(f *fixture, _ *Log) { f.stop(); f.Close(); require.Empty(f.t, f.journalFiles()) },
		"reopen": func(f *fixture, l *Log) {
			logs := f.Reopen(f.t.Context(), []*Log{l}, (&pairWorld{fixture: f}).specs(firstTopic))
			require.Equal(f.t, "ab", f.values(logs[0]))
		},
	} {
		withJournal(t, func(t *testing.T, f *fixture, l *Log) {
			f.put(l, "a", "b")
			failing := f.faults.Add(faultfs.Rule{Ops: faultfs.OpSync, Path: "*.log", Err: syscall.ENOSPC})
			time.Sleep(2*journalFileAge + time.Second)
			synctest.Wait() // Reopen would give way to a job that runs in the same instant
			require.Error(t, l.Err())
			require.Equal(t, "journal-stuck", f.Shortages(1)[0].Code)
			require.NoError(t, vfs.WriteFile(f.fs, l.Partition().Segments()[0].LogPath(), nil))
			failing.Remove()
			next(f, l)
			require.Equal(t, "ab", valuesOn(t, f.fs.CrashClone(1, 0)), name)
		})
	}
}

func TestADamagedJournalLeavesHolesOrIsReported(t *testing.T) {
	const block, firstID, firstBatch = 4096, 20, 52
	for name, c := range map[string]struct {
		flip, kept     int
		hole, doubtful []int64
	}{
		"a record":             {flip: block + firstBatch + 70, hole: []int64{1, 2}},
		"the marker":           {flip: 3*block + firstBatch + 70, hole: []int64{3, 4}},
		"after a mere kill":    {flip: block + firstBatch + 70, kept: 100},
		"a header":             {flip: block + firstID, hole: []int64{1, 2}, doubtful: []int64{4}},
		"the marker's header":  {flip: 3*block + firstID, hole: []int64{3, 4}, doubtful: []int64{4}},
		"the file was deleted": {flip: -1, doubtful: []int64{0}},
	} {
		withJournal(t, func(t *testing.T, f *fixture, l *Log) {
			f.put(l, "a", strings.Repeat("b", 2000))
			f.beginTransaction(l, 7)
			_, err := l.Partition().AppendMarker(model.Marker{ProducerID: 7}, 0)
			require.NoError(t, errors.Join(err, f.sync(l)))

			disk, path := f.fs.CrashClone(1, c.kept), f.journalFiles()[0].Path()
			if data, _ := vfs.ReadFile(disk, path); c.flip < 0 {
				require.NoError(t, disk.Remove(path))
			} else {
				data[2*block+c.flip] ^= 1 // behind the marks
				require.NoError(t, vfs.WriteFileAtomic(disk, path, data))
			}
			first := start(t, disk) // it dies before it has opened a log
			require.NotEmpty(t, first.dirs[0].DamagedFiles(), name)
			after := start(t, disk.CrashClone(1, 0))
			var doubtful []int64
			specs := (&pairWorld{fixture: after}).specs(firstTopic)
			specs[0].EndInDoubt = func(end int64) { doubtful = append(doubtful, end) }
			logs := after.Open(t.Context(), specs)
			after.Activate(logs)
			require.Equal(t, c.doubtful, doubtful, name)
			require.NotContains(t, after.fs.String(), "journal")
			time.Sleep(2 * upkeepInterval)
			for _, l := range []*Log{logs[0], start(t, after.fs.CrashClone(1, 0)).open(0)[0]} {
				var hole []int64
				for _, d := range l.Partition().Damage() {
					hole = append(hole, d.From, d.To)
				}
				require.Equal(t, c.hole, hole, name)
			}
		})
	}
}

func TestAJournalThatWasCutShortIsNoticed(t *testing.T) {
	for name, next := range map[string]func(*fixture, *Log){
		"idle": func(*fixture, *Log) { time.Sleep(idleMarkDelay); synctest.Wait() },
		"busy": func(f *fixture, l *Log) { time.Sleep(markInterval); f.put(l, "c") },
	} {
		withJournal(t, func(t *testing.T, f *fixture, l *Log) {
			f.put(l, "a", "b")
			next(f, l)
			disk, path := f.fs.CrashClone(1, 0), f.journalFiles()[0].Path()
			data, _ := vfs.ReadFile(disk, path)
			require.NoError(t, vfs.WriteFileAtomic(disk, path, data[:3*4096]))
			early := start(t, disk) // it dies after it has opened the log
			early.Open(t.Context(), (&pairWorld{fixture: early}).specs(firstTopic))
			disk = disk.KillClone()
			for range 3 { // the doubt outlasts restarts
				f = start(t, disk)
				l = f.open(0)[0]
				disk = f.fs.CrashClone(1, 0)
			}
			require.Equal(t, "a", f.values(l), name)
			f.lossesUnsaved.Store(true)
			l.ResolveEndDoubt()
			f.put(l, "d")
			for _, want := range []int64{1, 0} { // and lasts until its report is stored
				time.Sleep(time.Minute)
				from, inDoubt := start(t, f.fs.CrashClone(1, 0)).open(0)[0].EndInDoubt()
				require.True(t, from == want && inDoubt == f.lossesUnsaved.Swap(false), name)
			}
		})
	}
}

func (f *fixture) beginTransaction(l *Log, producer int64) {
	b := record.NewBuilder(record.Options{Idempotent: true, Transactional: true, ProducerID: producer})
	b.Add(time.Now().UnixMilli(), nil, []byte("c"))
	batch, _ := b.Finish()
	_, err := l.Partition().AppendAsLeader(batch, 0, partition.AppendOptions{ProduceVersion: 9})
	require.NoError(f.t, errors.Join(err, f.sync(l)))
}

// openAlone opens partition 0 as the only replica, whose reports are never stored.
func (f *fixture) openAlone() (l *Log, reported bool) {
	specs := (&pairWorld{fixture: f}).specs(firstTopic)
	specs[0].EndInDoubt = func(int64) { reported = true }
	f.lossesUnsaved.Store(true)
	logs := f.Open(f.t.Context(), specs)
	f.Activate(logs)
	return logs[0], reported
}

// withoutJournal returns the disk after a power failure and the deletion of the journal.
func (f *fixture) withoutJournal() *memfs.FS {
	disk := f.fs.CrashClone(1, 0)
	require.NoError(f.t, disk.Remove(f.journalFiles()[0].Path()))
	return disk.CrashClone(1, 100)
}

func TestATransactionThatBeginsAfterTheLossOfAJournalGetsNoHole(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a")
		disk := f.withoutJournal()

		full := start(t, disk.KillClone())
		full.faults.Add(faultfs.Rule{Ops: faultfs.OpRename, Path: "*doubtful*", Err: syscall.EMFILE})
		l, _ = full.openAlone()
		require.ErrorIs(t, l.Admit(logdir.Replicate, 1), errCheckpointAhead)

		for producer := range int64(2) {
			f = start(t, disk)
			l, _ = f.openAlone()
			require.Empty(t, l.Partition().Damage())
			f.beginTransaction(l, producer)
			disk = disk.KillClone()
		}
	})
}

func TestALostMarkerKeepsItsHoleWhereverTheStartIsInterrupted(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.beginTransaction(l, 7)
		require.NoError(t, l.Partition().Flush())
		_, err := l.Partition().AppendMarker(model.Marker{ProducerID: 7}, 0)
		require.NoError(t, errors.Join(err, f.sync(l)))

		next, disks := &fixture{t: t, fs: f.withoutJournal()}, make(chan *memfs.FS, 2000)
		next.faults = faultfs.New(next.fs, 1)
		next.faults.SetHook(func(c faultfs.Call) error {
			if c.Op&faultfs.Mutating != 0 {
				disks <- next.fs.KillClone()
				disks <- next.fs.CrashClone(1, 0)
			}
			return nil
		})
		next.startOn(next.faults, []string{"log.dirs=a,b"})
		next.openAlone()
		next.stop()
		require.Greater(t, len(disks), 20)
		for range len(disks) {
			after := start(t, <-disks)
			l, reported := after.openAlone()
			require.NoError(t, l.Err())
			damage := l.Partition().Damage()
			require.True(t, reported && len(damage) == 1 && damage[0].From == 1, "%v in %s", damage, after.fs)
			after.stop()
		}
	})
}

func TestAnUnreadableJournalKeepsItsLogsOffline(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a")
		next := &fixture{t: t, fs: f.fs.CrashClone(1, 0)}
		next.faults = faultfs.New(next.fs, 1)
		next.faults.Add(faultfs.Rule{Ops: faultfs.OpRead, Path: "*.wal"})
		next.startOn(next.faults, []string{"log.dirs=a,b"})
		logs := next.Open(t.Context(), (&pairWorld{fixture: next}).specs(firstTopic))
		next.Activate(logs)
		require.ErrorContains(t, logs[0].Err(), "the journal cannot be read")
		later := start(t, next.fs.KillClone())
		require.Equal(t, "a", later.values(later.open(0)[0]))
		require.NotEmpty(t, later.dirs[0].DamagedFiles())
	})
}

func TestStraysAndLogsMovedByHandGetTheirRecords(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a")
		moved, unclaimed := f.fs.CrashClone(1, 0), f.fs.CrashClone(1, 0)
		require.NoError(t, moved.Rename("a/t-0", "b/t-0"))
		require.Equal(t, "a", valuesOn(t, moved))
		start(t, unclaimed).Activate(nil)
		f.Replace([]*Log{l})
		time.Sleep(2 * journalFileAge)
		for _, disk := range []*memfs.FS{unclaimed, f.fs} {
			after := start(t, disk.CrashClone(1, 0))
			found, _, _ := after.dirs[0].Scan()
			require.True(t, found[0].State == logdir.Stray && logdir.HasRecords(after.fs, found[0].Path))
		}
	})
}

func TestErasureWaitsForTheJournal(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a")
		for _, want := range []int{1, 0} {
			found, err := l.Leftovers(t.Context(), true)
			require.NoError(t, err)
			require.Len(t, found, want)
			require.Len(t, f.journalFiles(), want)
			time.Sleep(hurriedFileAge + time.Second)
		}
		f.put(l, "b")
		named := func() bool {
			return slices.ContainsFunc(f.LooseCopies(""), func(c copies.Loose) bool { return c.Of("t", firstTopic) && strings.Contains(c.What, ".wal") })
		}
		require.False(t, named())
		f.Delete([]*Log{l})
		require.True(t, named())
		time.Sleep(journalFileAge + time.Second)
		require.False(t, named())
	})
}

// The system reports a failed write to only one of two syncs.
func TestACheckpointLearnsOfTheFailureOfAConcurrentSync(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a")
		var reported atomic.Bool
		f.faults.SetHook(func(c faultfs.Call) error {
			if c.Op != faultfs.OpSync || !strings.HasSuffix(c.Path, ".log") || reported.Swap(true) {
				return nil
			}
			vfs.WriteFile(f.fs, c.Path, nil)
			time.Sleep(journalFileAge + time.Second)
			return syscall.EIO
		})
		l.RequestFlush()
		time.Sleep(2 * journalFileAge)
		require.Equal(t, "a", valuesOn(t, f.fs.CrashClone(1, 0)))
	})
}

// Otherwise a consumer would reach the end of the partition before its acknowledged records.
func TestARecoveredLogIsDurableWithoutAnotherSync(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		f.put(l, "a")
		f.write(l, 1)
		after := start(t, f.fs.KillClone())
		p := after.open(0)[0].Partition()
		require.EqualValues(t, 2, p.Durability().End())
		require.Equal(t, "av", valuesOn(t, after.fs.CrashClone(1, 0)))
		require.NoError(t, p.By(removal.None()).Truncate(1))
		require.EqualValues(t, 1, p.Durability().End())
	})
}
