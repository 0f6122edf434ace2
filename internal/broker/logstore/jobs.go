package logstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kbroker/kbroker/internal/base/loop"
)

var (
	// ErrCanceled means that a job had to give way to another, or that its log is deleted. It indicates no fault.
	ErrCanceled = errors.New("the job was canceled")
	// ErrBusy means that Log.Try would have had to wait.
	ErrBusy = errors.New("the log is busy with another job")
)

// maxFailedRepairs is how many repairs in a row may fail before the next one lets a long job finish. A repair that fails every few
// seconds would otherwise keep the log from ever being compacted.
const maxFailedRepairs = 3

// jobs are those of one log that run or wait, in the order of their arrival. A job waits only for earlier ones, so none is overtaken.
type jobs struct {
	sync.Mutex
	line []*job
	// refused holds the last call of Try for each kind that was turned away. These jobs have no context.
	refused       []*job
	failedRepairs int
	// refills counts the jobs of refillKinds that have entered the line.
	refills int64
}

type job struct {
	log    *Log
	kind   Kind
	ctx    context.Context
	cancel context.CancelCauseFunc
	// wake is called when the job may begin after a wait, and when it is canceled. It may be nil.
	wake func()
	// behind holds the jobs that must end first. The log's jobs guard it.
	behind []*job
}

// Do runs fn as a job, once the table of conflicts allows it. If another job cancels it, the context of fn ends and its error includes
// ErrCanceled. The caller must hold no lock, unless the kind never waits.
func (l *Log) Do(ctx context.Context, kind Kind, fn func(context.Context) error) error {
	hint := loop.NewHint()
	return l.enter(ctx, kind, hint.Wake, nil).run(hint, fn)
}

// Try is Do for a worker that other logs need too. It waits only for jobs that it cancels, and returns ErrBusy if there are others. After
// ErrBusy, and after ErrCanceled unless the log is deleted, again is called when it is time for another attempt. It must not block.
func (l *Log) Try(ctx context.Context, kind Kind, again func(), fn func(context.Context) error) error {
	hint := loop.NewHint()
	err := l.enter(ctx, kind, hint.Wake, again).run(hint, fn)
	if errors.Is(err, ErrCanceled) && !l.Deleted() {
		again()
	}
	return err
}

// enter puts a job in line, and cancels those that must give way. If the job is refused, its context has ended with the reason. With
// again, it is refused as Try describes. The caller must end the job.
func (l *Log) enter(ctx context.Context, kind Kind, wake, again func()) *job {
	j, js := &job{log: l, kind: kind, wake: wake}, &l.jobs
	j.ctx, j.cancel = context.WithCancelCause(ctx)
	var canceled []*job
	js.Lock()
	switch {
	case l.Deleted() && kind != Deletion:
		j.giveWayTo(Deletion)
	case again != nil && js.busyLocked(kind):
		js.refused = append(slices.DeleteFunc(js.refused, func(r *job) bool { return r.kind == kind }), &job{kind: kind, wake: again})
		j.cancel(ErrBusy)
	case ctx.Err() == nil:
		for _, earlier := range js.line {
			rule := js.ruleLocked(kind, earlier.kind)
			if rule == cancels || rule == interrupts {
				earlier.giveWayTo(kind)
				canceled = append(canceled, earlier)
			}
			if rule == cancels || rule == waits {
				j.behind = append(j.behind, earlier)
			}
		}
		js.line = append(js.line, j)
		if slices.Contains(refillKinds, kind) {
			js.refills++
		}
	}
	js.Unlock()
	wakeAll(canceled)
	return j
}

func (js *jobs) ruleLocked(kind, earlier Kind) byte {
	rule := kind.against(earlier)
	// During a move the long job has not begun: it waits for the move, and the move for the repair.
	if kind == Repair && rule == cancels && js.failedRepairs >= maxFailedRepairs && js.firstLocked(Move) == nil {
		return waits
	}
	return rule
}

// refillKinds are the jobs after which a log may get records at offsets that it has had before.
var refillKinds = []Kind{Truncation, Download, Repair, Swap, Reopen}

// Refills returns how many jobs have begun that may bring erased records back, and whether one of them has yet to end.
func (l *Log) Refills() (begun int64, running bool) {
	l.jobs.Lock()
	defer l.jobs.Unlock()
	return l.jobs.refills, slices.ContainsFunc(l.jobs.line, func(j *job) bool { return slices.Contains(refillKinds, j.kind) })
}

func (js *jobs) any() bool {
	js.Lock()
	defer js.Unlock()
	return len(js.line) > 0
}

func (js *jobs) firstLocked(kind Kind) *job {
	if i := slices.IndexFunc(js.line, func(j *job) bool { return j.kind == kind }); i >= 0 {
		return js.line[i]
	}
	return nil
}

func (js *jobs) busyLocked(kind Kind) bool {
	return slices.ContainsFunc(js.line, func(earlier *job) bool { return js.ruleLocked(kind, earlier.kind) == waits })
}

func (j *job) giveWayTo(kind Kind) {
	j.cancel(fmt.Errorf("the %s of %s gives way to its %s: %w", j.kind, j.log.name, kind, ErrCanceled))
}

// mayRun reports whether the job has its turn and is not canceled.
func (j *job) mayRun() bool {
	j.log.jobs.Lock()
	defer j.log.jobs.Unlock()
	return len(j.behind) == 0 && j.ctx.Err() == nil
}

func (j *job) run(woken loop.Hint, fn func(context.Context) error) error {
	defer j.end()
	for !j.mayRun() {
		if j.ctx.Err() != nil {
			return context.Cause(j.ctx)
		}
		j.log.s.o.Loops.Sleep(j.ctx, loop.Forever, woken)
	}
	err := fn(j.ctx)
	if cause := context.Cause(j.ctx); err != nil && errors.Is(cause, ErrCanceled) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	js := &j.log.jobs
	js.Lock()
	defer js.Unlock()
	if j.kind == Repair && err != nil {
		js.failedRepairs++
	} else if j.kind == Repair || Repair.against(j.kind) == cancels {
		js.failedRepairs = 0
	}
	return err
}

// end takes the job out of the line, and wakes those that it has held up.
func (j *job) end() {
	j.cancel(nil)
	js, isThis := &j.log.jobs, func(other *job) bool { return other == j }
	var free []*job
	js.Lock()
	if js.line = slices.DeleteFunc(js.line, isThis); len(js.line) == 0 {
		js.line = nil
	}
	for _, later := range js.line {
		if len(later.behind) == 1 && later.behind[0] == j {
			free = append(free, later)
		}
		later.behind = slices.DeleteFunc(later.behind, isThis)
	}
	js.refused = slices.DeleteFunc(js.refused, func(r *job) bool {
		busy := js.busyLocked(r.kind)
		if !busy {
			free = append(free, r)
		}
		return !busy
	})
	js.Unlock()
	wakeAll(free)
}

func wakeAll(list []*job) {
	for _, j := range list {
		if j.wake != nil {
			j.wake()
		}
	}
}
