package partition

import (
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition/epoch"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

var someTier = model.UUID{1, 2, 3}

func (b *bench) seal() {
	b.Helper()
	_, err := b.part.Roll()
	require.NoError(b, err)
	require.NoError(b, b.part.Flush())
}

// uploadedBench has segments at 0, 2, 4 and 6, each in its own leader epoch, and a tier that ends at 4. Producer 7 has
// a transaction from offset 1 to its ABORT marker at 5, and no batch in between.
func uploadedBench(t *testing.T) *bench {
	b := newBench(t)
	b.cfg.SegmentAge = math.MaxInt64 // the marker has a much later time than the records
	for e, write := range []func(){
		func() { b.produce("a"); b.transactional(7, 0, 0, "aborted") },
		func() { b.produce("c"); b.produce("d") },
		func() { b.produce("e"); b.end(7, 0, false) },
	} {
		require.NoError(t, b.part.BecomeLeader(int32(e)))
		write()
		b.seal()
	}
	require.NoError(t, b.part.NoteTier(someTier, 3, 4))
	return b
}

func (b *bench) starts() []int64 { return []int64{b.part.LogStartOffset(), b.part.LocalStart()} }

func (b *bench) dropLocal(below int64) {
	b.Helper()
	_, err := b.part.DropLocal(below)
	require.NoError(b, err)
}

// reopenOn opens a copy of the disk without any checkpoint.
func (b *bench) reopenOn(disk *memfs.FS) *bench {
	b.Helper()
	other := &bench{T: b.T, fs: disk, mem: disk, cfg: b.cfg}
	other.open(false)
	b.Cleanup(func() { _ = other.part.Close() })
	return other
}

// afterEveryCrash checks what a power failure leaves at each file operation of a change, and after it.
func (b *bench) afterEveryCrash(change func(), check func(*bench)) {
	var disks []*memfs.FS
	crash := func() {
		for _, percent := range []int{0, 50, 100} {
			disks = append(disks, b.mem.CrashClone(uint64(len(disks)), percent))
		}
	}
	ff := b.faulty()
	ff.SetSerialHook(func(faultfs.Call) error { crash(); return nil })
	change()
	ff.SetHook(nil)
	crash()
	for _, disk := range disks {
		after := b.reopenOn(disk)
		require.Empty(b, after.part.Damage())
		check(after)
	}
}

func TestLocalDropKeepsLogStartAndEpochs(t *testing.T) {
	b := uploadedBench(t)
	b.dropLocal(6)
	b.cfg.Retention = time.Millisecond
	b.outlives(func() {
		_, err := b.part.Retain(time.Now())
		require.NoError(t, err)
		b.scrub()
		require.Equal(t, []int64{0, 4}, b.starts(), "only what the tier holds is dropped, and retention is not the disk's")
		require.Equal(t, []epoch.Entry{{Epoch: 0, Start: 0}, {Epoch: 1, Start: 2}, {Epoch: 2, Start: 4}}, b.part.EpochsBelow(6))
		res, err := b.part.Read(ReadRequest{Offset: 3, MaxBytes: 100})
		require.ErrorIs(t, err, ErrBelowLocalStart)
		require.EqualValues(t, 6, res.LogEndOffset)
		require.Equal(t, []string{"4=e"}, b.values(4, LogEnd))
	})
	require.NoError(t, b.part.SetLogStartOffset(1))
	require.Equal(t, []int64{1, 4}, b.reopenOn(b.mem.CrashClone(1, 0)).starts())
	_, err := b.part.Read(ReadRequest{Offset: 0, MaxBytes: 100})
	require.ErrorIs(t, err, kerr.OffsetOutOfRange)
}

func TestCrashDuringALocalDrop(t *testing.T) {
	b := uploadedBench(t)
	b.afterEveryCrash(func() { b.dropLocal(4) }, func(after *bench) {
		require.Contains(t, [][]int64{{0, 0}, {0, 4}}, after.starts())
		require.Equal(t, []int64{6, 1}, []int64{after.part.LogEndOffset(), int64(after.part.EpochAt(2))})
		require.Len(t, after.part.DescribeProducers(), 1)
	})
}

func TestCrashDuringARestart(t *testing.T) {
	start, err := uploadedBench(t).part.StartPointAt(4)
	require.NoError(t, err)
	b := newBench(t)
	b.produce("old")
	b.seal()
	b.afterEveryCrash(func() { require.NoError(t, b.part.RestartAt(start)) }, func(after *bench) {
		if after.part.LogEndOffset() != 4 {
			require.Equal(t, []string{"0=old"}, after.values(0, LogEnd))
			return
		}
		require.Equal(t, []int64{0, 4}, after.starts())
		require.Equal(t, start.Epochs, after.part.EpochsBelow(100))
		require.EqualValues(t, 1, after.part.DescribeProducers()[0].TxnFirstOffset)
	})
	require.Equal(t, []int64{0, 4}, b.starts())
}

func TestCrashWhileLeavingTheTier(t *testing.T) {
	b := uploadedBench(t)
	b.dropLocal(2)
	require.NoError(t, b.part.RaiseFetchFloor(3))
	require.Error(t, b.part.RaiseFetchFloor(5), "beyond the tier")
	b.afterEveryCrash(func() { require.NoError(t, b.part.LeaveTier()) }, func(after *bench) {
		if _, marked := after.part.TierMark(); marked {
			require.EqualValues(t, 3, after.part.FetchFloor())
			require.Zero(t, after.part.LogStartOffset(), "a mark would confirm the start of this disk")
			require.NoError(t, after.part.LeaveTier())
		}
		require.Equal(t, []int64{2, 2}, after.starts(), "the records below the fetch floor stay")
	})
	tiered, err := seglog.IsTiered(b.fs, dir)
	require.NoError(t, err)
	require.False(t, tiered)
}

func TestFollowerBeginsInsideATransaction(t *testing.T) {
	leader, follower := uploadedBench(t), newBench(t)
	start, err := leader.part.StartPointAt(4)
	require.NoError(t, err)
	require.NoError(t, follower.part.RestartAt(start))
	follower.outlives(func() { require.EqualValues(t, 1, follower.part.LastStableOffset()) })

	batches, _, err := leader.part.ReadVerified(4, 6, 1<<20)
	require.NoError(t, err)
	_, err = follower.part.AppendAsFollower(batches, 2)
	require.NoError(t, err)
	follower.part.SetHighWatermark(6)
	follower.outlives(func() {
		require.EqualValues(t, 6, follower.part.LastStableOffset())
		e, err := follower.part.Export(4, 5, func(record.Batch) error { return nil })
		require.NoError(t, err)
		defer e.Release()
		require.Equal(t, []segment.Aborted{{ProducerID: 7, FirstOffset: 1, LastOffset: 5, LastStableOffset: 6}}, e.Aborted)
	})
}

func TestLostFilesDoNotMoveTheStartOfATieredLog(t *testing.T) {
	b := uploadedBench(t)
	b.dropLocal(2)
	require.NoError(t, b.part.Flush())
	mark, _ := b.part.TierMark()
	without := func(remove func(*bench)) *bench {
		disk := b.mem.KillClone()
		remove(&bench{T: t, fs: disk, mem: disk})
		return b.reopenOn(disk)
	}
	after := without(func(b *bench) { b.remove(filepath.Join(dir, mark.FileName())) })
	require.Equal(t, []int64{0, 2}, after.starts())

	first := b.part.Segments()[0].LogPath()
	after = without(func(b *bench) {
		b.remove(first)
		require.NoError(t, seglog.DropPlan(b.fs, dir))
	})
	require.Equal(t, []int64{0, 2}, after.starts())
	require.Equal(t, []int64{2, 4}, []int64{after.part.Damage()[0].From, after.part.Damage()[0].To})
}

func TestExportRefusesDamageAndOpenTransactions(t *testing.T) {
	b := uploadedBench(t)
	ignore := func(record.Batch) error { return nil }
	b.transactional(8, 0, 0, "open")
	b.seal()
	_, err := b.part.Export(6, 7, ignore)
	require.ErrorIs(t, err, kerr.OffsetOutOfRange)

	b.flip(b.part.Segments()[1].LogPath(), record.HeaderSize+2, 1)
	var damaged *DamageError
	_, err = b.part.Export(2, 4, ignore)
	require.ErrorAs(t, err, &damaged)
	require.Len(t, b.part.Damage(), 1)
	_, err = b.part.Export(0, 2, ignore)
	require.ErrorAs(t, err, &damaged, "the hole may hide the marker of the transaction at offset 1")
}

func TestStartPointHasNoTransactionWhoseMarkerWasCompactedAway(t *testing.T) {
	b := uploadedBench(t)
	b.dropLocal(4)
	empty, err := b.part.CreateCleaned(4)
	require.NoError(t, err)
	require.NoError(t, b.part.Replace(b.part.Generation(), b.part.Segments()[:1], []*segment.Segment{empty}))
	start, err := b.part.StartPointAt(4)
	require.NoError(t, err)
	other := newBench(t)
	require.NoError(t, other.part.RestartAt(start))
	other.produce("new")
	require.EqualValues(t, 5, other.part.LastStableOffset())
}

// A higher log start would make this replica delete objects once it leads.
func TestCrashDuringATruncationBelowTheLocalStartKeepsTheLogStart(t *testing.T) {
	b := uploadedBench(t)
	b.dropLocal(4)
	b.produce("g")
	b.seal()
	b.afterEveryCrash(func() { require.NoError(t, b.part.Truncate(2)) }, func(after *bench) {
		require.Contains(t, [][]int64{{0, 4}, {0, 2}}, after.starts())
	})
}
