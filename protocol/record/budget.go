package record

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// The memory that all streams of the process may use at once (record.R5). Streams that need a lot have a budget of their own, so
// that ordinary batches never queue behind them.
var (
	ordinaryBudget = &budget{capacity: max(128<<20, int64(runtime.GOMAXPROCS(0))*16<<20)}
	largeBudget    = &budget{capacity: 192 << 20}
)

// reservation is a share of a budget. The zero value holds nothing.
type reservation struct {
	budget *budget
	bytes  int64
}

// reserve waits until n bytes are free. A request above the capacity takes the whole budget, so it runs alone. The holder
// must only compute until it calls release: waiting for I/O, a lock or a second reservation could deadlock.
func reserve(n int) reservation {
	b := ordinaryBudget
	if int64(n) > b.capacity/4 {
		b = largeBudget
	}
	return b.reserve(n)
}

func (b *budget) reserve(n int) reservation {
	r := reservation{b, min(int64(n), b.capacity)}
	b.acquire(r.bytes)
	return r
}

func (r *reservation) release() {
	if r.budget != nil {
		r.budget.release(r.bytes)
		r.budget = nil
	}
}

// budget is a weighted semaphore that serves waiters in order. Unlike x/sync's, it takes no lock while there is room.
type budget struct {
	capacity int64
	used     atomic.Int64
	waiting  atomic.Int32 // len(queue), for the lock-free path

	mu    sync.Mutex
	queue []*waiter
}

type waiter struct {
	bytes int64
	// granted is unlocked when the waiter has its bytes. It is not a channel, because the budgets are shared by the whole
	// process and a channel cannot cross synctest bubbles.
	granted sync.Mutex
}

func (b *budget) acquire(n int64) {
	if b.waiting.Load() == 0 && b.tryAcquire(n) {
		return
	}
	w := &waiter{bytes: n}
	w.granted.Lock()
	b.mu.Lock()
	b.queue = append(b.queue, w)
	b.waiting.Add(1)
	b.mu.Unlock()
	b.grant() // the last holder may have released before it could see this waiter
	w.granted.Lock()
}

func (b *budget) tryAcquire(n int64) bool {
	for used := b.used.Load(); used+n <= b.capacity; used = b.used.Load() {
		if b.used.CompareAndSwap(used, used+n) {
			return true
		}
	}
	return false
}

func (b *budget) release(n int64) {
	b.used.Add(-n)
	if b.waiting.Load() > 0 {
		b.grant()
	}
}

// grant wakes the waiters at the head of the queue that now fit.
func (b *budget) grant() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.queue) > 0 && b.tryAcquire(b.queue[0].bytes) {
		b.queue[0].granted.Unlock()
		b.queue = b.queue[1:]
		b.waiting.Add(-1)
	}
}
