package partition

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

const pointPath = dir + "/" + seglog.PointFile

// advanceWith does what a broker's round does, and calls between after each step.
func (b *bench) advanceWith(between func()) error {
	d := b.part.Durability()
	d.TakePoint()
	a, err := d.BeginAdvance()
	if err != nil {
		return err
	}
	defer a.End()
	writeOut := func() error {
		_, err := a.WriteOut(nil, func(int) bool { return true })
		return err
	}
	for _, step := range []func() error{writeOut, a.Sync, a.Publish} {
		between()
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) advance() error { return b.advanceWith(func() {}) }

// fill commits batches of an idempotent producer, each with a later time than the last.
func (b *bench) fill(batches, size int) {
	value := make([]byte, size)
	for range batches {
		end := b.part.LogEndOffset()
		builder := record.NewBuilder(record.Options{Idempotent: true, ProducerID: 1, BaseSequence: int32(end)})
		builder.Add(firstTime+end, []byte("k"), value)
		batch, _ := builder.Finish()
		_, err := b.part.AppendAsLeader(batch, 0, AppendOptions{ProduceVersion: 9})
		require.NoError(b, err)
		b.part.SetHighWatermark(end) // The last batch is not committed.
	}
}

func (b *bench) commitAll() { b.part.SetHighWatermark(b.part.LogEndOffset()) }

// bytesRead counts what a function reads of each file.
func bytesRead(ff *faultfs.FS, fn func()) (byName map[string]int64, total int64) {
	byName = map[string]int64{}
	ff.SetReadHook(func(c faultfs.Call) error {
		byName[filepath.Base(c.Path)] += int64(c.Len)
		total += int64(c.Len)
		return nil
	})
	defer ff.SetReadHook(nil)
	fn()
	return byName, total
}

func TestRecoveryReadsOnlyWhatFollowsThePoint(t *testing.T) {
	for name, setPoint := range map[string]func(*bench){
		"a round":      func(b *bench) { require.NoError(b, b.advance()) },
		"a clean stop": (*bench).restart,
		"a round for an idle log of an earlier release": func(b *bench) {
			require.NoError(b, b.part.Close())
			b.remove(pointPath)
			b.open(true)
			require.NoError(b, b.advance())
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			ff := b.faulty()
			b.fill(100, 4096)
			b.rollAndFlush()
			b.fill(2000, 4096)
			b.commitAll()
			setPoint(b)
			require.Zero(t, b.part.Durability().PointBacklog())
			b.fill(3, 4096)
			require.InDelta(t, 3*4096, EstimateRecovery(b.mem, dir, 0), 500)
			o := b.options(false)
			o.RecoveryPoint = 0 // Its checkpoint is older than the roll.
			byName, total := bytesRead(ff, func() {
				var err error
				b.part, err = Open(t.Context(), o)
				require.NoError(t, err)
			})
			require.EqualValues(t, 2103, b.part.LogEndOffset())
			require.Less(t, total, int64(64<<10), "%v", byName)
			for _, suffix := range segment.Suffixes() {
				require.Zero(t, byName[segment.FileName(0, suffix)], suffix)
			}
			require.Equal(t, scrubbed{}, b.scrub())
		})
	}
}

func TestDroppingOneBatchReadsLittle(t *testing.T) {
	for name, before := range map[string]func(*bench){"while running": func(*bench) {}, "after a clean stop": (*bench).restart} {
		b := newBench(t, onlyCompact)
		ff := b.faulty()
		b.fill(10, 4096)
		b.rollAndFlush()
		b.fill(4000, 4096)
		before(b)
		_, total := bytesRead(ff, func() { require.NoError(t, b.part.By(removal.None()).TruncateUnlessCompacted(4009, 10)) })
		t.Logf("%s: %d of %d bytes", name, total, b.part.Size())
		require.Less(t, total, int64(3*pointSpacing), name)
		producer, _ := b.part.DescribeProducer(1)
		require.EqualValues(t, 4008, producer.LastSequence, name)
	}
}

func denseIndex(c *config.Topic) { c.IndexIntervalBytes = 8 }

// behindAPoint returns a log with aborted transactions on both sides of its point, and one that spans it.
func behindAPoint(t *testing.T) *bench {
	b := newBench(t, denseIndex)
	b.fill(80, 10)
	b.transactional(7, 0, 0, "below")
	b.end(7, 0, false)
	b.transactional(8, 0, 0, "across")
	require.NoError(t, b.advance())
	require.NoError(t, b.mem.SyncDir(dir))
	b.transactional(7, 0, 1, strings.Repeat("open", 200))
	b.end(8, 0, false)
	return b
}

func TestDamageBelowThePointIsFoundAndRepaired(t *testing.T) {
	long.Test(t)
	source := behindAPoint(t)
	s, want := source.part.log.Active(), source.answers()
	for _, batch := range []int{0, 40, 80, 81, 82} {
		for _, field := range []int64{7, 11, 15, 16, record.HeaderSize + 2} { // offset, length, epoch, magic, records
			t.Run(fmt.Sprint(batch, "-", field), func(t *testing.T) {
				b := source.twin(false)
				b.T = t
				b.flip(s.LogPath(), batchesOf(t, s)[batch].Pos+field, 4)
				b.editFile(s.LogPath(), func(data []byte) []byte { return append(data, "torn"...) })
				b.open(false)
				require.Equal(t, source.part.LogEndOffset(), b.part.LogEndOffset())
				require.NotEmpty(t, b.scrub().damage)
				b.givesNoWrongAnswer(want)
				require.NoError(t, b.part.Flush())
				b.crash()
				require.NotEmpty(t, b.part.Damage(), "known damage is not forgotten")
				b.repairFrom(source)
				b.crash()
				require.Equal(t, want, b.answers())
			})
		}
	}
}

