package partition

import (
	"slices"
	"sort"
	"sync/atomic"

	"github.com/kbroker/kbroker/partition/segment"
)

// aborted collects the aborted transactions that overlap the read. Their records are sent like all others, and the consumer drops them by
// this list. Each is in the transaction index of the segment that has its marker, which may be much later. So the search goes on until an
// entry shows that no transaction below the end of the read was still open.
func (v *view) aborted(segs []*segment.Segment, pos, end, upper, from int64, res *ReadResult) error {
	first, bounded := segs[0], pos >= end
	for more := true; more; segs = segs[1:] {
		var err error
		if segs, err = v.skipAbortFree(segs); err != nil || len(segs) == 0 {
			return err
		}
		if !bounded {
			at, err := first.OffsetUpperBound(pos)
			if err != nil {
				return err
			}
			upper, bounded = min(upper, at), true
		}
		err = segs[0].AbortedFrom(from, func(a segment.Aborted) bool {
			if a.FirstOffset < upper {
				res.Aborted = append(res.Aborted, AbortedTxn{a.ProducerID, a.FirstOffset}) // mutant: no-aborted-list
			}
			more = a.LastStableOffset < upper
			return more
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// abortFreeCache remembers long runs of sealed segments without aborted transactions. A marker may lie in any later segment, so a consumer
// that is a thousand segments behind would otherwise look at all of them in every read.
type abortFreeCache struct{ known atomic.Pointer[abortFreeRuns] }

// abortFreeRuns is immutable, and valid for one localLog.editCount. The runs are in order.
type abortFreeRuns struct {
	edits uint32
	runs  []offsetRange
}

func (c *abortFreeCache) load(edits uint32) []offsetRange {
	if known := c.known.Load(); known != nil && known.edits == edits {
		return known.runs
	}
	return nil
}

func (c *abortFreeCache) store(edits uint32, runs []offsetRange) {
	c.known.Store(&abortFreeRuns{edits, runs})
}

// longRun is the number of segments from which a run is worth remembering.
const longRun = 8

// skipAbortFree drops the leading segments that have no aborted transactions.
func (v *view) skipAbortFree(segs []*segment.Segment) ([]*segment.Segment, error) {
	if len(segs) == 0 {
		return nil, nil
	}
	edits := v.p.log.editCount()
	runs := v.p.abortFree.load(edits)
	run, looked := offsetRange{from: segs[0].Base()}, 0
	for ; len(segs) > 0; segs = segs[1:] {
		i := sort.Search(len(runs), func(i int) bool { return runs[i].to > segs[0].Base() })
		if i < len(runs) && runs[i].from <= segs[0].Base() {
			run.from = min(run.from, runs[i].from)
			segs = segs[sort.Search(len(segs)-1, func(j int) bool { return segs[j].Base() >= runs[i].to }):]
		}
		run.to = segs[0].Base() // The last one may be active, and is never part of a run.
		v.use(segs[0])
		has, err := segs[0].HasAborted()
		if err != nil {
			return nil, err
		}
		looked++
		if has {
			break
		}
	}
	if looked > longRun && !v.stale() {
		runs = slices.DeleteFunc(slices.Clone(runs), func(r offsetRange) bool {
			return r.to <= v.local || (r.from < run.to && r.to > run.from)
		})
		at := sort.Search(len(runs), func(i int) bool { return runs[i].from > run.from })
		v.p.abortFree.store(edits, slices.Insert(runs, at, run))
	}
	return segs, nil
}
