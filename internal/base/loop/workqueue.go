package loop

import (
	"container/heap"
	"context"
	"sync"
	"time"
)

// WorkOptions describe a WorkQueue. Name and Run are required.
type WorkOptions[K comparable] struct {
	Name string
	// Run does what the key needs now. It serves every earlier request, also one for a later time, so it must ask for its
	// next run itself.
	Run func(ctx context.Context, key K)
	// Workers returns how many keys may run at a time. It is called under the queue's lock. Nil means one.
	Workers func() int
	// Grain moves each deadline up to its next multiple, so that many requests share one wake-up.
	Grain time.Duration
	// FirstRetry and LongestRetry bound the pause of Retry.
	FirstRetry, LongestRetry time.Duration
	// Drain lets the keys that are due still run when the context has ended.
	Drain bool
}

// WorkQueue runs a function for keys that have work, such as logs. A key never runs twice at a time. Requests for a key that
// waits count as one, and a request during its run leads to another. A key without work costs nothing, and the whole queue
// has one timer. Its methods are safe for concurrent use, do not block, and may be called with locks held.
type WorkQueue[K comparable] struct {
	o     WorkOptions[K]
	group *Group
	// began is the origin of deadlines, which keeps them independent of changes to the wall clock.
	began       time.Time
	clock, idle Hint

	mu struct {
		sync.Mutex
		ctx   context.Context // nil before Start and after the end
		items map[K]*workItem[K]
		// timed is ordered by deadline, and due by rank.
		timed, due       workHeap[K]
		requests         uint64
		workers, running int
	}
}

type workItem[K comparable] struct {
	key K
	// in is the heap that holds the item, or that gets it when its run ends. It is nil if no run is requested.
	in      *workHeap[K]
	order   int64  // the deadline or the rank
	request uint64 // decides between equal orders
	index   int
	running bool
	// pause is that of the last Retry, and retried is set if the present run has called it.
	pause   time.Duration
	retried bool
}

const (
	// farthestDeadline keeps deadlines from overflowing. Record timestamps and settings can name any time.
	farthestDeadline = 365 * 24 * time.Hour
	// keptItems is the capacity that an empty queue keeps after a burst.
	keptItems = 1024
)

// NewWorkQueue returns a queue that collects requests until Start.
func NewWorkQueue[K comparable](g *Group, o WorkOptions[K]) *WorkQueue[K] {
	if o.Workers == nil {
		o.Workers = func() int { return 1 }
	}
	q := &WorkQueue[K]{o: o, group: g, began: time.Now(), clock: NewHint(), idle: NewHint()}
	q.mu.items = map[K]*workItem[K]{}
	return q
}

// Start runs keys until ctx ends. Workers are started when they are first needed. Group.Wait waits for them.
func (q *WorkQueue[K]) Start(ctx context.Context) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.ctx = ctx //nolint:fatcontext // it is stored, not derived
	q.group.Go(q.o.Name, func() {
		for alive := true; alive; {
			alive = q.group.Sleep(ctx, q.passDeadlines(), q.clock)
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		// Group.Wait may return from now on, so no worker may be started.
		q.mu.ctx = nil //nolint:fatcontext // nothing is derived
	})
}

// Add asks for a run as soon as a worker is free. It is AddRanked with rank 0.
func (q *WorkQueue[K]) Add(key K) { q.AddRanked(key, 0) }

// AddRanked asks for a run before all keys of a higher rank. A key that waits keeps the lower of its ranks, and equal ranks run
// in the order of their requests. If ranks grow with the time of the request, no key waits for ever.
func (q *WorkQueue[K]) AddRanked(key K, rank int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.requestLocked(q.itemLocked(key), &q.mu.due, rank)
}

// AddAt asks for an Add at a time, unless the key runs earlier.
func (q *WorkQueue[K]) AddAt(key K, at time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.requestLocked(q.itemLocked(key), &q.mu.timed, q.deadline(time.Until(at)))
}

// Retry is for a run that has failed. It asks for another after a pause, which it returns. The pause doubles until a run ends
// without a Retry.
func (q *WorkQueue[K]) Retry(key K) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.itemLocked(key)
	it.pause, it.retried = Backoff(it.pause, q.o.FirstRetry, q.o.LongestRetry), true
	q.requestLocked(it, &q.mu.timed, q.deadline(it.pause))
	return it.pause
}

// Remove withdraws the requests for a key, and resets its pause. A run that has begun goes on.
func (q *WorkQueue[K]) Remove(key K) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch it := q.mu.items[key]; {
	case it == nil:
	case it.running:
		it.in, it.pause = nil, 0
	default:
		heap.Remove(it.in, it.index)
		q.forgetLocked(it)
	}
}

