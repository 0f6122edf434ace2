package partition

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// A follower truncates and appends new records while the old ones are being flushed. The recovery point must not cover new records that
// are unsynced.
func TestAFlushDoesNotVouchForWhatCameAfterATruncation(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 200 })
	ff := b.faulty()
	b.produce("a")
	b.produce("b")
	b.produce("c")
	b.produce("d")
	require.Equal(t, []int64{0, 2}, b.bases())
	synced, cut := false, false
	ff.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpSync && strings.HasPrefix(filepath.Base(c.Path), segment.FileName(2, segment.LogSuffix)) {
			synced = true
		}
		if synced && !cut && c.Op == faultfs.OpSyncDir { // the last step of the segments' sync
			cut = true
			require.NoError(t, b.part.Truncate(1))
			b.part.log.cfg.Load().SegmentBytes = 1 << 20 // the next ones stay in the first segment
			b.produce("B", "C", "D")
		}
		return nil
	})
	require.NoError(t, b.part.Flush())
	require.True(t, cut)
	ff.SetHook(nil)
	require.EqualValues(t, 4, b.part.RecoveryPoint(), "what was there before the call is flushed, and what took its place")
	want := b.values(0, LogEnd)
	b.fs = b.mem.CrashClone(1, 0)
	b.open(false)
	require.Equal(t, want, b.values(0, LogEnd))
}

// DeleteRecords does not sync. When the power fails, the log may end before its new start, in the middle of a batch.
func TestALogTornBelowItsDeletedRecordsOpens(t *testing.T) {
	b := newBench(t)
	for _, v := range []string{"a", "b", "c", "d"} {
		b.produce(v)
	}
	require.NoError(t, b.part.SetLogStartOffset(3))
	f, err := b.mem.Open(b.part.log.Active().LogPath(), 2, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(b.part.Size()/2+10))
	require.NoError(t, f.Close())
	b.crash()
	require.Equal(t, Offsets{3, 3, 3, 3}, b.part.Offsets())
	b.produce("e")
	b.restart()
	require.Equal(t, []string{"3=e"}, b.values(3, LogEnd))
}

// Compaction may leave a segment without a record. Retention has to find its way past it.
func TestRetentionPassesEmptySegments(t *testing.T) {
	b := newBench(t, func(c *config.Topic) {
		c.SegmentBytes, c.CleanupCompact, c.CleanupDelete, c.Retention = 100, true, true, time.Hour
	})
	for _, v := range []string{"a", "b", "c", "d"} {
		b.produce(v)
	}
	require.Equal(t, []int64{0, 1, 2, 3}, b.bases())
	empty := func(i int) {
		s, err := b.part.CreateCleaned(b.part.Segments()[i].Base())
		require.NoError(t, err)
		require.NoError(t, b.part.Replace(b.part.Generation(), b.part.Segments()[i:i+1], []*segment.Segment{s}))
	}
	empty(0)
	empty(2)
	at := time.UnixMilli(1_700_000_000_000)
	_, err := b.part.Retain(at)
	require.NoError(t, err)
	require.Zero(t, b.part.LogStartOffset(), "an empty segment alone is no reason to move the log start")
	freed, err := b.part.Retain(at.Add(2 * time.Hour))
	require.NoError(t, err)
	require.Positive(t, freed)
	require.EqualValues(t, 4, b.part.LogStartOffset())
	require.Equal(t, []int64{4}, b.bases())
}

// A replaced leader becomes a follower and may still complete an earlier read. It then sends the next leader's records, which do not
// continue our log.
func TestAFollowerTakesNothingFromBeyondItsLeadersEpoch(t *testing.T) {
	b := newBench(t)
	follow := func(offset int64, epoch int32, value string) record.Batch {
		batch := batchOf(t, record.Options{BaseOffset: offset}, value)
		batch.SetLeaderEpoch(epoch)
		return batch
	}
	_, err := b.part.AppendAsFollower(append(follow(0, 4, "a"), follow(1, 5, "b")...), 5)
	require.NoError(t, err)
	_, err = b.part.AppendAsFollower(append(follow(2, 5, "c"), follow(3, 6, "of another leader")...), 5)
	require.NoError(t, err)
	require.Equal(t, []string{"0=a", "1=b", "2=c"}, b.values(0, LogEnd))
	require.EqualValues(t, 5, b.part.LatestEpoch())
	_, err = b.part.AppendAsFollower(follow(3, 6, "d"), 6)
	require.NoError(t, err)
	require.Equal(t, []string{"0=a", "1=b", "2=c", "3=d"}, b.values(0, LogEnd))
}

