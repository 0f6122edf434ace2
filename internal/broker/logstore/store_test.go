package logstore

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// fixture is a store on the directories "a" and "b", and the owner of its logs. It runs in virtual time.
type fixture struct {
	lossesUnsaved atomic.Bool
	*Store
	t      *testing.T
	fs     *memfs.FS
	faults *faultfs.FS
	stop   func()

	background *throttle.Background
	openFiles  int
}

func (*fixture) Flushed(error)                   {}
func (*fixture) LogFailed()                      {}
func (*fixture) SegmentsChanged()                {}
func (*fixture) SwapLog(swap func() error) error { return swap() }

func (*fixture) RetentionAuthority() (removal.Authority, time.Time) {
	return removal.Retention(true), time.Now()
}

func start(t *testing.T, fs *memfs.FS, settings ...string) *fixture {
	f := &fixture{t: t, fs: fs, faults: faultfs.New(fs, 1)}
	f.startOn(f.faults, append(settings, "log.dirs=a,b"))
	return f
}

func (f *fixture) startOn(fsys vfs.FS, settings []string) {
	t := f.t
	cfg, _, err := config.Load(config.Options{Overrides: settings})
	require.NoError(t, err)
	o := Options{Files: segment.NewCache(cmp.Or(f.openFiles, 100)), Config: func() *config.Config { return cfg }, Logger: zap.NewNop(), Loops: &loop.Group{}, DirFailed: func(*logdir.Dir) {},
		Background: f.background, ClockTrusted: func(time.Time) bool { return true }}
	for _, path := range cfg.Node.LogDirs {
		d, err := logdir.Open(fsys, path)
		require.NoError(t, err)
		require.NoError(t, d.Claim("5L6g3nShT-eMCtK--X86sw", 1))
		o.Dirs = append(o.Dirs, d)
	}
	o.LossesSaved = func() bool { return !f.lossesUnsaved.Load() }
	f.Store, err = New(o)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	f.stop = func() { cancel(); o.Loops.Wait() }
	t.Cleanup(f.stop)
	f.Start(ctx)
}

// startEmpty starts a store on new disks.
func startEmpty(t *testing.T, settings ...string) *fixture {
	f := start(t, memfs.New(), settings...)
	f.Activate(nil)
	return f
}

// open opens and activates partitions of the topic "t".
func (f *fixture) open(partitions ...int32) []*Log {
	var specs []Spec
	for _, p := range partitions {
		specs = append(specs, Spec{Name: model.TopicPartition{Topic: "t", Partition: p}, TopicID: model.UUID{1}, Incarnation: 1, Owner: f,
			Config: func() (*config.Topic, error) { return f.o.Config().Topic(nil) }})
	}
	logs := f.Open(f.t.Context(), specs)
	f.Activate(logs)
	for _, l := range logs {
		require.NoError(f.t, l.Err())
	}
	return logs
}

// write appends and commits n records.
func (f *fixture) write(l *Log, n int) {
	for range n {
		_, err := l.Partition().AppendAsLeader(batchOf(f.t, "v"), 0, partition.AppendOptions{ProduceVersion: 9, OnlyReplica: true})
		require.NoError(f.t, err)
	}
	l.HighWatermarkChanged()
}

func batchOf(t *testing.T, value string) []byte {
	b := record.NewBuilder(record.Options{})
	b.Add(time.Now().UnixMilli(), nil, []byte(value))
	batch, err := b.Finish()
	require.NoError(t, err)
	return batch
}

func (f *fixture) folders() (n int) {
	for _, d := range f.dirs {
		found, _, err := d.Scan()
		require.NoError(f.t, err)
		n += len(found)
	}
	return n
}

// count counts the file operations of a kind from now on.
func (f *fixture) count(ops faultfs.Op) *atomic.Int64 {
	var n atomic.Int64
	f.faults.SetHook(func(c faultfs.Call) error {
		if c.Op&ops != 0 {
			n.Add(1)
		}
		return nil
	})
	return &n
}

func TestRetentionFirstRunsAfterTheInitialDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, memfs.New(), "log.retention.ms=1000")
		time.Sleep(time.Minute) // recovery does not count
		f.Activate(nil)
		l := f.open(0)[0]
		f.write(l, 3)
		time.Sleep(29 * time.Second)
		require.Zero(t, l.Partition().LogStartOffset())
		time.Sleep(2 * time.Second)
		require.EqualValues(t, 3, l.Partition().LogStartOffset())
	})
}

func TestStalledDiskDoesNotDelayRetentionOnAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t, "log.retention.ms=1000", "log.initial.task.delay.ms=4000")
		slow, fast := f.open(0)[0], f.open(1)[0]
		f.write(slow, 1)
		f.write(fast, 1)
		time.Sleep(2 * time.Second)
		stall := make(chan struct{})
		defer close(stall)
		f.faults.SetHook(func(c faultfs.Call) error {
			if strings.HasPrefix(c.Path, slow.Dir().Path()) {
				<-stall
			}
			return nil
		})
		time.Sleep(time.Minute)
		require.Zero(t, slow.Partition().LogStartOffset())
		require.EqualValues(t, 1, fast.Partition().LogStartOffset())
	})
}

func TestDeleteSyncsEachDirectoryOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		logs := f.open(0, 1, 2, 3, 4, 5, 6, 7)
		syncs := f.count(faultfs.OpSyncDir | faultfs.OpSync)
		f.Delete(logs)
		require.EqualValues(t, 2, syncs.Load())
		require.Empty(t, start(t, f.fs.CrashClone(1, 0)).unclaimed.live)
		time.Sleep(59 * time.Second)
		require.Equal(t, 8, f.folders())
		time.Sleep(3 * time.Second)
		require.Zero(t, f.folders())
	})
}

