package partition

import (
	"context"
	"io"
	"math"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestCommittedRecordsGoOnlyWithAnAuthorityThatCoversThem(t *testing.T) {
	source := history(t)
	middle, end := source.part.Segments()[2].Base(), source.part.LogEndOffset()
	authorities := map[string]removal.Authority{
		"none": removal.None(), "retention": removal.Retention(true), "wrong clock": removal.Retention(false),
		"leader": removal.LeaderStart(middle), "leader below": removal.LeaderStart(middle - 1), "tier": removal.TierCopy(end),
		"compaction": removal.Compaction(), "verification": removal.Verification(), "operator": removal.Operator("a test"),
	}
	thin := func(b *bench, e editor) error {
		old := e.Segments()[:1]
		return e.Replace(e.Generation(), old, []*segment.Segment{copyOf(b, old, func(record.Batch) bool { return false })})
	}
	trim := func(_ *bench, e editor) error { return e.SetLogStartOffset(middle) }
	for name, c := range map[string]struct {
		compact bool
		change  func(*bench, editor) error
		allowed []string
	}{
		"trim":           {false, trim, []string{"retention", "wrong clock", "leader", "operator"}},
		"trim compacted": {true, trim, []string{"leader", "operator"}},
		"thin":           {false, thin, []string{"verification", "operator"}},
		"thin compacted": {true, thin, []string{"compaction", "verification", "operator"}},
		"truncate":       {false, func(_ *bench, e editor) error { return e.Truncate(middle) }, []string{"operator"}},
		"restart within": {false, func(_ *bench, e editor) error { return e.TruncateFullyAndStartAt(middle) }, []string{"operator"}},
		"restart in the tier": {true, func(_ *bench, e editor) error {
			return e.RestartAt(StartPoint{Tier: model.UUID{1}, Offset: end})
		}, []string{"tier", "operator"}},
		"expire": {false, func(_ *bench, e editor) error {
			if freed, err := e.Retain(time.Now().AddDate(1, 0, 0)); freed > 0 || err != nil {
				return err
			}
			return removal.ErrNoAuthority
		}, []string{"retention", "operator"}},
	} {
		for who, by := range authorities {
			t.Run(name+" by "+who, func(t *testing.T) {
				b := source.twin(true)
				b.T, b.cfg.CleanupCompact, b.cfg.CleanupDelete = t, c.compact, !c.compact
				b.cfg.Retention = time.Hour
				b.open(true)
				err := c.change(b, b.part.By(by))
				if slices.Contains(c.allowed, who) {
					require.NoError(t, err)
					require.Less(t, b.part.Size(), source.part.Size())
					return
				}
				require.ErrorIs(t, err, removal.ErrNoAuthority)
				b.outlives(func() { require.Equal(t, source.values(0, LogEnd), b.values(0, LogEnd)) })
			})
		}
	}
}

func TestATruncationWithoutAuthoritySetsCommittedRecordsAside(t *testing.T) {
	b := history(t)
	whole, segs := b.whole(), b.part.Segments()
	var saved []byte
	b.part.setAside = func(int64, int64, io.Reader, int64) error { return syscall.ENOSPC }
	log, to := b.part.By(removal.None()), batchesOf(t, segs[1])[1].Header.BaseOffset
	require.ErrorIs(t, log.Truncate(to), syscall.ENOSPC)
	require.ErrorIs(t, b.part.SetLogStartOffset(to), removal.ErrNoAuthority, "a broker must name its authority")
	require.Equal(t, whole, b.whole())

	b.part.setAside = func(from, _ int64, batches io.Reader, size int64) (err error) {
		require.Equal(t, to, from)
		saved, err = io.ReadAll(batches)
		require.Len(t, saved, int(size))
		return err
	}
	require.NoError(t, log.Truncate(to))
	require.Equal(t, whole, append(b.whole(), saved...))

	b.part.setAside = nil
	b.part.SetHighWatermark(segs[1].Base())
	require.NoError(t, log.Truncate(segs[1].Base()), "uncommitted records need no authority")
}

func TestSetAsideBelowSavesEveryBatchThatBeginsBelowTheStart(t *testing.T) {
	source := history(t)
	for to := int64(1); to <= source.part.HighWatermark(); to++ {
		var want, saved []byte
		for batch, err := range record.Split(source.whole()) {
			if require.NoError(t, err); batch.BaseOffset() < to {
				want = append(want, batch...)
			}
		}
		b := source.twin(true)
		b.open(true)
		b.part.setAside = func(_, _ int64, batches io.Reader, size int64) (err error) {
			saved, err = io.ReadAll(batches)
			require.Len(t, saved, int(size))
			return err
		}
		require.NoError(t, b.part.By(removal.LeaderStart(to)).SetAsideBelow(to))
		require.Equal(t, want, saved, to)
		require.Equal(t, to, b.part.LogStartOffset())
	}
}

func TestAnAbandonedLogDoesNotTouchTheNextLogOfItsName(t *testing.T) {
	source := history(t)
	for hold, reached := 1, true; reached; hold++ {
		b := source.twin(true)
		disk := faultfs.New(b.mem, 1)
		b.fs = disk
		b.open(true)
		old, syncs := b.part, 0
		next := &bench{T: t, fs: b.mem, mem: b.mem, cfg: b.cfg}
		disk.SetHook(func(c faultfs.Call) error {
			if c.Op&(faultfs.OpSync|faultfs.OpSyncDir) == 0 {
				return nil
			}
			if syncs++; syncs == hold {
				old.Abandon()
				require.NoError(t, b.mem.Rename(dir, dir+"-delete"))
				require.NoError(t, b.mem.MkdirAll(dir, 0o755))
				next.open(true)
				next.produce("new")
			}
			return nil
		})
		_ = old.SetLogStartOffset(old.Segments()[2].Base())
		if reached = syncs >= hold; reached {
			next.outlives(func() { require.Equal(t, []string{"0=new"}, next.values(0, LogEnd), "sync %d", hold) })
		}
		require.Positive(t, syncs)
	}
}

func TestALoweredLogStartIsDamageUntilItIsRepaired(t *testing.T) {
	source := history(t)
	middle := source.part.Segments()[2].Base()
	for _, start := range []int64{middle, middle + 1, source.part.LogEndOffset()} {
		b := source.twin(true)
		b.open(true)
		require.NoError(t, b.part.SetLogStartOffset(start))
		log := b.part.By(removal.None())
		_, err := log.Retain(time.Now())
		require.NoError(t, err)
		first := b.part.FirstSegmentBase()
		require.NoError(t, log.LowerLogStart(0))
		b.outlives(func() {
			require.Zero(t, b.part.LogStartOffset())
			require.Len(t, b.part.Damage(), 1)
			require.Equal(t, [2]int64{0, first}, [2]int64{b.part.Damage()[0].From, b.part.Damage()[0].To})
		})
		b.repairFrom(source)
		b.equals(source)
	}
}

func TestARepairKeepsWhatItHasWhenTheRoomRunsOut(t *testing.T) {
	source := history(t)
	b, segs := source.twin(true), source.part.Segments()
	for _, s := range segs[:3] {
		b.remove(filesOf(s)...)
	}
	b.open(true)
	o, written, room := source.asSource(), int64(0), int64(-1)
	o.Pace = func(_ context.Context, n int) error { written += int64(n); return nil }
	o.Room = func(bytes int64) error {
		if written+bytes > room {
			return syscall.ENOSPC
		}
		return nil
	}
	require.ErrorIs(t, b.part.Repair(t.Context(), b.part.Damage()[0], o), syscall.ENOSPC)
	require.Zero(t, written)

	room = segs[0].Size()
	require.ErrorIs(t, b.part.Repair(t.Context(), b.part.Damage()[0], o), syscall.ENOSPC)
	b.outlives(func() {
		require.Len(t, b.part.Damage(), 1)
		require.GreaterOrEqual(t, b.part.Damage()[0].From, segs[1].Base())
	})

	room = math.MaxInt32
	require.NoError(t, b.part.Repair(t.Context(), b.part.Damage()[0], o))
	require.Equal(t, segs[0].Size()+segs[1].Size()+segs[2].Size(), written, "nothing is written twice")
	b.equals(source)
}

func TestAShortenedCompactedSegmentIsDamageWithoutTheManifest(t *testing.T) {
	source := history(t)
	for _, left := range []string{"indexes", "summary"} {
		b, short := source.twin(true), source.part.Segments()[1]
		require.NoError(t, seglog.DropPlan(b.mem, dir)) // so that every gap is legitimate
		if left == "summary" {
			b.open(true)
			require.NoError(t, b.part.Close())
			b.remove(manifestInTests, short.Path(segment.OffsetSuffix), short.Path(segment.TimeSuffix))
		}
		cut := batchesOf(t, short)[1]
		b.editFile(short.LogPath(), func(content []byte) []byte { return content[:cut.Pos] })
		b.open(true)
		require.NoError(t, b.part.Flush())
		b.outlives(func() {
			require.Len(t, b.part.Damage(), 1, left)
			require.Equal(t, cut.Header.BaseOffset, b.part.Damage()[0].From)
		})
		b.repairFrom(source)
		b.equals(source)
	}
}

func TestAWrongDigitInTheTierMarkMovesNoStart(t *testing.T) {
	b := uploadedBench(t)
	b.dropLocal(b.part.Segments()[1].Base())
	require.NoError(t, b.part.SetLogStartOffset(1))
	right, _ := b.part.TierMark()
	for _, step := range []int64{-1, 1} {
		wrong := right
		wrong.LogStart, wrong.LocalStart = right.LogStart+step, right.LocalStart+step
		require.NoError(t, b.mem.Rename(filepath.Join(dir, right.FileName()), filepath.Join(dir, wrong.FileName())))
		b.crash()
		require.Equal(t, []int64{right.LogStart, right.LocalStart}, b.starts())
	}
}

func TestATieredLogThatHasLostItsMarkAndManifestKeepsItsStart(t *testing.T) {
	b := uploadedBench(t)
	local := b.part.Segments()[1].Base()
	b.dropLocal(local)
	mark, _ := b.part.TierMark()
	require.NoError(t, b.part.Close())
	b.remove(filepath.Join(dir, mark.FileName()))
	require.NoError(t, seglog.DropPlan(b.mem, dir))
	b.cfg.Tier.Enabled = true
	b.open(true)
	b.outlives(func() {
		require.Zero(t, b.part.LogStartOffset())
		require.Len(t, b.part.Damage(), 1)
		require.Equal(t, local, b.part.Damage()[0].To)
	})
}
