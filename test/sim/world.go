package sim

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing/synctest"
	"time"

	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// grain is the step of time. Things that happen within one are told apart by their order alone: moving the clock costs as
// much as handling a message.
const grain = 10 * time.Millisecond

// event is something that will happen.
type event struct {
	at  time.Duration // since the start, a multiple of grain
	seq uint64        // events of one moment happen in the order in which they were scheduled
	// life is the process concerned, nil for the world. Events of a dead process are dropped; those of a frozen one wait.
	life *life
	fn   func()
}

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

// world is a cluster and everything around it. It lives in a synctest bubble, whose clock the code under test reads.
type world struct {
	scenario scenario
	settings []string
	faultPlan
	impairments impairments
	rng         *rand.Rand
	nodes       []*node
	net         network
	store       *store // nil unless the topics are tiered
	trace       *trace

	now   time.Duration
	seq   uint64
	queue []event // a heap; container/heap would allocate for every event
	// current is the coroutine that runs, nil for the main loop. steps counts the runs of coroutines in this instant.
	current     *coroutine
	steps       int
	idleThreads []*thread

	// outside is the process in which the clients run.
	outside *life
	clients []*client
	// names are unused topic names.
	names []string
	// unsyncedTopic is the exception in a synced scenario, or "".
	unsyncedTopic string
	// timedSyncs gives the other topics flush.ms instead of flush.messages.
	timedSyncs bool

	// image is the newest that any node has applied. controllers holds the active controller of each epoch.
	image       *metadata.Image
	controllers map[int32]int32
	streams     map[model.TopicPartition]*stream
	ledgers     []*ledger
	finalChecks []func()
	damage      []damagedRange
	// damagedFiles lists the damaged files that hold no records.
	damagedFiles []damagedFile
	// reported holds the losses that the nodes have reported.
	reported []dataloss.Event
	// twoClusters is set while empty nodes may found a second cluster. The metadata is not checked meanwhile.
	twoClusters bool
	// violation is the first broken promise. It ends the run.
	violation string

	// late holds the answers that timers of the code under test gave while the clock moved. Timers run on goroutines of their
	// own, so their answers are sorted afterwards.
	late struct {
		sync.Mutex
		moving bool
		list   []lateReply
	}
	// pointsUsed counts the logs whose durable point has shortened a recovery.
	pointsUsed int
}

// after returns the first instant that is at least d away.
func (w *world) after(d time.Duration) time.Duration { return w.now + (d+grain-1)/grain*grain }

func (w *world) schedule(l *life, after time.Duration, fn func()) {
	w.seq++
	w.push(event{at: w.after(after), seq: w.seq, life: l, fn: fn})
}

func (w *world) push(e event) {
	q := append(w.queue, e)
	i := len(q) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !q[i].before(&q[up]) {
			break
		}
		q[i], q[up] = q[up], q[i]
		i = up
	}
	w.queue = q
}

func (w *world) pop() event {
	q := w.queue
	top, last := q[0], len(q)-1
	q[0], q[last] = q[last], event{}
	q = q[:last]
	for i := 0; ; {
		down := 2*i + 1
		if down+1 < last && q[down+1].before(&q[down]) {
			down++
		}
		if down >= last || !q[down].before(&q[i]) {
			break
		}
		q[i], q[down] = q[down], q[i]
		i = down
	}
	w.queue = q
	return top
}

// run lets everything happen up to a time, or until something is found wrong.
func (w *world) run(until time.Duration) {
	for len(w.queue) > 0 && w.violation == "" && w.queue[0].at <= until {
		e := w.pop()
		if e.life != nil && e.life.dead {
			continue
		}
		w.advance(e.at)
		w.deliver(e.life, e.fn)
	}
	if w.violation == "" {
		w.advance(until)
	}
}

// deliver runs an event of a process, or of the world, now.
func (w *world) deliver(l *life, fn func()) {
	switch {
	case l == nil:
		fn()
	case l.dead:
	case l.stopped:
		l.deferred = append(l.deferred, fn)
	default:
		fn()
		l.turn()
	}
}

// advance moves the clock.
func (w *world) advance(to time.Duration) {
	if to <= w.now {
		return
	}
	w.late.Lock()
	w.late.moving = true
	w.late.Unlock()
	time.Sleep(to - w.now)
	synctest.Wait()
	w.late.Lock()
	w.late.moving = false
	w.late.Unlock()
	w.now, w.steps = to, 0
	w.sendLateReplies()
}

// fail notes that something is wrong.
func (w *world) fail(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, args...)
		w.note(nil, "FAULT %s", w.violation)
	}
}

// chance is true in that many of a thousand cases.
func (w *world) chance(permille int) bool { return w.rng.IntN(1000) < permille }

// between returns a random duration.
func (w *world) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(w.rng.Int64N(int64(hi-lo)+1))
}

// pick returns one of the choices at random.
func pick[T any](w *world, choices ...T) T { return choices[w.rng.IntN(len(choices))] }