// TakeAll withdraws the requests of all keys that are not running, and returns those keys.
func (q *WorkQueue[K]) TakeAll() (keys []K) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, h := range []*workHeap[K]{&q.mu.due, &q.mu.timed} {
		for h.Len() > 0 {
			it := heap.Pop(h).(*workItem[K])
			keys = append(keys, it.key)
			q.forgetLocked(it)
		}
	}
	return keys
}

// Pending reports whether a run of the key is requested and has not begun.
func (q *WorkQueue[K]) Pending(key K) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.mu.items[key]
	return it != nil && it.in != nil
}

func (q *WorkQueue[K]) deadline(after time.Duration) int64 {
	at := time.Since(q.began) + min(max(after, 0), farthestDeadline)
	if q.o.Grain > 0 {
		at += q.o.Grain - at%q.o.Grain
	}
	return int64(at)
}

func (q *WorkQueue[K]) itemLocked(key K) *workItem[K] {
	it := q.mu.items[key]
	if it == nil {
		it = &workItem[K]{key: key}
		q.mu.items[key] = it
	}
	return it
}

func (q *WorkQueue[K]) forgetLocked(it *workItem[K]) {
	delete(q.mu.items, it.key)
	if len(q.mu.items) == 0 && cap(q.mu.timed)+cap(q.mu.due) > keptItems {
		q.mu.items, q.mu.timed, q.mu.due = map[K]*workItem[K]{}, nil, nil
	}
}

// requestLocked replaces the request of an item, unless that comes first.
func (q *WorkQueue[K]) requestLocked(it *workItem[K], in *workHeap[K], order int64) {
	if it.in == in && it.order <= order || it.in == &q.mu.due && in == &q.mu.timed {
		q.dispatchLocked() // more workers may be allowed by now
		return
	}
	if it.in != nil && !it.running {
		heap.Remove(it.in, it.index)
	}
	if it.in, it.order = in, order; !it.running {
		q.pushLocked(it)
		q.dispatchLocked()
	}
}

func (q *WorkQueue[K]) pushLocked(it *workItem[K]) {
	q.mu.requests++
	it.request = q.mu.requests
	if heap.Push(it.in, it); it.in == &q.mu.timed && it.index == 0 {
		q.clock.Wake()
	}
}

// passDeadlines makes the keys due whose time has come, and returns the time until the next one.
func (q *WorkQueue[K]) passDeadlines() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dispatchLocked() // for the requests before Start
	for now := time.Since(q.began); len(q.mu.timed) > 0; {
		first := q.mu.timed[0]
		if wait := time.Duration(first.order) - now; wait > 0 {
			return wait
		}
		q.requestLocked(first, &q.mu.due, 0)
	}
	return Forever
}

// dispatchLocked finds a worker for the first key that is due. That worker does the same for the next key.
func (q *WorkQueue[K]) dispatchLocked() {
	switch ctx := q.mu.ctx; {
	case ctx == nil || len(q.mu.due) == 0 || q.mu.running >= q.o.Workers():
	case q.mu.workers > q.mu.running:
		q.idle.Wake()
	case ctx.Err() == nil:
		q.mu.workers++
		q.group.Go(q.o.Name, func() { q.work(ctx) })
	}
}

// work stays when nothing is due. Requests wait for some of the queues, and a new goroutine would first have to grow its stack.
func (q *WorkQueue[K]) work(ctx context.Context) {
	for alive := true; ; alive = q.group.Sleep(ctx, Forever, q.idle) {
		for it := q.next(ctx, nil); it != nil; it = q.next(ctx, it) {
			q.o.Run(ctx, it.key)
		}
		if !alive {
			return
		}
	}
}

// next ends a worker's run, if it had one, and begins its next. It returns nil if there is none.
func (q *WorkQueue[K]) next(ctx context.Context, done *workItem[K]) *workItem[K] {
	q.mu.Lock()
	defer q.mu.Unlock()
	if done != nil {
		q.mu.running--
		if done.running = false; !done.retried {
			done.pause = 0
		}
		if done.in != nil {
			q.pushLocked(done)
		} else {
			q.forgetLocked(done)
		}
	}
	if len(q.mu.due) == 0 || q.mu.running >= q.o.Workers() || ctx.Err() != nil && !q.o.Drain {
		return nil
	}
	it := heap.Pop(&q.mu.due).(*workItem[K])
	it.in, it.running, it.retried = nil, true, false
	q.mu.running++
	q.dispatchLocked()
	return it
}

// workHeap implements heap.Interface.
type workHeap[K comparable] []*workItem[K]

func (h workHeap[K]) Len() int { return len(h) }

func (h workHeap[K]) Less(i, j int) bool {
	return h[i].order < h[j].order || h[i].order == h[j].order && h[i].request < h[j].request
}

func (h workHeap[K]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *workHeap[K]) Push(x any) {
	it := x.(*workItem[K])
	it.index, *h = len(*h), append(*h, it)
}

func (h *workHeap[K]) Pop() any {
	last := len(*h) - 1
	it := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return it
}
