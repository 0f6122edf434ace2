package coordinator

import (
	"cmp"
	"container/heap"
	"slices"
	"time"
)

// Timer is one deadline of a shard. It belongs to the object it is about (a member, a group) and is set and cancelled
// through the Timers of its shard. The zero value with Fire set is ready for use.
type Timer struct {
	// Fire runs when the deadline has passed, as an operation of the shard: what it returns is appended.
	Fire func(now time.Time) Result

	at  time.Time
	seq uint64
	pos int // position in the heap + 1, 0 when not set
}

// Armed reports whether the timer is set.
func (t *Timer) Armed() bool { return t.pos > 0 }

// Timers is a heap of the deadlines of one shard. It never reads the clock. Equal deadlines fire in the order in which they were set.
// Not safe for concurrent use (coordinator.C1).
type Timers struct {
	heap timerHeap
	seq  uint64
}

// Set schedules t for the given time, replacing its earlier deadline.
func (ts *Timers) Set(t *Timer, at time.Time) {
	ts.seq++
	t.at, t.seq = at, ts.seq
	if t.Armed() {
		heap.Fix(&ts.heap, t.pos-1)
	} else {
		heap.Push(&ts.heap, t)
	}
}

// Cancel unschedules t. It does nothing if t is not set.
func (ts *Timers) Cancel(t *Timer) {
	if t.Armed() {
		heap.Remove(&ts.heap, t.pos-1)
	}
}

// Next returns the earliest deadline, false when no timer is set.
func (ts *Timers) Next() (time.Time, bool) {
	if len(ts.heap) == 0 {
		return time.Time{}, false
	}
	return ts.heap[0].at, true
}

// Pop takes out the earliest timer whose deadline has come, nil when there is none. The caller runs its Fire.
func (ts *Timers) Pop(now time.Time) *Timer {
	if len(ts.heap) == 0 || ts.heap[0].at.After(now) {
		return nil
	}
	return heap.Pop(&ts.heap).(*Timer)
}

// Len is the number of timers that are set.
func (ts *Timers) Len() int { return len(ts.heap) }

// timerHeap implements heap.Interface, and keeps Timer.pos current.
type timerHeap []*Timer

func (h timerHeap) Len() int { return len(h) }

func (h timerHeap) Less(i, j int) bool {
	return cmp.Or(h[i].at.Compare(h[j].at), cmp.Compare(h[i].seq, h[j].seq)) < 0
}

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].pos, h[j].pos = i+1, j+1
}

func (h *timerHeap) Push(t any) {
	*h = append(*h, t.(*Timer))
	t.(*Timer).pos = len(*h)
}

func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	*h, t.pos = slices.Delete(*h, last, last+1), 0
	return t
}
