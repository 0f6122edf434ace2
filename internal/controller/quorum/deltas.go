package quorum

import "github.com/kbroker/kbroker/internal/metadata"

// deltaStack merges consecutive deltas. A merge costs as much as both deltas together, so adding each to one growing delta would
// take quadratic time. The stack merges only runs of equal length, like a binary counter. The zero value is empty.
type deltaStack []deltaRun

type deltaRun struct {
	delta  *metadata.Delta
	length int
}

func (s *deltaStack) push(d *metadata.Delta) {
	run := deltaRun{d, 1}
	for len(*s) > 0 && (*s)[len(*s)-1].length == run.length {
		run = deltaRun{s.pop().Merge(run.delta), 2 * run.length}
	}
	*s = append(*s, run)
}

func (s *deltaStack) pop() *metadata.Delta {
	last := len(*s) - 1
	d := (*s)[last].delta
	(*s)[last], *s = deltaRun{}, (*s)[:last]
	return d
}

// drain empties the stack and returns all its deltas as one, or nil.
func (s *deltaStack) drain() *metadata.Delta {
	if len(*s) == 0 {
		return nil
	}
	d := s.pop()
	for len(*s) > 0 {
		d = s.pop().Merge(d)
	}
	return d
}
