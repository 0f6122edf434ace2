package partition

import (
	"slices"
	"sort"

	"github.com/kbroker/kbroker/partition/segment"
)

// aborted collects the aborted transactions that overlap the read. It searches from the first segment until an entry
// proves that no more can follow.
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

// abortFree lists long runs of sealed segments without aborted transactions, in order. It is valid for one checks.shape.
type abortFree struct {
	shape uint32
	runs  []offsetRange
}

// longRun is the number of segments from which a run is worth remembering.
const longRun = 8

// skipAbortFree drops the leading segments that have no aborted transactions.
func (v *view) skipAbortFree(segs []*segment.Segment) ([]*segment.Segment, error) {
	if len(segs) == 0 {
		return nil, nil
	}
	shape := v.p.log.editCount()
	var runs []offsetRange
	if known := v.p.checks.abortFree.Load(); known != nil && known.shape == shape {
		runs = known.runs
	}
	run, looked := offsetRange{from: segs[0].Base()}, 0
	for ; len(segs) > 0; segs = segs[1:] {
		i := sort.Search(len(runs), func(i int) bool { return runs[i].to > segs[0].Base() })
		if i < len(runs) && runs[i].from <= segs[0].Base() {
			run.from = min(run.from, runs[i].from)
			segs = segs[sort.Search(len(segs)-1, func(j int) bool { return segs[j].Base() >= runs[i].to }):]
		}
		run.to = segs[0].Base() // the last one may be active, and is never part of a run
		v.use(segs[0])
		has, err := segs[0].HasAborted()
		if err != nil {
			return nil, err
		}
		if looked++; has {
			break
		}
	}
	if looked > longRun && !v.stale() {
		runs = slices.DeleteFunc(slices.Clone(runs), func(r offsetRange) bool {
			return r.to <= v.local || r.from < run.to && r.to > run.from
		})
		at := sort.Search(len(runs), func(i int) bool { return runs[i].from > run.from })
		v.p.checks.abortFree.Store(&abortFree{shape, slices.Insert(runs, at, run)})
	}
	return segs, nil
}

// CleanableBelow returns the offset up to which a damaged log may be compacted. ok is false if the log has no damage.
func (p *Partition) CleanableBelow() (offset int64, ok bool, err error) {
	list := p.Damage()
	if len(list) == 0 {
		return 0, false, nil
	}
	offset, err = p.history.settledBelow(list[0])
	return min(offset, p.log.From(list[0].From)[0].Base()), true, err
}
