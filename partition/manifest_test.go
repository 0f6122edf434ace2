package partition

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// Kafka and older releases leave no manifest, and their logs may have gaps whatever the policy is today.
func TestTheGapsOfAnotherProgramAreLegitimate(t *testing.T) {
	source := history(t)
	segs := source.part.Segments()
	b := source.twin(true)
	b.remove(filesOf(segs[1])...)
	require.NoError(t, seglog.DropPlan(b.mem, dir))
	b.open(true)
	require.Equal(t, b.part.LogEndOffset(), b.part.GapsBelow())
	b.outlives(func() { require.Empty(t, b.scrub().damage) })
	require.Equal(t, segs[2].Base(), b.part.GapsBelow(), "a scrub shows where the gaps end")

	// From then on a loss is noticed on both sides of that offset.
	for _, s := range []*segment.Segment{segs[0], segs[2]} {
		c := b.twin(true)
		c.editFile(s.LogPath(), func(data []byte) []byte { return data[:batchesOf(t, s)[3].Pos] })
		c.open(true)
		require.Len(t, c.scrub().damage, 1)
	}
}

func TestGapsStayLegitimateWhenThePolicyChanges(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.CleanupCompact = 300, true })
	b.part.LimitGaps(50)
	for _, offset := range []int64{0, 7, 8, 20, 21, 22, 40, 41, 42, 43, 44, 45, 46} {
		_, err := b.part.AppendAsFollower(batchOf(t, record.Options{BaseOffset: offset}, "v"), 0)
		require.NoError(t, err)
	}
	old := b.part.Segments()[:2]
	require.NoError(t, b.part.Replace(b.part.Generation(), old, []*segment.Segment{copyOf(b, old, func(v record.Batch) bool { return v.BaseOffset() == 8 })}))
	b.cfg.CleanupCompact = false
	b.produce("a", "b", "c")
	require.NoError(t, b.part.Truncate(48)) // inside a batch
	b.produce("d")
	b.outlives(func() { require.Equal(t, scrubbed{}, b.scrub()) })
}

// Without a manifest nothing says whether the epoch file or the batches are right, so the majority decides.
func TestLeaderEpochsWithoutAManifest(t *testing.T) {
	source := history(t)
	want, path := source.answers(), filepath.Join(dir, epochFile)
	for name, edit := range map[string]func(string) string{
		"unreadable":  func(string) string { return "0\n3\n0 0\n" },
		"wrong epoch": func(s string) string { return strings.Replace(s, "\n2 ", "\n3 ", 1) },
	} {
		b := source.twin(true)
		b.remove(filepath.Join(dir, seglog.ManifestFile))
		b.editFile(path, func(data []byte) []byte { return []byte(edit(string(data))) })
		b.open(true)
		require.Empty(t, b.scrub().damage, name)
		b.outlives(func() { require.Equal(t, want, b.answers(), name) })
	}
	b, s := source.twin(true), source.part.log.Active()
	b.remove(filepath.Join(dir, seglog.ManifestFile))
	batches := batchesOf(t, s)
	harmsToRecords["leader epoch, far up"](b, s, batches[len(batches)-1])
	b.open(true)
	require.Len(t, b.scrub().damage, 1)
	b.repairFrom(source)
	b.equals(source)
}

// Kafka syncs a rolled segment in the background, so a power failure can tear it although the next one has its plain name.
func TestAfterKafkaEverySegmentFromTheRecoveryPointMayBeTorn(t *testing.T) {
	source := history(t)
	s := source.part.Segments()[2]
	at := batchesOf(t, s)[5]
	for _, afterKafka := range []bool{true, false} {
		b := source.twin(false)
		require.NoError(t, seglog.DropPlan(b.mem, dir))
		harmsToRecords["cut in a batch"](b, s, at)
		o := b.options(false)
		o.RecoveryPoint, o.AfterKafka = 0, afterKafka
		p, err := Open(t.Context(), o)
		require.NoError(t, err)
		require.Equal(t, afterKafka, p.LogEndOffset() == at.Header.BaseOffset)
		require.Equal(t, afterKafka, len(p.Damage()) == 0)
	}
}

func TestASegmentThatIsRemovedWhileTheLogIsOpen(t *testing.T) {
	source := history(t)
	for _, s := range source.part.Segments() {
		b := source.twin(true)
		b.open(true)
		b.remove(s.LogPath())
		require.Len(t, b.scrub().damage, 1)
		b.givesNoWrongAnswer(source.answers())
		b.repairFrom(source)
		b.equals(source)
	}
}

func TestATruncationIntoAHoleKeepsTheRestOfIt(t *testing.T) {
	source := history(t)
	segs := source.part.Segments()
	for _, inside := range []int64{0, 3} {
		b := source.twin(true)
		b.remove(filesOf(segs[2])...)
		b.open(true)
		to := batchesOf(t, segs[2])[inside].Header.BaseOffset
		require.Len(t, b.scrub().damage, 1)
		require.NoError(t, b.part.Truncate(to))
		b.outlives(func() {
			require.Equal(t, to, b.part.LogEndOffset())
			require.Len(t, b.scrub().damage, min(1, int(inside)))
		})
		b.repairFrom(source)
		for b.part.LogEndOffset() < source.part.LogEndOffset() {
			data, _, err := source.part.ReadVerified(b.part.LogEndOffset(), source.part.LogEndOffset(), 1<<20)
			require.NoError(t, err)
			_, err = b.part.AppendAsFollower(data, 4)
			require.NoError(t, err)
		}
		b.equals(source)
	}
}

