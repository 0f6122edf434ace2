package reader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
)

const (
	// maxQueued bounds the jobs that wait. There is about one for each position that is being read.
	maxQueued = 10_000
	// forgottenAfter is the time after which a job that nobody asks for any more is not started.
	forgottenAfter = 30 * time.Second
	// The pauses between the attempts of a job double from firstRetry to longestRetry.
	firstRetry   = 50 * time.Millisecond
	longestRetry = 5 * time.Second
	// failuresToTell is the number of failures from which readers get an error and damage is reported. A single one is
	// usually the network's.
	failuresToTell = 2
	// failuresToMiss is the same for a live object that is not found. Some stores show a new object a few seconds late.
	failuresToMiss = 8
	// roomRetry is how soon a job that found no room in the cache is considered again.
	roomRetry = 100 * time.Millisecond
	// measureEvery is how soon the cache notices that the logs need its space.
	measureEvery = time.Second
)

var errBusy = fmt.Errorf("%d downloads are waiting already", maxQueued)

// job is one request to the store, with its repetitions. It gets a manifest, a footer, blocks, or all of a small object.
type job struct {
	// source is the last to have asked.
	source Source
	// object is nil if the job gets the manifest, which must then reach manifestEnd.
	object      *cachedObject
	manifestEnd int64
	// The job owns the blocks from index from up to index to. size is the number of bytes of batches that it will get.
	from, to int
	size     int64
	// chunk takes those bytes while the job runs.
	chunk *chunk

	// demanded is set once a reader needs it, and waiting while that reader has not been woken.
	demanded, waiting bool
	asked, due        time.Time
	// hurry ends a pause of its download.
	hurry loop.Hint
	// failures counts the attempts since the last progress, and err is the error of the last one.
	failures int
	err      error
}

// jobs are the unfinished jobs.
type jobs struct {
	// queue has those that are not running, oldest first, and queuedBytes is the sum of their sizes.
	queue       []*job
	queuedBytes int64
	running     int
	manifests   map[Source]*job
	// failing has those that have failed failuresToTell times or more.
	failing map[*job]struct{}
}

// enqueueLocked adds a new job, and makes it the owner of what it will get.
func (r *Reader) enqueueLocked(j *job) error {
	if len(r.jobs.queue) >= maxQueued {
		return unavailable(errBusy)
	}
	if o := j.object; o != nil {
		o.jobs++
		if o.footer == nil {
			o.footerJob = j
		}
		for i := j.from; i < j.to; i++ {
			o.blocks[i].job = j
		}
	}
	j.asked, j.hurry = time.Now(), loop.NewHint()
	r.requeueLocked(j)
	return nil
}

func (r *Reader) requeueLocked(j *job) {
	r.jobs.queue = append(r.jobs.queue, j)
	r.jobs.queuedBytes += j.size
	r.work.Wake()
}

// awaitLocked records that a reader needs a job, and returns the error for that reader.
func (r *Reader) awaitLocked(j *job, src Source) error {
	if !j.demanded {
		j.hurry.Wake()
		r.work.Wake()
	}
	j.source, j.demanded, j.waiting, j.asked = src, true, true, time.Now()
	if j.failures >= failuresToTell {
		return unavailable(j.err)
	}
	return ErrPending
}

// keepLocked makes a job give up the blocks from an index on.
func (j *job) keepLocked(to int) {
	for ; j.to > to; j.to-- {
		j.object.blocks[j.to-1].job = nil
	}
}

// endLocked drops a job that is not in the queue.
func (r *Reader) endLocked(j *job) {
	delete(r.jobs.failing, j)
	o := j.object
	if o == nil {
		delete(r.jobs.manifests, j.source)
		return
	}
	j.keepLocked(j.from)
	if o.footerJob == j {
		o.footerJob = nil
	}
	o.jobs--
}

// round is what the dispatcher has decided under the lock.
type round struct {
	start []*job
	// wake has the sources whose jobs were dropped. A reader that still waits asks again.
	wake  []Source
	trash []string
	sleep time.Duration
}

// dispatch keeps the cache within its limits and starts the jobs that are due. It returns how long it has nothing to do.
func (r *Reader) dispatch(ctx context.Context) time.Duration {
	r.mu.Lock()
	idle := len(r.cache.objects)+len(r.cache.trash)+len(r.jobs.queue) == 0
	r.mu.Unlock()
	if idle {
		return loop.Forever
	}
	if time.Since(r.evictedReplaced) >= sweepEvery {
		r.evictedReplaced = time.Now()
		r.evictReplaced()
	}
	limits := r.o.Limits()
	room, err := r.room()

	r.mu.Lock()
	now := time.Now()
	if err != nil {
		r.diskFailedLocked(err)
	}
	r.rate = limits.BytesPerSecond
	r.cache.sweep(limits.FooterBytes, now)
	r.cache.resize(limits.CacheBytes, room, now)
	todo := r.planLocked(limits, now)
	r.mu.Unlock()

	for _, path := range todo.trash {
		r.removeFile(path)
	}
	for _, j := range todo.start {
		r.workers.Go("download from the tier", func() { r.attempt(ctx, j) })
	}
	for _, src := range todo.wake {
		src.Wake()
	}
	return todo.sleep
}

