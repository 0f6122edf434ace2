package partition

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

var pointSeeds = flag.Uint64("point.seeds", 6, "the number of histories in TestAPointGivesWhatAFullScanDoes")

// pointRun is a random history of a log with points. It takes its appends from modelRun, and a full scan as its model.
type pointRun struct {
	modelRun
	backup  *memfs.FS
	resumed int
}

func TestAPointGivesWhatAFullScanDoes(t *testing.T) {
	resumed, histories := 0, 0
	for seed := range *pointSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := &pointRun{modelRun: modelRun{r: rand.New(rand.NewPCG(seed, 2)), seq: map[int64]int32{}}}
			x.bench = newBench(t, func(c *config.Topic) {
				c.SegmentBytes, c.IndexIntervalBytes = []int32{5000, 40_000}[seed%2], []int32{8, 100, 8}[seed%3]
				c.SegmentAge = 1 << 62
			})
			x.backup = x.mem.KillClone()
			events := []func(){
				x.write, x.write, x.write, x.round, x.round, x.crashAfterRound, x.crashAfterRound,
				x.truncate, x.truncate, x.kill, x.losePower, x.stopCleanly, x.compact, x.repair, x.revertAFile, x.spoilPoint,
			}
			for range 60 {
				events[x.r.IntN(len(events))]()
			}
			resumed, histories = resumed+x.resumed, histories+1
		})
	}
	require.Greater(t, resumed, histories, "the recoveries must use their points")
}

func (x *pointRun) write() {
	x.relearn()
	x.m.end = x.part.LogEndOffset()
	for range 1 + x.r.IntN(40) {
		switch k := x.r.IntN(20); {
		case k < 14:
			x.append()
		case k < 17:
			x.mark()
		case k < 18:
			x.epoch++
		default:
			x.part.RaiseHighWatermark(x.m.end - x.r.Int64N(10))
			x.part.Durability().TakePoint()
		}
	}
}

func (x *pointRun) round() {
	if x.write(); !x.part.Durability().TakePoint() {
		require.NoError(x, x.part.Flush())
	}
	if x.r.IntN(4) > 0 {
		x.commitAll()
	}
	meanwhile := []func(){x.write, x.truncate, x.compact}
	err := x.advanceWith(func() {
		if i := x.r.IntN(4 * len(meanwhile)); i < len(meanwhile) {
			meanwhile[i]()
		}
	})
	if !errors.Is(err, seglog.ErrChanged) {
		require.NoError(x, err)
	}
	if x.r.IntN(4) == 0 {
		x.backup = x.mem.KillClone()
	}
}

// truncate mostly drops a few batches, and sometimes more than the index has in memory.
func (x *pointRun) truncate() {
	back := x.r.Int64N([]int64{5, 30, 300}[x.r.IntN(3)])
	h, ok, err := x.part.log.firstBatchFrom(x.part.LogEndOffset() - 1 - back)
	if require.NoError(x, err); !ok || h.LastOffset()+1 == x.part.LogEndOffset() {
		return
	}
	require.NoError(x, x.part.Truncate(h.LastOffset()+1))
	x.epoch++
	scanned, _ := x.recoverOn(withoutPoint(x.mem))
	require.Equal(x, scanned.derived(), x.derived(), "after a truncation to %d", h.LastOffset()+1)
}

func (x *pointRun) crashAfterRound() {
	x.round()
	x.write()
	x.losePower()
}

func (x *pointRun) kill() { x.continueOn(x.mem.KillClone()) }

func (x *pointRun) losePower() { x.continueOn(x.mem.CrashClone(x.r.Uint64(), x.r.IntN(101))) }

func (x *pointRun) continueOn(disk *memfs.FS) {
	if x.r.IntN(4) == 0 { // The checkpoint is old.
		x.part.SetHighWatermark(x.r.Int64N(x.part.HighWatermark() + 1))
	}
	var resumed bool
	if x.bench, resumed = x.recoverAndCompare(disk); resumed {
		x.resumed++
	}
	x.epoch++
	require.Empty(x, x.part.Damage())
}

// stopCleanly is also how a move to another log directory ends.
func (x *pointRun) stopCleanly() { x.restart() }

func (x *pointRun) compact() {
	x.rollAndFlush()
	if segs := x.part.Segments(); len(segs) > 1 {
		old := segs[x.r.IntN(len(segs)-1) : len(segs)-1]
		s := copyOf(x.bench, old, func(b record.Batch) bool { return b.HasProducerID() || x.r.IntN(2) == 0 })
		require.NoError(x, x.part.Replace(x.part.Generation(), old, []*segment.Segment{s}))
	}
}

func (x *pointRun) repair() {
	x.commitAll()
	source := x.twin(true)
	source.open(true)
	s := x.part.log.From(x.r.Int64N(x.part.LogEndOffset() + 1))[0]
	batches := batchesOf(x, s)
	if len(batches) == 0 {
		return
	}
	x.flip(s.LogPath(), batches[x.r.IntN(len(batches))].End()-1, 1)
	x.crash()
	require.NotEmpty(x, x.scrub().damage)
	x.repairFrom(source)
	require.Equal(x, source.part.DescribeProducers(), x.part.DescribeProducers())
	x.kill()
}

// revertAFile mixes the files of two moments, as the copy of a running broker's disk does. The history goes on without that copy.
func (x *pointRun) revertAFile() {
	files := append(filesOf(x.part.log.Active()), pointPath)
	path, disk := files[x.r.IntN(len(files))], x.mem.KillClone()
	old, _ := vfs.ReadFile(x.backup, path)
	require.NoError(x, vfs.WriteFile(disk, path, old))
	require.NoError(x, seglog.DropPlan(disk, dir)) // The manifest would notice most of this first.
	x.recoverAndCompare(disk)
}

func (x *pointRun) spoilPoint() {
	if text, _ := vfs.ReadFile(x.mem, pointPath); len(text) > 0 {
		x.flip(pointPath, x.r.Int64N(int64(len(text))), 1)
	}
}
