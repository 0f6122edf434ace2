package partition

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/long"
)

// whole returns everything in a log as its files hold it.
func (b *bench) whole() (out []byte) {
	b.Helper()
	for _, s := range b.part.Segments() {
		res, err := b.part.Read(ReadRequest{Offset: max(s.Base(), b.part.LogStartOffset()), MaxBytes: 1 << 20, UpTo: LogEnd})
		require.NoError(b, err)
		data, err := res.Records.ReadAll()
		require.NoError(b, err)
		res.Release()
		out = append(out, data...)
	}
	return out
}

// However the leader's log is cut into answers, a follower has the same records, epochs, producers and transactions.
func TestAFollowerLearnsTheSameFromAnyAnswers(t *testing.T) {
	long.Search(t)
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		small := func(c *config.Topic) { c.SegmentBytes = int32(400 + rng.IntN(2000)) }
		leader := newBench(t, small)
		epoch, seq := int32(0), [3]int32{}
		for i := range 60 {
			if rng.IntN(8) == 0 {
				epoch++
				require.NoError(t, leader.part.BecomeLeader(epoch))
			}
			o := record.Options{}
			if p := rng.IntN(4); p < 3 {
				o = record.Options{Idempotent: true, ProducerID: int64(p), BaseSequence: seq[p], Transactional: p == 2}
				seq[p]++
			}
			_, err := leader.part.AppendAsLeader(batchOf(t, o, fmt.Sprint(i, strings.Repeat(".", rng.IntN(90)))), epoch, AppendOptions{ProduceVersion: 9})
			require.NoError(t, err)
			if o.Transactional && rng.IntN(2) == 0 {
				_, err := leader.part.AppendMarker(model.Marker{ProducerID: 2, Commit: rng.IntN(2) == 0}, epoch)
				require.NoError(t, err)
			}
		}
		all := leader.whole()
		follower := newBench(t, small)
		for rest := all; len(rest) > 0; {
			before := follower.part.LogEndOffset()
			res, err := follower.part.AppendAsFollower(rest[:1+rng.IntN(len(rest))], epoch)
			require.NoError(t, err)
			if res.FirstOffset >= 0 {
				require.Equal(t, []int64{before, follower.part.LogEndOffset()}, []int64{res.FirstOffset, res.LastOffset + 1})
			}
			rest = all[len(follower.whole()):]
		}
		require.Equal(t, all, follower.whole())
		for e := range epoch + 1 {
			wantEpoch, wantEnd := leader.part.EpochEnd(e)
			gotEpoch, gotEnd := follower.part.EpochEnd(e)
			require.Equal(t, []int64{int64(wantEpoch), wantEnd}, []int64{int64(gotEpoch), gotEnd}, "seed %d epoch %d", seed, e)
		}
		end := leader.part.LogEndOffset()
		leader.part.SetHighWatermark(end)
		follower.part.SetHighWatermark(end)
		require.Equal(t, leader.part.DescribeProducers(), follower.part.DescribeProducers(), "seed %d", seed)
		require.Equal(t, leader.part.Offsets(), follower.part.Offsets())
	}
}

// Batches that the leader sends together are written together.
func TestAFollowerWritesAnAnswerAtOnce(t *testing.T) {
	b := newBench(t)
	var answer []byte
	for i := range int64(50) {
		answer = append(answer, batchOf(t, record.Options{BaseOffset: i}, "v")...)
	}
	faults := faultfs.New(b.mem, 1)
	require.NoError(t, b.part.Close())
	b.fs = faults
	b.open(true)
	writes := 0
	faults.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpWrite && strings.HasSuffix(c.Path, ".log") {
			writes++
		}
		return nil
	})
	_, err := b.part.AppendAsFollower(answer, 0)
	require.NoError(t, err)
	require.Equal(t, 1, writes)
	require.Equal(t, int64(50), b.part.LogEndOffset())
}

// Damage in the middle of a response is reported, and the batches after it are dropped.
func TestAFollowerTakesWhatIsSound(t *testing.T) {
	b := newBench(t)
	var answer []byte
	for i := range int64(3) {
		answer = append(answer, batchOf(t, record.Options{BaseOffset: i}, "v")...)
	}
	answer[len(answer)-1] ^= 1
	res, err := b.part.AppendAsFollower(answer, 0)
	require.ErrorIs(t, err, kerr.CorruptMessage)
	require.Equal(t, int64(1), res.LastOffset)
	require.Equal(t, []string{"0=v", "1=v"}, b.values(0, LogEnd))
}