// A read waits for a running truncation. Its positions may be past the new end, and the error would be mistaken for a disk
// failure.
func TestReadersWaitWhileTheEndIsCut(t *testing.T) {
	b := newBench(t)
	ff := b.faulty()
	b.produce("a")
	b.produce("b")
	cuts := 0
	ff.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpTruncate {
			cuts++
			done, err := b.part.tryRead(func(*view) error { t.Error("looked"); return nil }, func() {})
			require.NoError(t, err)
			require.False(t, done)
		}
		return nil
	})
	require.NoError(t, b.part.Truncate(1))
	require.Equal(t, 1, cuts)
	require.Equal(t, []string{"0=a"}, b.values(0, LogEnd))
}

// The active segment is sealed and compacted after a reader loads the bounds and before it loads the segments. The reader has the old
// segment's size.
func TestAReaderNoticesThatTheActiveSegmentWasReplaced(t *testing.T) {
	b := newBench(t)
	for _, v := range []string{"a", "b", "c"} {
		b.produce(v)
	}
	looks := 0
	var res ReadResult
	err := b.part.readConsistent(func(v *view) (err error) {
		if looks++; looks == 1 {
			b.cfg.SegmentBytes = 1
			b.part.mu.Lock()
			require.NoError(t, b.part.rollLocked(3))
			b.part.mu.Unlock()
			s, err := b.part.CreateCleaned(0)
			require.NoError(t, err)
			batch := batchOf(t, record.Options{BaseOffset: 2}, "c")
			require.NoError(t, s.Append(batch, 4096))
			require.NoError(t, b.part.Replace(b.part.Generation(), b.part.Segments()[:1], []*segment.Segment{s}))
		}
		res, err = v.read(&ReadRequest{MaxBytes: 1 << 20, UpTo: LogEnd})
		return err
	}, func() { res.Release() })
	require.NoError(t, err)
	data, err := res.Records.ReadAll()
	require.NoError(t, err)
	require.EqualValues(t, len(data), b.part.Segments()[0].Size())
	res.Release()
}

// Compaction removes the first records of an epoch before anything was flushed, then the power fails. A scan learns the epoch
// from later records; a follower that diverges in between must still be told where the former one ends.
func TestCompactionDoesNotMoveTheBeginOfAnEpoch(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 100 })
	b.produce("a")
	require.NoError(t, b.part.BecomeLeader(5))
	for _, v := range []string{"b", "c", "d"} {
		_, err := b.part.AppendAsLeader(batchOf(t, record.Options{}, v), 5, AppendOptions{ProduceVersion: 9, OnlyReplica: true})
		require.NoError(t, err)
	}
	s, err := b.part.CreateCleaned(1)
	require.NoError(t, err)
	require.NoError(t, b.part.Replace(b.part.Generation(), b.part.Segments()[1:2], []*segment.Segment{s}))
	check := func() {
		t.Helper()
		epoch, end := b.part.EpochEnd(4)
		require.Equal(t, []int64{0, 1}, []int64{int64(epoch), end})
	}
	check()
	b.fs = b.mem.CrashClone(1, 0)
	b.open(false)
	check()
}

