package compaction

import "container/heap"

// replicaHeap is a min-heap of replicas in which any member can be found, lowered or removed in logarithmic time. It is not safe for
// concurrent use.
type replicaHeap struct {
	list []ranked
	// index returns the field in which a replica keeps its position plus one, or 0 if it is not in the heap.
	index func(*Replica) *int32
}

type ranked struct {
	replica *Replica
	rank    int64
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (h *replicaHeap) Len() int           { return len(h.list) }
func (h *replicaHeap) Less(i, j int) bool { return h.list[i].rank < h.list[j].rank }
func (h *replicaHeap) Swap(i, j int) {
	h.list[i], h.list[j] = h.list[j], h.list[i]
	*h.index(h.list[i].replica), *h.index(h.list[j].replica) = int32(i+1), int32(j+1)
}

func (h *replicaHeap) Push(x any) {
	h.list = append(h.list, x.(ranked))
	*h.index(x.(ranked).replica) = int32(len(h.list))
}

func (h *replicaHeap) Pop() any {
	last := len(h.list) - 1
	x := h.list[last]
	h.list[last] = ranked{}
	h.list = h.list[:last]
	*h.index(x.replica) = 0
	return x
}

// lower adds a replica, or lowers its rank. It never raises a rank.
func (h *replicaHeap) lower(r *Replica, rank int64) {
	if i := int(*h.index(r)) - 1; i < 0 {
		heap.Push(h, ranked{r, rank})
	} else if rank < h.list[i].rank {
		h.list[i].rank = rank
		heap.Fix(h, i)
	}
}

// first returns the member with the lowest rank.
func (h *replicaHeap) first() (ranked, bool) {
	if len(h.list) == 0 {
		return ranked{}, false
	}
	return h.list[0], true
}

func (h *replicaHeap) remove(r *Replica) {
	if i := *h.index(r); i > 0 {
		heap.Remove(h, int(i-1))
	}
}
