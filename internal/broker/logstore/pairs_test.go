package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/protocol/record"
)

func TestEveryKindHasItsRowAndItsJob(t *testing.T) {
	for kind := range jobKinds {
		require.NotEmpty(t, kind.String(), "kind %d", kind)
		require.Len(t, strings.Fields(conflicts[kind].row), int(jobKinds), "%s", kind)
		require.NotNil(t, pairJobs[kind].run, "%s has no job in the test of pairs", kind)
		allowed := []byte{together, apart, interrupts, waits, cancels}
		if kind == Trim || kind == Truncation || kind == Reconfigure { // they run under a lock
			allowed = allowed[:3]
		}
		for earlier := range jobKinds {
			require.Contains(t, allowed, kind.against(earlier), "%s after %s", kind, earlier)
		}
	}
}

// The first job stalls at one of its file operations, the second runs as far as it can, and then the disk answers. That is repeated for
// every operation, or with -short for three of them.
func TestEveryPairOfJobs(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var disk *memfs.FS
	synctest.Test(t, func(t *testing.T) { disk = pairDisk(t) })
	for first := range jobKinds {
		for second := range jobKinds {
			t.Run(fmt.Sprintf("%s/%s", first, second), func(t *testing.T) {
				kinds := []Kind{first, second}
				operations, step := playPair(t, disk, kinds, -1), 1
				if testing.Short() {
					step += operations / 3
				}
				for at := int(second) * step / int(jobKinds); at < operations; at += step {
					playPair(t, disk, kinds, at)
				}
			})
		}
	}
}

// settle lets all other goroutines run until they wait. Unlike synctest.Wait, it also returns if one waits for a mutex.
func settle() {
	others := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for {
		runtime.Gosched()
		if metrics.Read(others); others[0].Value.Uint64() == 0 {
			return
		}
	}
}

// playPair returns how many file operations the first job began before the second started.
func playPair(t *testing.T, disk *memfs.FS, kinds []Kind, stallAt int) (operations int) {
	synctest.Test(t, func(t *testing.T) {
		w := openPair(t, disk.KillClone(), kinds, firstTopic)
		l := w.log.Load()
		w.prepare(l)
		var count atomic.Int64
		var stalled atomic.Pointer[faultfs.Call]
		defer func() {
			if t.Failed() {
				t.Logf("stalled at operation %d: %v", stallAt, stalled.Load())
			}
		}()
		answer := make(chan struct{})
		hook := func(c faultfs.Call) error {
			if count.Add(1)-1 == int64(stallAt) {
				stalled.Store(&c)
				<-answer
			}
			return nil
		}
		w.faults.SetHook(hook)
		w.faults.SetReadHook(hook)
		results := []chan error{make(chan error, 1), make(chan error, 1)}
		for i, kind := range kinds {
			operations = int(count.Load())
			go func() { results[i] <- pairJobs[kind].run(w, l) }()
			settle()
		}
		if stallAt%3 == 2 { // the journal's checkpoint is no job, but must get on with all of them
			go l.dir().journal.checkpoint(t.Context(), &journalFile{File: w.dirs[0].journal.mu.files[0].File, logs: []*Log{l}})
			settle()
		}
		close(answer)
		w.finish(results)
		w.verify()
		w.verifyAfterPowerLoss()
	})
	return operations
}

// finish requires that both jobs end, and that one which had to give way succeeds when it is repeated.
func (w *pairWorld) finish(results []chan error) {
	t := w.t
	time.Sleep(3 * time.Second)
	w.verifyNoHarm()
	require.NoError(t, w.repair(w.log.Load())) // a move waits for it
	time.Sleep(moveRetry + time.Second)
	for i, kind := range w.kinds {
		require.Len(t, results[i], 1, "the %s has not ended", kind)
		err, job := <-results[i], pairJobs[kind]
		if w.has(Deletion) && kind != Deletion {
			continue
		}
		if w.repeats(kind, err) {
			err = job.run(w, w.log.Load())
			require.NoError(t, w.repair(w.log.Load()))
		}
		require.NoError(t, err, "%s", kind)
		require.True(t, job.done(w, w.log.Load().Partition()), "the %s has not done its work", kind)
	}
	time.Sleep(3 * time.Second) // dropped files are removed
	require.False(t, w.log.Load().jobs.any())
	require.Equal(t, 1, w.folders())
	require.NotContains(t, w.fs.String(), ".cleaned")
}

// repeats reports whether a job with this result has a good reason to need a second attempt.
func (w *pairWorld) repeats(kind Kind, err error) bool {
	switch {
	case errors.Is(err, ErrCanceled):
		return true
	case kind == Reclaim || w.has(Reopen) && kind != Reopen: // they have skipped a busy or an offline log
		return true
	case errors.Is(err, record.ErrCorrupt) || errors.As(err, new(*partition.DamageError)):
		return w.damaged() >= 0 || kind == Verification && w.has(Truncation) // it has read past the new end
	case errors.Is(err, seglog.ErrChanged) || errors.Is(err, fs.ErrNotExist):
		return kind == Repair || kind == Verification || kind == Download // they keep what they have done, but a pass of the cleaner would start over
	}
	return false
}

// verifyNoHarm comes before the repair, which would hide a hole that the jobs have made.
func (w *pairWorld) verifyNoHarm() {
	if !w.has(Reopen) {
		require.Zero(w.t, w.failures.Load(), "the log has gone offline: %v", w.log.Load().Err())
	}
	for _, d := range w.log.Load().Partition().Damage() {
		require.Equal(w.t, []int64{w.damaged(), w.damaged() + 1}, []int64{d.From, d.To}, "%v", d)
	}
}

// verify requires that the log has every record that neither job may remove, and no other.
func (w *pairWorld) verify() (offsets []int64) {
	l := w.log.Load()
	require.NoError(w.t, l.Partition().Err())
	require.Empty(w.t, l.Partition().Damage())
	held := w.records(l.Partition())
	for offset := range int64(pairRecords) {
		removes := func(k Kind) bool { return slices.Contains(pairJobs[k].removes, offset) }
		if value, ok := held[offset]; ok {
			require.Equal(w.t, pairValue(l.topicID, offset), value)
			offsets = append(offsets, offset)
		} else if w.has(Deletion) || offset >= pairStart && !slices.ContainsFunc(w.kinds, removes) {
			w.t.Fatalf("offset %d is lost", offset)
		}
	}
	require.Len(w.t, held, len(offsets))
	return offsets
}

func (w *pairWorld) verifyAfterPowerLoss() {
	l := w.log.Load()
	require.NoError(w.t, l.SyncLogStart())
	after := openPair(w.t, w.fs.CrashClone(1, 0), w.kinds, l.topicID)
	require.NoError(w.t, after.scrub(after.log.Load()))
	require.Equal(w.t, w.verify(), after.verify())
	require.Equal(w.t, l.Partition().LogStartOffset(), after.log.Load().Partition().LogStartOffset())
}

// records returns the values on the disk by their offsets.
func (w *pairWorld) records(p *partition.Partition) map[int64]string {
	held, decoder := map[int64]string{}, record.NewDecoder(1<<20)
	defer decoder.Release()
	for at := p.LocalStart(); at < p.LogEndOffset(); {
		data, next, err := p.ReadVerified(at, p.LogEndOffset(), 1<<20)
		require.NoError(w.t, err)
		for b, err := range record.Split(data) {
			require.NoError(w.t, err)
			for r, err := range b.Records(decoder) {
				require.NoError(w.t, err)
				held[b.BaseOffset()] = string(r.Value)
			}
		}
		at = next
	}
	return held
}