// planLocked takes jobs from the queue: first those that readers wait for, then those that read ahead. The latter leave a
// fifth of the workers free, so that a new reader need not wait for long downloads.
func (r *Reader) planLocked(limits Limits, now time.Time) round {
	todo := round{sleep: abandonedAfter}
	if r.cache.used > 0 || len(r.jobs.queue) > 0 {
		todo.sleep = measureEvery
	}
	workers := max(limits.Downloads, 1)
	for _, demanded := range []bool{true, false} {
		full := false // Once a job finds no room, later ones must not take it away.
		r.jobs.queue = slices.DeleteFunc(r.jobs.queue, func(j *job) bool {
			switch {
			case j.demanded != demanded:
				return false
			case now.Sub(j.asked) >= forgottenAfter:
				r.endLocked(j)
				todo.wake = append(todo.wake, j.source)
			case r.jobs.running >= workers || full && j.size > 0:
				return false
			default:
				wait, noRoom := r.tryStartLocked(j, limits, now)
				if wait > 0 {
					todo.sleep, full = min(todo.sleep, wait), full || noRoom
					return false
				}
				todo.start = append(todo.start, j)
			}
			r.jobs.queuedBytes -= j.size
			return true
		})
		workers -= workers / 5
	}
	todo.trash, r.cache.trash = r.cache.trash, nil
	return todo
}

// tryStartLocked gives a job its share of the rate and of the cache, or returns how long it must wait.
func (r *Reader) tryStartLocked(j *job, limits Limits, now time.Time) (wait time.Duration, noRoom bool) {
	if now.Before(j.due) {
		return j.due.Sub(now), false
	}
	if j.size > 0 {
		if wait := r.pace.Delay(limits.BytesPerSecond, now); wait > 0 {
			return wait, false
		}
		if !r.cache.makeRoom(max(j.size, minChunkCost), j.demanded, now) {
			return roomRetry, true
		}
		var pos int64
		if j.object.footer != nil {
			pos = j.object.footer.Blocks[j.from].Pos
		}
		j.chunk = r.cache.newChunk(r.o.Dir, j.object, j.from, pos, j.size)
		r.pace.Record(int(j.size), limits.BytesPerSecond, now)
	}
	r.jobs.running++
	return 0, false
}

// attempt runs a job once, and then ends it or queues it again.
func (r *Reader) attempt(ctx context.Context, j *job) {
	r.mu.Lock()
	src, began := j.source, time.Now()
	r.mu.Unlock()
	err := r.download(ctx, j, src)
	if ctx.Err() != nil {
		return
	}
	r.stats.count(err, time.Since(began))
	if j.object != nil && errors.Is(err, objectstore.ErrNotFound) {
		err = recheck(ctx, j.object, src, err)
	}

	r.mu.Lock()
	damaged := r.settleLocked(j, err)
	src, wake := j.source, j.waiting
	j.waiting = false
	r.mu.Unlock()
	r.work.Wake()
	if damaged {
		src.ReportDamage(j.object.entry.ID, err)
	}
	if wake {
		src.Wake()
	}
}

// recheck reloads the manifest after an object was not found. It returns nil if the object has been replaced or deleted.
func recheck(ctx context.Context, o *cachedObject, src Source, notFound error) error {
	if err := src.Reload(ctx); err != nil {
		return err
	}
	if m := src.Manifest(); m != nil {
		if _, live := m.Find(o.entry.ID); live {
			return notFound
		}
	}
	return nil
}

// settleLocked records the end of an attempt. It reports whether the object counts as damaged or lost.
func (r *Reader) settleLocked(j *job, err error) (damaged bool) {
	now := time.Now()
	r.jobs.running--
	if j.chunk != nil {
		r.cache.finish(j.chunk, now)
		j.chunk = nil
	}
	if err == nil {
		r.endLocked(j)
		return false
	}
	if j.from < j.to { // A damaged block must not keep readers from the ones behind it.
		j.keepLocked(j.from + 1)
		j.size = j.object.spanBytes(j.from, j.to)
	}
	j.due = now.Add(loop.NthBackoff(j.failures, firstRetry, longestRetry))
	j.failures, j.err = j.failures+1, err
	r.requeueLocked(j)
	if errors.Is(err, errCache) {
		r.diskFailedLocked(err)
	}
	if j.failures < failuresToTell {
		return false
	}
	r.jobs.failing[j] = struct{}{}
	r.log.Warn("tiered storage cannot be read; the request is repeated", zap.Stringer("partition", j.source), zap.Error(err))
	return j.object != nil && bucket.Damaged(err) && (j.failures >= failuresToMiss || !errors.Is(err, objectstore.ErrNotFound))
}
