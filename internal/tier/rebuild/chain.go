package rebuild

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// link is the first step of the best chain from an offset to the end of the tier.
type link struct {
	from int64
	// object is nil for a hole, and next at the end.
	object *Found
	next   *link
	// missing counts the offsets in the holes of the chain.
	missing int64
}

// chain returns objects that cover as much as possible of the offsets from start up to end, without an overlap. Among equals it
// prefers the newer objects. So the output of an interrupted pass counts only where it replaces its sources completely.
func chain(candidates []*Found, start, end int64) (chosen []*Found) {
	bounds, beginning := []int64{start, end}, map[int64][]*Found{}
	for _, c := range candidates {
		if from := max(c.Base, start); c.End > from {
			bounds, beginning[from] = append(bounds, from, c.End), append(beginning[from], c)
		}
	}
	lists.Sort(bounds)
	bounds = slices.Compact(bounds)
	best := &link{from: end}
	links := map[int64]*link{end: best}
	for _, from := range slices.Backward(bounds[:len(bounds)-1]) {
		best = &link{from: from, next: best, missing: best.missing + best.from - from}
		for _, c := range beginning[from] {
			if l := (&link{from: from, object: c, next: links[c.End], missing: links[c.End].missing}); better(l, best) {
				best = l
			}
		}
		links[from] = best
	}
	for ; best != nil; best = best.next {
		if best.object != nil {
			chosen = append(chosen, best.object)
		}
	}
	return chosen
}

// better compares two chains from the same offset, up to where they meet.
func better(a, b *link) bool {
	if a.missing != b.missing {
		return a.missing < b.missing
	}
	var newestOfA, newestOfB uint64
	for a != b {
		if a.from <= b.from {
			newestOfA, a = max(newestOfA, a.serial()), a.next
		} else {
			newestOfB, b = max(newestOfB, b.serial()), b.next
		}
	}
	return newestOfA > newestOfB
}

func (l *link) serial() uint64 {
	if l.object == nil {
		return 0
	}
	return l.object.Serial()
}
