package cleaner_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// summaries returns the content of the key summaries by path.
func (l *lab) summaries() map[string]string {
	all := map[string]string{}
	for name, content := range l.files() {
		if strings.HasSuffix(name, segment.KeysSuffix) {
			all[l.dir+"/"+name] = content
		}
	}
	return all
}

// withoutSummaries returns a copy of the log, over which a pass has to read everything.
func (l *lab) withoutSummaries() *lab {
	twin := *l
	twin.mem = l.mem.CrashClone(1, 100)
	twin.fs = twin.mem
	for path := range twin.summaries() {
		require.NoError(l, twin.mem.Remove(path))
	}
	require.NoError(l, twin.open(false))
	twin.log.SetHighWatermark(l.log.HighWatermark())
	return &twin
}

// records lists what the log holds, without the empty batches.
func (l *lab) records() []string {
	return slices.DeleteFunc(l.read(partition.LogEnd).lines, func(s string) bool {
		return strings.Contains(s, "remnant") || strings.Contains(s, "empty=true")
	})
}

func (l *lab) roll() {
	_, err := l.log.Roll()
	require.NoError(l, err)
}

// spoilSummary flips a bit of a summary, cuts it, or puts an earlier file of its name back.
func (l *lab) spoilSummary(r *rand.Rand, earlier map[string]string) {
	segs := l.log.Segments()
	_, path := segs[r.IntN(len(segs))].KeySummary()
	content := []byte(l.summaries()[path])
	switch kind := r.IntN(4); {
	case len(content) == 0 || kind < 2:
		content = []byte(earlier[path])
	case kind == 2:
		content[r.IntN(len(content))] ^= 1 << r.IntN(8)
	default:
		content = content[:r.IntN(len(content))]
	}
	require.NoError(l, vfs.WriteFileAtomic(l.mem, path, content))
}

func TestSkippingLeavesTheSameRecordsAsAFullPass(t *testing.T) { // cleaner.C11
	long.Test(t)
	var skipping, repairs int
	for seed := range uint64(20) {
		r, source, l := rand.New(rand.NewPCG(seed, 5)), newLab(t), newLab(t)
		var earlier map[string]string
		source.now, l.now = time.Now(), time.Now()
		for round := range 20 {
			end := source.log.LogEndOffset()
			for range r.IntN(8) {
				source.put(0, fmt.Sprintf("%03d=%020d", r.IntN(200), round), fmt.Sprintf("%03d%s", r.IntN(200), []string{"", "=v"}[min(r.IntN(9), 1)]))
			}
			source.overlapping(r, r.IntN(4), map[string]string{})
			l.follow(source)
			l.now, l.keys = l.now.Add(time.Duration(r.IntN(16))*time.Hour), int64(300+r.IntN(3000))
			limits, twin := coord.Limits{TombstonesBelow: r.Int64N(l.clean + 1), MarkersBelow: r.Int64N(l.clean + 1)}, l.withoutSummaries()
			want, got := twin.mustPass(limits), l.mustPass(limits)
			require.Equal(t, twin.records(), l.records(), "seed %d, round %d", seed, round)
			require.Equal(t, []any{want.Progress, want.Tombstones, want.Runs(), want.DataEnd()}, []any{got.Progress, got.Tombstones, got.Runs(), got.DataEnd()})
			require.NoError(t, twin.log.Close())
			l.checkProgress(got.Progress)
			if got.BytesWritten < want.BytesWritten {
				skipping++
			}
			switch r.IntN(6) {
			case 0:
				earlier = l.summaries()
				require.NoError(t, source.log.Truncate(end))
				require.NoError(t, l.log.Truncate(end))
				l.clean = min(l.clean, l.log.LogEndOffset())
				clear(source.seq)
				for _, p := range source.log.DescribeProducers() {
					source.seq[p.ProducerID] = p.LastSequence + 1
				}
			case 1:
				earlier = l.summaries()
				repairs += l.loseAndRepair(r, source)
			case 2, 3:
				l.spoilSummary(r, earlier)
			}
		}
	}
	require.Greater(t, skipping, 200)
	require.Greater(t, repairs, 30)
}

func (l *lab) loseAndRepair(r *rand.Rand, source *lab) (repairs int) {
	l.harm(r)
	for _, d := range l.scrub() {
		l.clean = min(l.clean, d.From)
		require.NoError(l, l.log.Repair(l.Context(), d, partition.RepairOptions{
			Source: func(_ context.Context, from, to int64) ([]byte, int64, error) {
				return source.log.ReadVerified(from, to, 1000)
			},
		}))
		repairs++
	}
	return repairs
}

// table returns a clean log with that many keys of 1 KB. One was overwritten, so the first segment is the cleaner's.
func table(t *testing.T, keys int, segmentBytes int32) *lab {
	l := newLab(t, func(c *config.Topic) { c.SegmentBytes = segmentBytes })
	l.put(0, "0=old")
	var batch []string
	for key := range keys {
		if batch = append(batch, fmt.Sprintf("%d=%01000d", key, key)); len(batch) == 10 {
			l.put(0, batch...)
			batch = nil
		}
	}
	l.roll()
	l.mustPass(everybody)
	return l
}