func TestIndexFilesOfTheActiveSegmentMayBeDamaged(t *testing.T) {
	long.Test(t)
	for _, suffix := range []string{segment.OffsetSuffix, segment.TimeSuffix, segment.AbortedSuffix} {
		for _, harm := range []func(*bench, string){
			func(b *bench, path string) { b.remove(path) },
			func(b *bench, path string) { b.flip(path, 30, 1) },
			func(b *bench, path string) { b.editFile(path, func(data []byte) []byte { return data[:24] }) },
		} {
			for _, then := range []func(*bench){func(*bench) {}, (*bench).crash, (*bench).restart} {
				b := behindAPoint(t)
				want := b.answers()
				harm(b, b.part.log.Active().Path(suffix))
				then(b)
				require.Equal(t, want, b.answers(), suffix)
				require.Empty(t, b.scrub().damage, suffix)
				require.Equal(t, scrubbed{}, b.scrub(), suffix)
			}
		}
	}
}

func TestAFailedAdvanceHarmsOnlyIfASyncOfTheLogHasFailed(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
		for failAt := 0; ; failAt++ {
			b := newBench(t, denseIndex)
			ff := b.faulty()
			b.fill(10, 10)
			b.commitAll()
			var failed *faultfs.Call
			calls := 0
			ff.SetHook(func(c faultfs.Call) error {
				if calls++; calls-1 != failAt {
					return nil
				}
				failed = &c
				return cause
			})
			err := b.advance()
			if ff.SetHook(nil); failed == nil {
				require.NoError(t, err)
				break
			}
			require.Zero(t, b.part.Durability().End(), "a point acknowledges nothing")
			if failed.Op == faultfs.OpSync && !strings.Contains(failed.Path, seglog.PointFile) {
				require.ErrorIs(t, b.part.Err(), segment.ErrSync, failed)
				require.Nil(t, readPoint(b.mem, dir), failed)
				continue
			}
			require.NoError(t, b.part.Err(), failed)
			if err != nil {
				require.NoError(t, b.advance(), failed)
			}
			require.EqualValues(t, 10, readPoint(b.mem, dir).End, failed)
		}
	}
}

func TestPowerFailsAtEveryStepOfAnAdvanceAndATruncation(t *testing.T) {
	b := behindAPoint(t)
	ff := b.faulty()
	b.transactional(9, 0, 0, strings.Repeat("v", 2000))
	b.end(9, 0, false)
	disks := b.disksDuring(ff, 2, func() {
		require.NoError(t, errors.Join(b.advance(), b.part.Truncate(82)))
		b.transactional(9, 0, 0, "others")
		require.NoError(t, b.advance())
	})
	for _, disk := range disks {
		after, _ := b.recoverAndCompare(disk)
		require.Empty(t, after.scrub().damage)
	}
}

func TestManyProducersMakePointsRarer(t *testing.T) {
	b := newBench(t)
	for id := range int64(2000) {
		_, err := b.part.AppendAsLeader(batchOf(t, record.Options{Idempotent: true, ProducerID: id}, "v"), 0, AppendOptions{ProduceVersion: 9})
		require.NoError(t, err)
	}
	require.Zero(t, b.part.Durability().PointBacklog(), "the point would be larger than what it saves")
	for range 20 {
		b.produce(strings.Repeat("v", pointSpacing/10))
	}
	require.Empty(t, b.part.points.recent)
	require.NoError(t, b.advance())
	_, resumed := b.recoverAndCompare(b.mem.KillClone())
	require.True(t, resumed)
}

// recoverAndCompare opens a disk after a crash, and requires the result of a full scan. It reports whether the point was used.
func (b *bench) recoverAndCompare(disk *memfs.FS) (after *bench, resumed bool) {
	b.Helper()
	scanned, whole := b.recoverOn(withoutPoint(disk))
	after, part := b.recoverOn(disk)
	require.Equal(b, scanned.derived(), after.derived())
	return after, part < whole
}

func withoutPoint(disk *memfs.FS) *memfs.FS {
	disk = disk.KillClone()
	_ = disk.Remove(pointPath)
	return disk
}

func (b *bench) recoverOn(disk *memfs.FS) (after *bench, scanned int64) {
	b.Helper()
	after = &bench{T: b.T, fs: disk, mem: disk, cfg: b.cfg, part: b.part}
	o := after.options(false)
	o.RecoveryPoint, o.Progress = 0, func(n, _ int64) { scanned += n }
	var err error
	after.part, err = Open(b.Context(), o)
	require.NoError(b, err)
	return after, scanned
}

// derived lists all that follows from the batches of a log. It changes no file.
func (b *bench) derived() []string {
	p := b.part
	lines := []string{fmt.Sprint(p.Offsets(), p.Damage()), fmt.Sprintf("%+v", p.DescribeProducers())}
	var epochs []int32
	for _, s := range p.Segments() {
		for _, f := range batchesOf(b, s) {
			epochs = append(epochs, p.EpochAt(f.Header.BaseOffset))
		}
		aborted, abortedErr := s.Aborted()
		first, firstErr := s.FirstTime()
		newest, at, newestErr := s.MaxTime()
		indexes, indexErr := s.NewIndexCheck() // It holds all entries.
		require.NoError(b, errors.Join(abortedErr, firstErr, newestErr, indexErr))
		lines = append(lines, fmt.Sprint(s.Base(), s.Size(), first, newest, at, s.IndexSuspect(), aborted), fmt.Sprint(indexes))
	}
	return append(lines, fmt.Sprint(epochs))
}
