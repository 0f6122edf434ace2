package sift

import (
	"slices"
	"sort"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rules"
)

// tally counts the tombstones, or the markers, that a sift leaves below an offset.
type tally struct {
	below int64
	sifts []rules.Sift
	// outdated are the manifest's spans below that offset, and later the others. Both are empty if everything is counted.
	outdated, later rules.Spans
	counted         rules.Spans
}

// recount returns the tally for a removal below a limit. It covers the spans that the removal changes.
func recount(spans rules.Spans, limit int64) tally {
	n := sort.Search(len(spans), func(i int) bool { return spans[i].First >= limit })
	t := tally{outdated: spans[:n], later: spans[n:]}
	if n > 0 {
		t.below = spans[n-1].Last + 1
	}
	return t
}

// covers reports whether an object has to be read for the recount.
func (t *tally) covers(o *manifest.Object) bool {
	return slices.ContainsFunc(t.outdated, func(s rules.Span) bool { return s.First < o.End && s.Last >= o.Base })
}

// extend adds a record to the spans of one object. A span stays within one sift, so that a removal reads only what it
// changes, and on one side of the tally's end.
func (t *tally) extend(spans rules.Spans, k cleaner.Kept) rules.Spans {
	border := int64(0)
	if k.Offset >= t.below {
		border = t.below
	}
	if i := sort.Search(len(t.sifts), func(i int) bool { return t.sifts[i].CleanUpTo > k.Offset }); i > 0 {
		border = max(border, t.sifts[i-1].CleanUpTo)
	}
	if n := len(spans); n == 0 || spans[n-1].Last < border {
		spans = append(spans, rules.Span{First: k.Offset})
	}
	last := &spans[len(spans)-1]
	last.Last, last.Count, last.Bytes = k.Offset, last.Count+1, last.Bytes+k.Bytes
	return spans
}

// splits reports whether the tally ends within one of the spans, which add cannot count then.
func (t *tally) splits(spans rules.Spans) bool {
	return slices.ContainsFunc(spans, func(s rules.Span) bool { return s.First < t.below && s.Last >= t.below })
}

// add counts the spans of the next object.
func (t *tally) add(spans rules.Spans) {
	for _, s := range spans {
		if s.Last < t.below {
			t.counted = append(t.counted, s)
		}
	}
}

func (t *tally) result() rules.Spans { return slices.Concat(t.counted, t.later).Bounded() }
