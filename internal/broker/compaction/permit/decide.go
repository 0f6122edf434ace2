package permit

import (
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/metadata"
)

// allGroups is the pattern that every group matches.
var allGroups = []string{"*"}

// due says how far a permit could go now.
type due struct {
	// free is the offset below which no group has a say, and ifGroupsAgree the one below which only the groups of the next question do.
	free, ifGroupsAgree int64
	// onlyNamed is set if those are the groups in compaction.coordination.groups. Otherwise they are all groups.
	onlyNamed bool
}

func (d due) needsQuestion() bool { return d.ifGroupsAgree > d.free }

// dueNow decides how far a permit could go. It also returns the search that the next decision needs; see dueEnd.
//
// Say that delete.retention.ms is one day, and that the tombstones at the offsets 63 and 90 no longer stay for readers. The delete horizon
// of the first was ten days ago, and that of the second one day ago:
//
//	the topic names                       free          ifGroupsAgree
//	no group                              64            91, if all groups agree
//	a group                               as before     64, if that group agrees; the next decision then goes on as in the first row
//	a group, with a timeout of one hour   91            91
//
// The timeout is compaction.coordination.group.timeout.ms, and is negative by default, which means never. It keeps a named group that is
// abandoned from holding tombstones for ever.
func dueNow(t *Tombstones, f *Facts, s search) (due, search) {
	if f.untracked {
		below := firstPermit(t, f)
		return due{free: below, ifGroupsAgree: below}, s
	}
	nowMs, floor := f.now.UnixMilli(), f.floor()
	keeping := coord.Keep(t.KeepFacts(f.config, floor), nowMs)
	end, s := dueEnd(t, floor, min(t.limit(), keeping.Below), nowMs, s)
	free := min(end, max(floor, keeping.NamedGroupsFrom))
	if named := min(end, keeping.AllGroupsFrom); named > free {
		return due{free: free, ifGroupsAgree: named, onlyNamed: true}, s
	}
	return due{free: free, ifGroupsAgree: end}, s
}

// firstPermit returns the offset for the first record of an untracked partition. Tombstones may be gone up to the first one that is
// still there, so the record says that, and permits no further removal.
func firstPermit(t *Tombstones, f *Facts) int64 {
	below := t.CleanUpTo
	if len(t.Runs) > 0 {
		below = t.First
	}
	if f.recorded != nil {
		below = max(below, min(f.recorded.Below, t.CleanUpTo))
	}
	return max(below, f.logStart)
}

// nextDue returns when time alone changes the result of dueNow, or zero.
func nextDue(t *Tombstones, f *Facts) (next time.Time) {
	if ms, ok := nextUnwanted(t, f); ok {
		next = time.UnixMilli(ms)
	}
	if ms, ok := t.KeepFacts(f.config, f.floor()).NextChange(f.now.UnixMilli()); ok {
		next = f.sooner(next, time.UnixMilli(ms))
	}
	return next
}

// nextUnwanted returns when the readers' time ends for the next tombstones that do not stay longer. It returns false if there are none.
func nextUnwanted(t *Tombstones, f *Facts) (dueMs int64, ok bool) {
	below := coord.Keep(t.KeepFacts(f.config, f.floor()), f.now.UnixMilli()).Below
	return coord.NextDue(coord.Between(t.Runs, max(t.First, f.floor()), below), f.now.UnixMilli())
}

// recordFor returns the record that permits the removal of the tombstones below an offset, and whether it is worth writing. The record
// also says where the other tombstones end, so that coordinators and replicas know which readers have some left to read.
func recordFor(t *Tombstones, f *Facts, leaderEpoch int32, below int64) (next metadata.Removal, worthWriting bool) {
	var old metadata.Removal
	if f.recorded != nil {
		old = *f.recorded
	}
	next = metadata.Removal{
		Below: below, LeaderEpoch: leaderEpoch, ReleasedMs: old.ReleasedMs, ExposedMs: old.ExposedMs,
		Upcoming: firstAndLast(coord.Above(t.Horizons, below)),
	}
	if f.keepsRequests {
		next.RemoveBelow, next.ErasedBelow = t.Requests.RemoveBelow, t.Requests.ErasedBelow
	}
	switch {
	case f.untracked: // Before its first pass, a log does not show what an earlier leader has removed.
		return next, t.CleanUpTo > 0 || below > 0
	case below > f.permitted:
		next.ReleasedMs = f.now.UnixMilli()
		next.ExposedMs = max(old.ExposedMs, exposedUntil(t, f, below))
		return next, true
	}
	// Each replica sets its own delete horizons, and an election should not rewrite the records of all partitions for those.
	return next, below != old.Below || next.CompactedBelow() != old.CompactedBelow() || hasNewRequests(t, f)
}

func firstAndLast(runs []coord.Run) []coord.Run {
	if len(runs) <= 2 {
		return runs
	}
	return []coord.Run{runs[0], runs[len(runs)-1]}
}

// hasNewRequests reports whether the metadata lack a request of a client that matters.
func hasNewRequests(t *Tombstones, f *Facts) bool {
	var stored coord.Requests
	if f.recorded != nil {
		stored = requestsIn(f.recorded)
	}
	return f.keepsRequests && t.Requests != stored && len(coord.Above(t.Runs, f.floor())) > 0
}

// exposedUntil returns the time after which a new reader could not see the values that the tombstones below an offset delete. A group
// that began later does not need those tombstones, and is not reported for missing them (G11).
func exposedUntil(t *Tombstones, f *Facts, below int64) int64 {
	nowMs := f.now.UnixMilli()
	if f.logStart > f.permitted || len(coord.Above(t.Runs, below-1)) == 0 { // The permit covers offsets that no run tells of.
		return nowMs
	}
	var ms int64
	for _, run := range coord.Above(t.Runs, f.permitted) {
		ms = max(ms, coord.ExposedUntil(run.DueMs, f.config.DeleteRetention.Milliseconds()))
		if run.End >= below {
			break
		}
	}
	return min(ms, nowMs)
}
