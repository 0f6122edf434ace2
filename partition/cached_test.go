package partition

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/storage/tailcache"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// cachedRun changes a log with a tail cache at random.
type cachedRun struct {
	*bench
	rng          *rand.Rand
	tails        *tailcache.Cache
	ends         []Position
	writes, hits int
}

func (x *cachedRun) write() {
	x.writes++
	value := fmt.Sprintf("%04d", x.writes) + strings.Repeat("x", 100*x.rng.IntN(2)) // Few sizes, so that positions recur after a truncation.
	if x.rng.IntN(5) > 0 {
		x.produce(value)
		return
	}
	x.transactional(int64(x.writes), 0, 0, value)
	x.compare()
	x.end(int64(x.writes), 0, x.rng.IntN(2) == 0)
}

func (x *cachedRun) step() {
	switch o := x.part.Offsets(); x.rng.IntN(30) {
	case 0, 1, 2:
		require.NoError(x, x.part.Truncate(max(o.LogStart, o.LogEnd-x.rng.Int64N(4))))
	case 3, 4:
		x.part.SetHighWatermark(o.LogEnd - x.rng.Int64N(3))
	case 5:
		require.NoError(x, x.part.SetLogStartOffset(max(o.LogStart, o.HighWatermark-x.rng.Int64N(5))))
	case 6:
		x.compact()
	case 7:
		x.damageAndRepair()
	case 8: // A move opens a copy of the files, and deletes the original.
		moved := x.twin(false)
		x.delete()
		x.bench = moved
		x.open(false)
	case 9: // A new log of the same name has other records at the same offsets.
		x.delete()
		x.bench = newBench(x.T, func(c *config.Topic) { *c = x.cfg })
	case 10:
		require.NoError(x, x.part.TruncateFullyAndStartAt(o.LogStart))
	case 11:
		x.tails.Sweep()
	case 12:
		pass := x.listing(x.produce("erased").FirstOffset)
		x.compare()
		require.EqualValues(x, 1, x.erase(pass).Rewritten)
	default:
		x.write()
	}
}

func (x *cachedRun) delete() {
	x.part.Abandon()
	x.requireEmptyCache()
}

func (x *cachedRun) requireEmptyCache() {
	used, _ := x.tails.Usage()
	require.Zero(x, used, "erased records must not stay in memory")
}

func (x *cachedRun) compact() {
	x.produce("last")
	x.rollAndFlush()
	segs := x.part.Segments()
	old := segs[:len(segs)-1]
	cleaned := copyOf(x.bench, old, func(b record.Batch) bool {
		return b.HasProducerID() || b.NextOffset() == x.part.LogEndOffset() || x.rng.IntN(2) == 0
	})
	require.NoError(x, x.part.Replace(x.part.Generation(), old, []*segment.Segment{cleaned}))
	x.requireEmptyCache()
}

// damageAndRepair spoils a batch on the disk while memory may have a good copy.
func (x *cachedRun) damageAndRepair() {
	offset := x.produce("damaged").FirstOffset
	s := x.part.log.Active()
	end := s.Size()
	x.produce("after")
	source := x.twin(false)
	source.open(false)
	x.flip(s.LogPath(), end-2, 1)
	if x.rng.IntN(2) == 0 {
		x.scrub()
	} else {
		_, err := x.part.Check(offset, offset+1)
		require.NoError(x, err)
	}
	require.NotEmpty(x, x.part.Damage(), "checks and scrubs read the disk")
	x.compare()
	x.repairFrom(source)
}

// compare reads the end of the log with and without the cache.
func (x *cachedRun) compare() {
	o, end := x.part.End()
	x.ends = append(x.ends[max(0, len(x.ends)-3):], end)
	for offset := max(0, o.LogEnd-6); offset <= o.LogEnd+1; offset++ {
		r := ReadRequest{Offset: offset, MaxBytes: x.rng.IntN(1000), UpTo: Isolation(x.rng.IntN(3)), MinOneBatch: x.rng.IntN(2) == 0}
		r.WithAborted = r.UpTo == LastStable
		want, wantErr := x.part.Read(r)
		_, cached := want.Records.AppendCached(nil)
		require.False(x, cached)
		r.Cached = true
		got, err := x.part.ReadAfter(x.ends[x.rng.IntN(len(x.ends))], r)
		if _, cached := got.Records.AppendCached(nil); cached {
			x.hits++
		}
		require.Equal(x, wantErr, err, "%+v", r)
		require.Equal(x, contents(x.T, &want), contents(x.T, &got), "%+v", r)
		require.Equal(x, want, got, "%+v", r)
	}
}

// segment.S6
func TestCachedReadsAgreeWithTheFiles(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			b := newBench(t, func(c *config.Topic) { c.SegmentBytes = 4000 })
			x := &cachedRun{bench: b, rng: rand.New(rand.NewPCG(seed, 1)), tails: tailcache.New(1 << 20)}
			for range 250 {
				x.part.log.folder.Tails = x.tails
				x.step()
				x.compare()
			}
			require.Greater(t, x.hits, 100)
		})
	}
}