// A leader's log start is adopted by all replicas, so it must not pass records that only seem old because their successors are lost.
func TestRetentionDoesNotTakeLostRecordsForOldOnes(t *testing.T) {
	source := history(t)
	segs := source.part.Segments()
	newest, _, err := segs[0].MaxTime()
	require.NoError(t, err)
	b := source.twin(true)
	b.cfg.Retention = time.Hour
	b.remove(filesOf(segs[1])...)
	b.open(true)
	_, err = b.part.Retain(time.UnixMilli(newest + 1).Add(time.Hour))
	require.NoError(t, err)
	require.LessOrEqual(t, b.part.LogStartOffset(), segs[1].Base())
	_, err = b.part.Retain(time.UnixMilli(newest + 1000).Add(time.Hour))
	require.NoError(t, err)
	require.Empty(t, b.part.Damage())
}

func TestACutOfTheFirstSegmentDoesNotPassDamage(t *testing.T) {
	b := newBench(t)
	for range 6 {
		b.produce(strings.Repeat("v", minCutBytes))
	}
	s := b.part.log.Active()
	harmsToRecords["record"](b, s, batchesOf(t, s)[3])
	require.Len(t, b.scrub().damage, 1)
	b.cfg.Retention = -1
	require.NoError(t, b.part.SetLogStartOffset(3))
	_, err := b.part.CutFirstSegment(time.Now(), 1<<20)
	require.NoError(t, err)
	require.EqualValues(t, 3, b.part.LogStartOffset())
	require.Len(t, b.part.Damage(), 1)
}

// A record may hold the bytes of a batch. When a crash cuts the outer one, the inner one must not pass for the log's next batch.
func TestABatchInsideARecordIsNoBatchOfTheLog(t *testing.T) {
	b := newBench(t)
	b.produce("a")
	b.produce(string(batchOf(t, record.Options{BaseOffset: 2}, "forged")) + "padding")
	b.editFile(b.part.log.Active().LogPath(), func(data []byte) []byte { return data[:len(data)-len("padding")-1] })
	b.crash()
	require.Equal(t, []string{"0=a"}, b.values(0, LogEnd))
}

// countingFS counts the bytes that are read from transaction indexes.
type countingFS struct {
	vfs.FS
	read *atomic.Int64
}

type countingFile struct {
	vfs.File
	read *atomic.Int64
}

func (c countingFS) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.Open(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, segment.AbortedSuffix) {
		return f, err
	}
	return countingFile{f, c.read}, nil
}

func (c countingFile) ReadAt(p []byte, pos int64) (int, error) {
	c.read.Add(int64(len(p)))
	return c.File.ReadAt(p, pos)
}

func TestACommittedReadDoesNotReadAWholeTransactionIndex(t *testing.T) {
	const transactions = 3000
	b := newBench(t, func(c *config.Topic) { c.SegmentAge = 100 * 365 * 24 * time.Hour })
	for i := range int32(transactions) {
		b.transactional(7, 0, i, "aborted")
		b.end(7, 0, false)
	}
	var read atomic.Int64
	b.fs = countingFS{b.mem, &read}
	b.restart()
	for i, offset := range []int64{0, 2, 2000, 2*transactions - 2} {
		read.Store(0)
		res, err := b.part.Read(ReadRequest{Offset: offset, MaxBytes: 200, UpTo: LastStable, WithAborted: true})
		require.NoError(t, err)
		require.Equal(t, AbortedTxn{7, offset}, res.Aborted[0])
		res.Release()
		if i > 0 { // the first read verifies the file
			require.Less(t, read.Load(), int64(5000), "of %d bytes", 34*transactions)
		}
	}
}

func TestACommittedReadDoesNotLookAtEveryLaterSegment(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 100 })
	b.transactional(7, 0, 0, "aborted")
	for i := range 300 {
		b.produce(fmt.Sprint(i))
		if i == 150 {
			b.end(7, 0, false)
		}
	}
	for i, offset := range []int64{0, 160, 0, 1, 100, 161, 250} {
		v := &view{p: b.part, b: b.part.log.bounds(), generation: b.part.Generation()}
		res, err := v.read(&ReadRequest{Offset: offset, MaxBytes: 200, UpTo: LastStable, WithAborted: true})
		require.NoError(t, err)
		require.Equal(t, offset < 150, len(res.Aborted) == 1)
		res.Release()
		if i > 1 {
			require.LessOrEqual(t, len(v.used), 4, "offset %d", offset)
		}
	}
}

// The next gap that a follower copies from its leader would make the loss look like compaction.
func TestACompactedLogNoticesEveryLostSegmentAtOpen(t *testing.T) {
	b := newBench(t, func(c *config.Topic) { c.SegmentBytes, c.CleanupCompact = 100, true })
	for offset := range int64(3) {
		_, err := b.part.AppendAsFollower(batchOf(t, record.Options{BaseOffset: offset}, "v"), 0)
		require.NoError(t, err)
	}
	require.NoError(t, b.part.Flush())
	lost := filesOf(b.part.Segments()[1])
	require.NoError(t, b.part.Close())
	b.remove(lost...)
	o := b.options(true)
	o.HighWatermark = 3 // so that Open need not read the log
	p, err := Open(t.Context(), o)
	require.NoError(t, err)
	require.Len(t, p.Damage(), 1)
}
