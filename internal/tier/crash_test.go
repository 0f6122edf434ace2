package tier

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// busy makes a leader of six segments upload, write pages, drop locally, apply retention and delete objects.
const busy = "retention.bytes=576 local.retention.bytes=144"

func (r *rig) requireBusyDone() (garbage int) {
	r.Helper()
	require.Equal(r.T, []int64{4, 10, 12}, r.offsets())
	r.requireWhole(12)
	require.Empty(r.T, r.problems())
	return len(r.garbage())
}

func TestCrashAtEveryOperationOfDiskAndStore(t *testing.T) {
	type crash struct {
		disk   *memfs.FS
		bucket *memstore.Store
	}
	run(t, "", func(r *rig) {
		var mu sync.Mutex
		var crashes []crash
		note := func() {
			mu.Lock()
			defer mu.Unlock()
			disk := r.disk.CrashClone(uint64(len(crashes)), len(crashes)%3*50)
			crashes = append(crashes, crash{disk, r.bucket.Clone()})
		}
		r.write(6)
		r.configure(busy)
		r.files.SetHook(func(faultfs.Call) error { note(); return nil })
		r.store.SetHook(func(memstore.Request) memstore.Fault { note(); return memstore.Fault{} })
		r.elect(Leadership{})
		settle()
		r.requireBusyDone()
		r.files.SetHook(nil)
		require.Greater(t, len(crashes), 60)

		orphans := 0
		for i, c := range crashes {
			after := newRig(t, c.disk, c.bucket, busy)
			require.Empty(t, after.log.Damage())
			after.elect(Leadership{Epoch: 1, Recovering: i%2 == 0})
			settle()
			orphans += after.requireBusyDone()
			after.stop()
		}
		t.Logf("figure orphans-after-sweep = %g", float64(orphans))
		require.Zero(t, orphans)
	})
}

func TestFaultOfEveryRequest(t *testing.T) {
	for name, fault := range map[string]memstore.Fault{
		"refused": {Err: objectstore.ErrUnavailable}, "response lost": {LoseResponse: true}, "late": {ArriveLate: true},
	} {
		t.Run(name, func(t *testing.T) {
			for n, reached := int64(1), true; reached; n++ {
				run(t, "", func(r *rig) { reached = r.sufferAt(n, fault) })
			}
		})
	}
}

// sufferAt gives two requests in a row a fault, so that the read after a lost response fails too. It reports whether there
// were that many.
func (r *rig) sufferAt(n int64, fault memstore.Fault) bool {
	r.write(6)
	r.configure(busy)
	var requests atomic.Int64
	r.store.SetHook(func(memstore.Request) memstore.Fault {
		switch i := requests.Add(1); {
		case i == n, i == n+1:
			return fault
		case i >= n+2+n%3: // That request may overtake a concurrent one before the store has held it back.
			r.bucket.DeliverLate()
		}
		return memstore.Fault{}
	})
	r.elect(Leadership{})
	settle()
	r.bucket.DeliverLate()
	settle()
	require.Zero(r.T, r.requireBusyDone(), "request %d", n)
	return requests.Load() >= n
}

func TestTierWinsOverALeaderThatLacksIt(t *testing.T) {
	for name, prepare := range map[string]func(*rig){
		"empty":    func(*rig) {},
		"shorter":  func(r *rig) { r.write(1) },
		"diverged": func(r *rig) { r.write(5) },
		"diverged and compacted": func(r *rig) {
			r.write(5)
			empty, err := r.log.CreateCleaned(8)
			require.NoError(r.T, err)
			require.NoError(r.T, r.log.By(removal.Operator("a test")).Replace(r.log.Generation(), r.log.Segments()[4:5], []*segment.Segment{empty}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, "", func(old *rig) {
				old.elect(Leadership{Epoch: 1})
				old.append(record.Options{Idempotent: true, ProducerID: 7})
				old.write(2)
				r := newRig(t, memfs.New(), old.bucket, "")
				defer r.stop()
				prepare(r)
				own := r.log.LogEndOffset()
				r.store.SetAway(true)
				r.elect(Leadership{Epoch: 2, Recovering: true, Unclean: true})
				settle()
				require.Contains(t, r.problems()["tier-comparison-waiting"], "takes no requests")

				r.store.SetAway(false)
				time.Sleep(maxRecoveryRetry)
				require.Equal(t, []int64{0, 5, 5}, r.offsets())
				require.Equal(t, own, r.setAside.Load(), "they are of another epoch than those in the tier")
				require.EqualValues(t, 1, r.log.EpochAt(4))
				require.EqualValues(t, 7, r.log.DescribeProducers()[0].ProducerID)
				old.write(2)
				r.write(1)
				r.requireWhole(7)
			})
		})
	}
}

func TestLeaderOfACleanElectionLeavesATierAloneThatItDoesNotContinue(t *testing.T) {
	run(t, "", func(old *rig) {
		old.elect(Leadership{Epoch: 1})
		old.write(2)
		r := newRig(t, memfs.New(), old.bucket, "local.retention.bytes=1")
		defer r.stop()
		r.elect(Leadership{Epoch: 2})
		r.write(4)
		settle()
		require.Contains(t, r.problems()["tier-conflict"], ErrDiverged.Error())
		require.Equal(t, []int64{0, 0, 4}, r.offsets())
		require.Zero(t, r.store.Counts().Puts+r.store.Counts().Deletes)
	})
}

func TestRecoveryEndsTransactionsAsTheTierHasDecided(t *testing.T) {
	run(t, "", func(old *rig) {
		old.elect(Leadership{Epoch: 1})
		for _, producer := range []int64{7, 8} {
			old.append(record.Options{Idempotent: true, Transactional: true, ProducerID: producer})
		}
		old.seal()
		reachesEnd, empty := old.twin(""), newRig(t, memfs.New(), old.bucket, "")
		defer reachesEnd.stop()
		defer empty.stop()
		agrees, contradicts := old.twin(""), old.twin("")
		for _, r := range []*rig{agrees, contradicts} {
			defer r.stop()
			r.epoch = 1
			r.endTransaction(7, true)
			r.endTransaction(8, r == contradicts)
		}
		old.endTransaction(7, true)
		old.endTransaction(8, false)
		time.Sleep(taskInterval)
		for i, r := range []*rig{reachesEnd, empty, agrees, contradicts} {
			r.elect(Leadership{Epoch: int32(2 + i), Recovering: true})
			res, err := r.log.Read(partition.ReadRequest{Offset: 2, MaxBytes: 1000, UpTo: partition.LastStable, WithAborted: true})
			require.NoError(t, err)
			res.Release()
			require.EqualValues(t, 4, res.LastStableOffset)
			require.Equal(t, []partition.AbortedTxn{{ProducerID: 8, FirstOffset: 1}}, res.Aborted)
		}
		require.Zero(t, agrees.log.LocalStart(), "it keeps its log")
	})
}

func TestOnlyReplicaRecoversWithoutTheStoreUnlessItIsEmpty(t *testing.T) {
	run(t, "", func(old *rig) {
		old.elect(Leadership{})
		old.write(2)
		for r, waits := range map[*rig]bool{old.twin(""): false, newRig(t, memfs.New(), old.bucket, ""): true} {
			r.store.SetAway(true)
			r.elect(Leadership{Epoch: 1, Recovering: true, Alone: true})
			require.True(t, r.term.Load().is(recovering), "the log may come from a backup")
			time.Sleep(maxHoldInOutage + maxRecoveryRetry)
			synctest.Wait()
			require.Equal(t, waits, r.term.Load().is(recovering))
			r.stop()
		}
	})
}
