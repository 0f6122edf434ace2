package logstore

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

const slowSync = 4 * time.Millisecond

// slowDown lets each sync of the journal take a while, and creates its file.
func (f *fixture) slowDown(l *Log, syncTime time.Duration) {
	f.faults.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpSync && strings.HasSuffix(c.Path, ".wal") {
			time.Sleep(syncTime)
		}
		return nil
	})
	f.put(l, "a")
}

// producer is an idempotent producer on a slow disk. It sends a batch whenever it may.
type producer struct {
	inFlight, batchBytes int
	// roundTrip lies between an answer and the next request.
	roundTrip time.Duration
}

// run returns the number of acknowledged batches.
func (p producer) run(f *fixture, l *Log, syncTime, length time.Duration) int64 {
	f.slowDown(l, syncTime)
	var (
		slots        sync.WaitGroup
		sending      sync.Mutex
		sequence     int32
		acknowledged atomic.Int64
	)
	value, end := make([]byte, p.batchBytes), time.Now().Add(length)
	for slot := range p.inFlight {
		slots.Go(func() {
			time.Sleep(time.Duration(slot) * 10 * time.Microsecond)
			for ; time.Now().Before(end); time.Sleep(p.roundTrip + time.Duration(slot)*10*time.Microsecond) {
				sending.Lock()
				b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: 7, BaseSequence: sequence})
				b.Add(time.Now().UnixMilli(), nil, value)
				batch, _ := b.Finish()
				res, err := l.Partition().AppendAsLeader(batch, 0, partition.AppendOptions{ProduceVersion: 9})
				sequence++
				sending.Unlock()
				assert.NoError(f.t, err)
				assert.NoError(f.t, l.AwaitSync(f.t.Context(), func() bool { return l.Partition().Durability().End() <= res.LastOffset }))
				acknowledged.Add(1)
			}
		})
	}
	slots.Wait()
	return acknowledged.Load()
}

func TestRequestsInFlightShareOneSync(t *testing.T) {
	for _, inFlight := range []int{1, 5} {
		withJournal(t, func(t *testing.T, f *fixture, l *Log) {
			const rounds, roundTrip = 100, 200 * time.Microsecond
			got := producer{inFlight, 100, roundTrip}.run(f, l, slowSync, rounds*(slowSync+roundTrip))
			require.GreaterOrEqual(t, got, int64(inFlight*rounds*95/100))
		})
	}
}

// Without any wait, a write takes one and a half syncs on average: the rest of the running one, and its own. With a wait after
// each sync, it takes more than 1.7.
func TestWritersAtTheirOwnPaceHardlyWait(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		const writes = 1500
		f.slowDown(l, slowSync)
		var waiting sync.WaitGroup
		var waited atomic.Int64
		random := rand.New(rand.NewPCG(1, 2))
		for range writes {
			time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Millisecond)))
			f.write(l, 1)
			began, end := time.Now(), l.Partition().LogEndOffset()
			waiting.Go(func() {
				assert.NoError(t, l.AwaitSync(t.Context(), func() bool { return l.Partition().Durability().End() < end }))
				waited.Add(int64(time.Since(began)))
			})
		}
		waiting.Wait()
		require.Less(t, time.Duration(waited.Load()/writes), slowSync*16/10)
	})
}

func TestAStallOfTheDiskIsNotProlonged(t *testing.T) {
	withJournal(t, func(t *testing.T, f *fixture, l *Log) {
		const stall = 8 * time.Second
		f.slowDown(l, stall)
		f.write(l, 1)
		l.RequestSync()
		time.Sleep(time.Second)
		f.faults.SetHook(nil)
		began := time.Now()
		f.put(l, "b")
		require.LessOrEqual(t, time.Since(began), stall-time.Second+maxGatherWait)
	})
}

func TestHealthNamesOnlyAProducerThatWaitsForSyncs(t *testing.T) {
	const syncTime = 500 * time.Millisecond // This keeps the number of batches small.
	for name, c := range map[string]struct {
		producer
		limited bool
	}{
		"full batches":               {producer{5, 16000, time.Millisecond}, true},
		"small batches":              {producer{5, 1000, time.Millisecond}, false},
		"one large batch at a time":  {producer{1, 80000, time.Millisecond}, false},
		"bursts with pauses between": {producer{5, 16000, 3 * time.Second}, false},
	} {
		withJournal(t, func(t *testing.T, f *fixture, l *Log) {
			named := func() bool {
				return slices.ContainsFunc(f.Shortages(1), func(p model.Problem) bool { return p.Code == "syncs-limit-producers" })
			}
			c.run(f, l, syncTime, syncLimitPeriod+10*time.Second)
			require.Equal(t, c.limited, named(), name)
			time.Sleep(syncLimitPeriod + 10*time.Second)
			require.False(t, named(), name)
		})
	}
}