// Appends go on while the file of a large segment is taken off the disk.
func TestDroppedFilesAreRemovedWithoutTheLock(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.FileDeleteDelay = 100, 0 })
	ff := b.faulty()
	b.produce("a")
	b.produce("b")
	require.NoError(t, b.part.SetLogStartOffset(1))
	removed := 0
	ff.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpRemove && filepath.Ext(c.Path) == segment.DeletedSuffix {
			removed++
			b.produce("meanwhile")
		}
		return nil
	})
	b.part.Upkeep(time.Now())
	require.Positive(t, removed)
	ff.SetHook(nil)
	require.Len(t, b.values(1, LogEnd), 1+removed)
}

// A damaged transaction index is rebuilt from the log, including transactions that were open at the start of its segment.
func TestADamagedTransactionIndexIsRebuilt(t *testing.T) {
	for _, damage := range []string{"torn", "\x00\x07 another version, 34 bytes long...."[:34]} {
		b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 100 })
		b.transactional(7, 0, 0, "aborted")
		b.produce("a")
		b.end(7, 0, false)
		b.transactional(8, 0, 0, "aborted too")
		b.end(8, 0, false)
		b.transactional(7, 0, 1, "committed")
		b.end(7, 0, true)
		require.Equal(t, []int64{0, 1, 2, 3, 4, 5, 6}, b.bases())
		marker := b.part.Segments()[2]
		f, err := b.mem.Open(marker.Path(segment.AbortedSuffix), os.O_RDWR|os.O_TRUNC, 0)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte(damage), 0)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.NoError(t, b.part.Flush())
		for range 2 {
			b.crash()
			res, err := b.part.Read(ReadRequest{MaxBytes: 1 << 20, UpTo: LastStable, WithAborted: true})
			require.NoError(t, err)
			require.Equal(t, []AbortedTxn{{7, 0}, {8, 3}}, res.Aborted)
			res.Release()
			require.Equal(t, b.part.LogEndOffset(), b.part.LastStableOffset())
		}
		b.transactional(7, 0, 2, "and on")
	}
}

func TestATransactionIndexIsRebuiltWhenItsChecksumIsLost(t *testing.T) {
	for _, lost := range []bool{false, true} {
		b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 100 })
		b.transactional(7, 0, 0, "aborted")
		b.end(7, 0, false)
		b.produce("a")
		b.restart()
		path := b.part.Segments()[1].Path(segment.AbortedSuffix)
		index, err := vfs.ReadFile(b.mem, path)
		require.NoError(t, err)
		index[9] ^= 1 // in the producer id
		require.NoError(t, vfs.WriteFileAtomic(b.mem, path, index))
		require.NoError(t, vfs.WriteFileAtomic(b.mem, filepath.Join(filepath.Dir(path), "manifest.tmp"), []byte("damaged")))
		if lost {
			require.NoError(t, b.mem.Remove(path))
			require.NoError(t, b.mem.SyncDir(filepath.Dir(path)))
		}
		b.crash()
		res, err := b.part.Read(ReadRequest{MaxBytes: 1 << 20, UpTo: LastStable, WithAborted: true})
		require.NoError(t, err)
		require.Equal(t, []AbortedTxn{{7, 0}}, res.Aborted)
		res.Release()
	}
}

// A response reads the file only when it is sent. By then a replaced leader may have truncated its log and refilled it with its
// successor's older records. Those do not continue our log, and no later check would notice.
func TestAFollowerTakesNothingOlderThanItHas(t *testing.T) {
	b := newBench(t)
	follow := func(offset int64, epoch int32, value string) record.Batch {
		batch := batchOf(t, record.Options{BaseOffset: offset}, value)
		batch.SetLeaderEpoch(epoch)
		return batch
	}
	_, err := b.part.AppendAsFollower(append(follow(0, 4, "a"), follow(1, 5, "b")...), 5)
	require.NoError(t, err)
	_, err = b.part.AppendAsFollower(follow(2, 4, "of another history"), 5)
	require.ErrorIs(t, err, kerr.CorruptMessage)
	require.Equal(t, []string{"0=a", "1=b"}, b.values(0, LogEnd))
	require.EqualValues(t, 5, b.part.LatestEpoch())
	_, end := b.part.EpochEnd(4)
	require.EqualValues(t, 1, end)
}
