package coord

import (
	"slices"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Run stands for consecutive tombstones with one delete horizon. Lists of runs ascend by offset.
//
// A leader needs to know which tombstones are due in order to give a permit, and a log can have millions. But one pass gives the same horizon
// to all that it meets. So if Monday's pass has met tombstones at the offsets 10 and 63, and Tuesday's one at 90, two runs describe them:
// {End: 64, due on Tuesday} and {End: 91, due on Wednesday}.
type Run = model.TombstoneRun

// Above returns the runs that have a tombstone at or above an offset.
func Above(runs []Run, from int64) []Run {
	for len(runs) > 0 && runs[0].End <= from {
		runs = runs[1:]
	}
	return runs
}

// Between returns the runs that may have a tombstone in the offsets [from, to).
func Between(runs []Run, from, to int64) []Run {
	if from >= to {
		return nil
	}
	runs = Above(runs, from)
	return runs[:min(len(runs)-len(Above(runs, to-1))+1, len(runs))]
}

// FirstDue returns the earliest horizon of the tombstones at or above an offset. It returns false if there are none.
func FirstDue(runs []Run, from int64) (dueMs int64, ok bool) {
	for _, r := range runs {
		if r.End > from && (!ok || r.DueMs < dueMs) {
			dueMs, ok = r.DueMs, true
		}
	}
	return dueMs, ok
}

// NextDue returns the earliest horizon after a time. It returns false if there is none.
func NextDue(runs []Run, afterMs int64) (dueMs int64, ok bool) {
	for _, r := range runs {
		if r.DueMs > afterMs && (!ok || r.DueMs < dueMs) {
			dueMs, ok = r.DueMs, true
		}
	}
	return dueMs, ok
}

// DueEnd returns the end of the last run that is due at a time and ends at or below a limit, or from if there is none.
// The runs begin at from. cut reports that the limit lies inside a run that is due. That run begins at cutFrom.
func DueEnd(runs []Run, from, limit, nowMs int64) (end, cutFrom int64, cut bool) {
	end, cutFrom = from, from
	for _, r := range runs {
		if r.End > limit {
			return end, cutFrom, cutFrom < limit && r.DueMs <= nowMs
		}
		if r.DueMs <= nowMs {
			end = r.End
		}
		cutFrom = r.End
	}
	return end, cutFrom, false
}

// Postpone returns runs that are not due before the readers' time has ended for all their tombstones below a limit. first is the offset
// of the first tombstone. The runs above the limit keep their horizons.
func (f *ReaderFacts) Postpone(runs []Run, first, limit int64) []Run {
	runs = slices.Clone(runs)
	for i := 0; i < len(runs) && first < limit; i++ {
		if endMs, ok := f.TombstoneExpiry(min(runs[i].End, limit) - 1); ok {
			runs[i].DueMs = max(runs[i].DueMs, endMs)
		}
		first = runs[i].End
	}
	return runs
}

// Thin merges neighbors until at most n runs are left, which must be two or more. A merged run is due when its last part is.
//
// It merges the runs whose horizons lie in the same interval, and doubles the intervals until that is enough. They are aligned, so a
// list that is thinned again and again ends as if that had happened once, and no horizon moves by more than one interval.
func Thin(runs []Run, n int) []Run {
	for shift := 1; len(runs) > n; shift++ {
		var merged []Run
		for _, r := range runs {
			if last := len(merged) - 1; last >= 0 && uint64(merged[last].DueMs)>>shift == uint64(r.DueMs)>>shift {
				merged[last] = Run{End: r.End, DueMs: max(merged[last].DueMs, r.DueMs)}
			} else {
				merged = append(merged, r)
			}
		}
		runs = merged
	}
	return runs
}