// The survey after a restart finds the missing horizons, and the key summaries do not make the next pass skip their segments.
func TestPassWithoutHorizonsLeavesThemToALaterPass(t *testing.T) {
	l := table(t, 300, 1<<20)
	l.put(7, "5")
	l.end(7, true)
	l.put(0, "last=v")
	l.roll()
	run := func(readOnly bool) cleaner.Result {
		a, err := cleaner.Assess(l.log, l.clean, l.now)
		require.NoError(t, err)
		s := l.settings()
		s.NoHorizons, s.ReadOnly = !readOnly, readOnly
		res, err := cleaner.Run(t.Context(), l.log, a, everybody, l.now, s)
		require.NoError(t, err)
		require.True(t, res.LacksHorizons())
		return res
	}
	first := run(false)
	require.Greater(t, first.Freed, int64(900), "the deleted value is gone")
	l.clean, l.now = first.CleanUpTo, l.now.Add(48*time.Hour)
	run(true)

	stamped := l.mustPass(coord.Limits{})
	require.False(t, stamped.LacksHorizons())
	kept := l.mustPass(everybody)
	require.Equal(t, []int64{1, 1}, []int64{kept.Tombstones, kept.Markers})
	l.now = l.now.Add(48 * time.Hour)
	require.Zero(t, l.mustPass(everybody).Tombstones)
}

func TestDeletingAKeyCostsOneSegment(t *testing.T) {
	long.Test(t)
	for segmentBytes, limit := range map[int32]int64{1 << 20: 3 << 19, 1 << 30: 9 << 20} {
		l := table(t, 30_000, segmentBytes)
		require.NoError(t, l.open(false))
		l.put(0, "12345", "next=1")
		l.roll()
		first := l.mustPass(everybody)
		l.now = l.now.Add(25 * time.Hour)
		second := l.mustPass(everybody)
		require.Equal(t, []int64{1, 0}, []int64{first.Tombstones, second.Tombstones})
		newest := l.read(partition.LastStable).newest
		require.True(t, len(newest) == 30_000 && newest["12345"] == "")
		require.Less(t, first.BytesRead+second.BytesRead, limit)
		require.Less(t, first.BytesWritten+second.BytesWritten, limit)
		require.Zero(t, l.mustPass(everybody).BytesWritten)
	}
}

func TestKeysThatChangeOftenStayApartFromTheOthers(t *testing.T) {
	l := table(t, 2000, 1<<30)
	for round := range 20 {
		l.put(0, fmt.Sprint("7=", round))
		l.roll()
		if res := l.mustPass(everybody); round > 0 {
			require.Less(t, res.BytesRead+res.BytesWritten, int64(10_000))
		}
	}
	require.Len(t, l.log.Segments(), 3)
}

func TestSummariesAreRebuiltAndLeaveWithTheirSegments(t *testing.T) {
	l := table(t, 3000, 1<<20)
	require.Len(t, l.summaries(), 3)
	twin := l.withoutSummaries()
	defer twin.log.Close()
	twin.survey()
	require.Len(t, twin.summaries(), 3)
	require.Less(t, twin.mustPass(everybody).BytesRead, int64(20_000))

	require.NoError(t, l.log.Truncate(1500))
	require.Len(t, l.summaries(), 1)
	require.NoError(t, l.log.TruncateFullyAndStartAt(5000))
	require.Empty(t, l.summaries())
}

func TestMergingDoesNotPostponeRetention(t *testing.T) {
	l := newLab(t, func(c *config.Topic) { c.CleanupDelete, c.Retention = true, 100*time.Second })
	began := l.now.UnixMilli()
	for i := range 100 {
		l.put(0, []string{"old=1", "busy=1"}[min(i, 1)])
		l.roll()
		l.mustPass(everybody)
		l.now = l.now.Add(time.Second)
	}
	newest, _, err := l.log.Segments()[0].MaxTime()
	require.NoError(t, err)
	require.LessOrEqual(t, newest-began, int64(10_000))
	require.LessOrEqual(t, len(l.log.Segments()), 15)
}

func TestLastRecordStaysWithoutAKey(t *testing.T) {
	l := newLab(t, func(c *config.Topic) { c.CleanupCompact = false })
	b := record.NewBuilder(record.Options{})
	b.Add(1, nil, []byte("first"))
	b.Add(1, nil, []byte("last"))
	batch, err := b.Finish()
	require.NoError(t, err)
	_, err = l.log.AppendAsLeader(batch, 0, partition.AppendOptions{ProduceVersion: 9})
	require.NoError(t, err)
	l.log.SetHighWatermark(2)
	l.cfg.CleanupCompact = true
	l.roll()
	l.mustPass(everybody)
	require.Equal(t, []string{"1 =last"}, l.records())
	l.put(0, "k=v")
	l.mustPass(everybody)
	require.Equal(t, []string{"2 k=v"}, l.records())
}