func TestStartWaitsForDeletedFoldersOnlyOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		f.Delete(f.open(0, 1))
		roomy := start(t, f.fs.CrashClone(1, 0))
		require.Equal(t, 2, roomy.folders())
		time.Sleep(2 * upkeepInterval)
		require.Zero(t, roomy.folders())
		f.fs.SetCapacity(1 << 20)
		require.Zero(t, start(t, f.fs.CrashClone(1, 0)).folders())
	})
}

func TestIdleStoreWritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		f.write(f.open(0)[0], 1)
		time.Sleep(10 * time.Minute)
		writes := f.count(faultfs.OpWrite)
		time.Sleep(time.Hour)
		require.Zero(t, writes.Load())
	})
}

// trimmed returns a synced log of five records that starts at offset 3.
func (f *fixture) trimmed() *Log {
	l := f.open(0)[0]
	f.write(l, 5)
	l.Flush()
	require.NoError(f.t, l.Partition().By(removal.LeaderStart(3)).SetLogStartOffset(3))
	require.NoError(f.t, l.SyncLogStart())
	return l
}

// logstore.L3.
func TestNoCheckpointBeforeTheLogsAreLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		f.trimmed()
		f = start(t, f.fs.CrashClone(1, 0))
		f.rewriteCheckpoints()
		require.EqualValues(t, 3, f.open(0)[0].Partition().LogStartOffset())
	})
}

// logstore.L5, logstore.L6.
func TestLogStartSurvivesPowerLossAtEveryStepOfAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		l := f.trimmed()
		var disks []*memfs.FS
		f.faults.SetSerialHook(func(faultfs.Call) error {
			disks = append(disks, f.fs.CrashClone(uint64(len(disks)), 50))
			return nil
		})
		l.Move(Target{f.dirs[1]})
		synctest.Wait()
		require.Equal(t, "b", l.Dir().Path())
		for i, disk := range disks {
			after := start(t, disk)
			after.stop()
			o := after.open(0)[0].Partition().Offsets()
			require.Equal(t, []int64{3, 5}, []int64{o.LogStart, o.LogEnd}, "operation %d", i)
		}
	})
}

// logstore.L4.
func TestMoveAndRewriteExcludeEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t)
		l := f.open(0)[0]
		verify := func(fn func()) {
			require.NoError(t, l.Do(t.Context(), Verification, func(context.Context) error {
				fn()
				return nil
			}))
		}
		verify(func() {
			l.Move(Target{f.dirs[1]})
			time.Sleep(time.Minute)
			require.Equal(t, "a", l.Dir().Path())
		})
		synctest.Wait()
		require.Equal(t, "b", l.Dir().Path())
		verify(func() {})
	})
}

func TestCordonedDirectoryIsTheLastResort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t, "cordoned.log.dirs=a")
		for _, l := range f.open(0, 1, 2) {
			require.Equal(t, "b", l.Dir().Path())
		}
		f.failDir(f.dirs[1], errors.New("the disk is gone"))
		require.Equal(t, "a", f.open(3)[0].Dir().Path())
	})
}

// logstore.L10.
func TestAStalledJobOfADeletedLogNeitherDelaysNorHarmsOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startEmpty(t, "log.retention.ms=1000", "cordoned.log.dirs=b")
		old := f.open(0)[0]
		f.write(old, 3)
		stall := make(chan struct{})
		f.faults.SetHook(func(c faultfs.Call) error {
			if c.Op == faultfs.OpRemove && strings.HasSuffix(c.Path, "0.log.deleted") {
				<-stall
			}
			return nil
		})
		time.Sleep(100 * time.Second)
		began := time.Now()
		f.Delete([]*Log{old})
		require.Equal(t, deletePatience, time.Since(began))
		f.write(f.open(1)[0], 1)

		specs := []Spec{{Name: old.name, TopicID: old.topicID, Incarnation: 1, Owner: f,
			Config: func() (*config.Topic, error) { return f.o.Config().Topic(nil) }}}
		waiting := f.Open(t.Context(), specs)
		f.Activate(waiting)
		require.Equal(t, "replica-offline", f.Shortages(1)[0].Code)
		require.Contains(t, f.Shortages(1)[0].Message, "still being deleted")
		require.Nil(t, f.Reopen(t.Context(), waiting, specs)[0])
		close(stall)
		synctest.Wait()
		logs := f.Reopen(t.Context(), waiting, specs)
		f.Activate(logs)
		f.write(logs[0], 2)
		logs[0].Flush()
		time.Sleep(2 * time.Minute)
		require.Equal(t, 2, f.folders())
		require.Len(t, content(t, start(t, f.fs.CrashClone(1, 0)).open(0, 1)[0].Partition()), 2)
	})
}

func TestAnInterruptedCreationLeavesNoStray(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := startEmpty(t).fs.KillClone()
		require.NoError(t, disk.MkdirAll("a/t-0", 0o755))
		require.NoError(t, disk.MkdirAll("a/t-1", 0o755))
		require.NoError(t, vfs.WriteFile(disk, "a/t-1/partition.metadata.tmp", nil))
		start(t, disk).open(0, 1)
		require.NotContains(t, disk.String(), "stray")
	})
}
