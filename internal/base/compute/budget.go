package compute

import (
	"cmp"
	"container/list"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// LongTurn is for jobs of milliseconds, which must end within their turns even on a node that gets a tenth of a core.
	LongTurn = time.Second
	// ShortTurn is for work that a client can make as long as it likes. A batch that decompresses to gigabytes must not stop the
	// other producers.
	ShortTurn = 200 * time.Millisecond
	// BytesPerCore is the weight of a turn that has a core to itself. The slowest codec takes some tens of milliseconds for so much.
	BytesPerCore = 1 << 20
)

// Budget grants turns for one kind of work. It is safe for concurrent use.
type Budget struct {
	// size is the total weight from which jobs have to wait.
	size    int
	maxTurn time.Duration

	mu struct {
		sync.Mutex
		// These are lists of *Turn, oldest first. The waiters in resumed have had a turn before, and those in fresh have not.
		holders, resumed, fresh list.List
		// held is the weight of the holders, and spent that of the turns which have ended but still count (compute.C3).
		held, spent int
		// refilling is set while refill is in the run queue.
		refilling bool
		// expiry is set while a check of the oldest holder is scheduled.
		expiry *time.Timer
	}
}

// NewBudget returns a budget that can keep all cores busy, so that it does not lower the throughput.
func NewBudget(maxTurn time.Duration) *Budget {
	return &Budget{size: runtime.GOMAXPROCS(0) * BytesPerCore, maxTurn: maxTurn}
}

// MaxTurn returns how long a turn can keep a waiter out.
func (b *Budget) MaxTurn() time.Duration { return b.maxTurn }

// Waiting returns the number of jobs that wait for a turn.
func (b *Budget) Waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.resumed.Len() + b.mu.fresh.Len()
}

// Turn is one job's access to a Budget. The job takes it before it computes, and releases it before it waits for anything. One
// goroutine at a time may call Take, and any may call the other methods. A nil Turn is that of a job which is exempt.
type Turn struct {
	budget *Budget
	ctx    context.Context
	taken  atomic.Bool
	waited atomic.Int64

	// The budget's lock guards these. place is the element in the list that has the turn, if one has it.
	list    *list.List
	place   *list.Element
	weight  int
	since   time.Time
	granted chan struct{}
}

// NewTurn returns a turn that is not taken. Its waits end with ctx. A nil Budget returns nil.
func (b *Budget) NewTurn(ctx context.Context) *Turn {
	if b == nil {
		return nil
	}
	return &Turn{budget: b, ctx: ctx}
}

// Take waits until the job may compute, unless it may already. It fails only if the context ends during the wait.
func (t *Turn) Take() error { return t.TakeFor(BytesPerCore) }

// TakeFor is Take for a job whose time grows with its input. Short jobs share a core: on a busy node each holder first waits in the
// run queue, so one holder for each core would get far less CPU time than the requests that need no turn.
func (t *Turn) TakeFor(bytes int) error {
	if t == nil || t.taken.Load() {
		return nil
	}
	began := time.Now()
	if granted := t.budget.enter(t, min(bytes, BytesPerCore), began); granted != nil {
		select {
		case <-granted:
		case <-t.ctx.Done():
			t.taken.Store(true) // Release then takes it off whichever list has it.
			t.Release()
			return t.ctx.Err()
		}
	}
	t.waited.Add(int64(time.Since(began)))
	t.taken.Store(true)
	return nil
}

// Release ends the turn if it is taken.
func (t *Turn) Release() {
	if t != nil && t.taken.Load() {
		t.budget.leave(t)
	}
}

// Taken reports whether Take has succeeded since the last Release.
func (t *Turn) Taken() bool { return t != nil && t.taken.Load() }

// Waited returns the total time of the calls of Take that have succeeded.
func (t *Turn) Waited() time.Duration {
	if t == nil {
		return 0
	}
	return time.Duration(t.waited.Load())
}

// enter grants a turn, or returns a channel that is closed when it is granted.
func (b *Budget) enter(t *Turn, weight int, now time.Time) (granted <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t.weight = weight
	if b.hasRoomLocked() {
		t.moveLocked(&b.mu.holders)
		t.since = now
		return nil
	}
	if t.since.IsZero() {
		t.moveLocked(&b.mu.fresh)
	} else {
		t.moveLocked(&b.mu.resumed)
	}
	t.granted = make(chan struct{})
	b.grantLocked()
	return t.granted
}

func (b *Budget) hasRoomLocked() bool { return b.mu.held+b.mu.spent < b.size }

func (b *Budget) leave(t *Turn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !t.taken.Swap(false) { // Of two concurrent releases, the later must not drop a job that waits again.
		return
	}
	if t.list == &b.mu.holders && b.nextLocked() == nil {
		b.mu.spent += t.weight
	}
	t.moveLocked(nil)
	b.grantLocked()
	if b.mu.spent >= b.size/4 { // This is early enough that jobs rarely wait for it, and rare enough to cost nothing.
		b.startRefillLocked()
	}
}

func (b *Budget) startRefillLocked() {
	if !b.mu.refilling {
		b.mu.refilling = true
		go b.refill()
	}
}

// refill frees the turns that have ended, after it has waited in the run queue as another node's request would.
//
// Short jobs are never preempted. If a turn were free at once, each job of a burst would find one when it runs, while all others
// stay in the run queue (compute.C3).
func (b *Budget) refill() {
	runtime.Gosched()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.refilling = false
	b.mu.spent = 0
	b.grantLocked()
}

func (b *Budget) nextLocked() *list.Element { return cmp.Or(b.mu.resumed.Front(), b.mu.fresh.Front()) }

// grantLocked gives the free and the expired turns to waiters.
func (b *Budget) grantLocked() {
	for {
		next := b.nextLocked()
		if next == nil || !b.makeRoomLocked() {
			return
		}
		t := next.Value.(*Turn)
		t.moveLocked(&b.mu.holders)
		t.since = time.Now()
		close(t.granted)
	}
}

// makeRoomLocked reports whether a turn is free. It ends those that have expired (compute.C2). If that is not enough, it arranges
// for another call.
func (b *Budget) makeRoomLocked() bool {
	for !b.hasRoomLocked() {
		if b.mu.spent > 0 {
			b.startRefillLocked()
			return false
		}
		oldest := b.mu.holders.Front().Value.(*Turn)
		if left := b.maxTurn - time.Since(oldest.since); left > 0 {
			if b.mu.expiry == nil {
				b.mu.expiry = time.AfterFunc(left, b.expire)
			}
			return false
		}
		oldest.moveLocked(nil)
	}
	return true
}

func (b *Budget) expire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.expiry = nil
	b.grantLocked()
}

// moveLocked takes the turn off its list, and appends it to another unless that is nil.
func (t *Turn) moveLocked(to *list.List) {
	b := t.budget
	if t.list == &b.mu.holders {
		b.mu.held -= t.weight
	}
	if to == &b.mu.holders {
		b.mu.held += t.weight
	}
	if t.list != nil {
		t.list.Remove(t.place)
	}
	t.list = to
	if to != nil {
		t.place = to.PushBack(t)
	}
}
