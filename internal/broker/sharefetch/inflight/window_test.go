package inflight

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
)

var (
	testRules = Rules{LockDuration: time.Second, MaxLocks: 100, DeliveryLimit: 5}
	testTime  = time.Unix(1, 0)
)

// fetch acquires from a log of equal batches.
func fetch(w *Window, d Demand, batchLen, logEnd int64) []sharestate.Batch {
	next, _ := w.Next(testRules)
	a := w.Acquire(testTime, testRules, d)
	for first := next - next%batchLen; first < logEnd && a.WantsMore(); first += batchLen {
		a.Offer(first, first+batchLen-1)
	}
	return a.Finish()
}

func newWindow() *Window { return Load(sharestate.State{}, testRules, &Counters{}) }

var everything = Demand{Owner: 1, MaxRecords: 1 << 30, BatchSize: 1 << 30}

// The expected values of the next three tests are Apache Kafka 4.4.0's.
func TestChangesAfterEveryTypeOfAcknowledgement(t *testing.T) {
	w := newWindow()
	fetch(w, everything, 10, 30)
	require.False(t, w.IsDirty(), "an acquisition is not stored")
	require.NoError(t, w.Acknowledge(testTime, testRules, 1,
		[]Ack{{0, 4, []int8{Accept}}, {5, 9, []int8{Release}}, {10, 12, []int8{Reject, Reject, Accept}}, {13, 19, []int8{Accept}}, {20, 20, []int8{Gap}}}))
	w.Expire(w.Deadline(), testRules)
	require.Equal(t, "{0 0 5 [{5 9 0 1} {10 11 4 1} {12 19 2 1} {20 20 4 1} {21 29 0 1}]}", fmt.Sprint(w.Changes()))
	require.EqualValues(t, 14, w.Lag(30))
	require.EqualValues(t, 11, w.CompleteCount())
}

func TestFailingRecordsComeInSmallerPortions(t *testing.T) {
	w, portions := newWindow(), []int64{}
	for got := fetch(w, everything, 60, 60); got != nil; got = fetch(w, everything, 60, 60) {
		portions = append(portions, w.Locked())
		w.Expire(w.Deadline(), testRules)
	}
	half := append([]int64{30}, slices.Repeat([]int64{1}, 30)...)
	require.Equal(t, slices.Concat([]int64{60, 60, 60}, half, half), portions)
	require.EqualValues(t, 60, w.counters[Exhausted].Load())
}

func TestLockLimitDoesNotCutOrdinaryBatches(t *testing.T) {
	w := newWindow()
	require.Equal(t, "[{0 119 1 1}]", fmt.Sprint(fetch(w, everything, 60, 600)))
	require.NoError(t, w.Acknowledge(testTime, testRules, 1, []Ack{{1, 119, []int8{Accept}}}))
	require.Empty(t, fetch(w, everything, 60, 600), "one open record holds the window")
}

// inflight.H8
func TestHugeBatchIsDeliveredInParts(t *testing.T) {
	w := newWindow()
	require.Equal(t, "[{0 10099 1 1}]", fmt.Sprint(fetch(w, everything, 15_000, 30_000)))
	require.NoError(t, w.Acknowledge(testTime, testRules, 1, []Ack{{0, 10099, []int8{Accept}}}))
	require.Equal(t, "[{10100 14999 1 1}]", fmt.Sprint(fetch(w, everything, 15_000, 30_000)))
}

// inflight.H5, inflight.H6, inflight.H7: acknowledgements in ascending, descending and random order agree with an array.
func TestWindowAgreesWithAnArray(t *testing.T) {
	const n = 300
	for seed := range uint64(9) {
		rng, w := rand.New(rand.NewPCG(seed, 2)), newWindow()
		fetch(w, everything, n, n)
		want, order := slices.Repeat([]sharestate.DeliveryState{sharestate.Acquired}, n), rng.Perm(n)
		if seed%3 > 0 {
			slices.SortFunc(order, func(a, b int) int { return (a - b) * (2*int(seed%3) - 3) })
		}
		for _, first := range order {
			types := []int8{int8(rng.IntN(5)), int8(rng.IntN(5))}[:min(1+rng.IntN(2), n-first)]
			next, valid := slices.Clone(want), true
			for i, ackType := range types {
				if o := first + i; want[o] == sharestate.Acquired {
					next[o] = []sharestate.DeliveryState{sharestate.Archived, sharestate.Acknowledged, sharestate.Available, sharestate.Archived, sharestate.Acquired}[ackType]
				} else {
					valid = valid && (int64(o) < w.start || ackType == Gap && want[o] == sharestate.Archived)
				}
			}
			require.Equal(t, valid, w.Acknowledge(testTime, testRules, 1, []Ack{{int64(first), int64(first + len(types) - 1), types}}) == nil)
			if valid {
				want = next
			}
			var got []sharestate.DeliveryState
			for _, s := range w.spans {
				got = append(got, slices.Repeat([]sharestate.DeliveryState{s.DeliveryState}, int(s.Len()))...)
			}
			require.EqualValues(t, slices.IndexFunc(want, func(s sharestate.DeliveryState) bool { return !s.IsFinal() }), w.start)
			require.True(t, slices.Equal(want[w.start:], got), "seed %d", seed)
		}
	}
}

func BenchmarkAcquireAndAccept(b *testing.B) {
	w := newWindow()
	b.ReportAllocs()
	for b.Loop() {
		got := fetch(w, everything, 10, math.MaxInt64)[0]
		require.NoError(b, w.Acknowledge(testTime, testRules, 1, []Ack{{got.FirstOffset, got.LastOffset, []int8{Accept}}}))
		w.Changes()
	}
}
