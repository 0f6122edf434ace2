package erasure

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/metadata"
)

// maxMarks bounds the marks that wait for one topic.
const maxMarks = 32

// mark says that all records that were committed before a time lie below some offsets, one for each partition (erasure.E4).
type mark struct {
	Time time.Time `json:"time"`
	Ends []int64   `json:"ends"`
	// Starts are the log starts of that time. A mark without them asks only about compaction.
	Starts []int64 `json:"starts,omitempty"`
	// since is when the wait for these offsets began.
	since time.Time
}

func (m mark) sameOffsets(o mark) bool {
	return slices.Equal(m.Ends, o.Ends) && slices.Equal(m.Starts, o.Starts)
}

// ledger is the history of one topic. Its exported fields outlast a restart.
type ledger struct {
	// Proven is the newest mark that was shown to be erased, in the replicas with incarnations below Incarnations.
	Proven       mark  `json:"proven,omitzero"`
	Incarnations int64 `json:"incarnations,omitempty"`
	// Refuted is set if a copy has turned up since that may be older.
	Refuted bool `json:"refuted,omitempty"`
	// Since is when the oldest wait began that is not over, or zero.
	Since time.Time `json:"since,omitzero"`

	// checked is set once this process has compared Proven with all replicas.
	checked bool
	// searchedEpoch is the broker epoch up to which all brokers have been searched since their start. unsearched is set while a later one
	// runs, because its disks may come from a snapshot.
	searchedEpoch int64
	unsearched    bool
	// orphaned is set from when a tier has an orphan below Proven until a survey shows Proven again.
	orphaned bool
	// waiting are the marks after Proven, oldest first.
	waiting []mark
}

// time returns the erasure time, or zero.
func (l *ledger) time() time.Time {
	if l.Refuted || l.orphaned || l.unsearched || !l.checked {
		return time.Time{}
	}
	return l.Proven.Time
}

// observe adds the log ends of a survey, and looks for what contradicts the erasure time.
func (l *ledger) observe(v *survey, img *metadata.Image) {
	l.noteSearched(v, img)
	ends, complete := v.ends(img)
	l.checked, l.Refuted = l.checked || complete, l.Refuted || l.contradicts(v)
	l.orphaned = l.orphaned && !v.shows(l.Proven) ||
		slices.ContainsFunc(v.logs, func(h heldLog) bool { return h.OrphanAt != nil && *h.OrphanAt < h.among(l.Proven.Ends) })
	if l.Since.IsZero() {
		l.Since = v.began
	}
	if !complete || v.began.IsZero() {
		return
	}
	m := mark{Time: v.began, Ends: ends, Starts: v.starts(), since: v.began}
	if n := len(l.waiting); n > 0 && l.waiting[n-1].sameOffsets(m) {
		l.waiting[n-1].Time = v.began
		return
	}
	if l.waiting = append(l.waiting, m); len(l.waiting) > maxMarks {
		gap := func(i int) time.Duration { return l.waiting[i+1].Time.Sub(l.waiting[i-1].Time) }
		drop := 1
		for i := 2; i < maxMarks; i++ {
			if gap(i) < gap(drop) {
				drop = i
			}
		}
		l.waiting = slices.Delete(l.waiting, drop, drop+1)
	}
}

func (l *ledger) noteSearched(v *survey, img *metadata.Image) {
	newest, all := l.searchedEpoch, true
	l.unsearched = false
	for b := range img.Brokers() {
		if newest = max(newest, b.Epoch); b.Epoch > l.searchedEpoch && !v.covers(b.ID) {
			all, l.unsearched = false, l.unsearched || !b.Fenced
		}
	}
	if all {
		l.searchedEpoch = newest
	}
}

// contradicts reports a copy of unknown age, or a replica that has gone back, as on a disk from a snapshot.
func (l *ledger) contradicts(v *survey) bool {
	return slices.ContainsFunc(v.general, func(o copies.Obstacle) bool { return o.Kind == copies.KindKept }) ||
		slices.ContainsFunc(v.logs, func(h heldLog) bool {
			behind := min(h.Clean, h.Reached.Erased) < h.among(l.Proven.Ends) || h.Reached.Gone < h.among(l.Proven.Starts)
			return behind && !h.Tier && h.End >= 0 && v.topic.Partitions[h.Partition].Incarnation(h.broker) < l.Incarnations
		})
}

// shownBy returns the index of the newest waiting mark that both surveys show to be erased, or -1.
func (l *ledger) shownBy(first, second *survey) int {
	for i, m := range slices.Backward(l.waiting) {
		if first.shows(m) && second.shows(m) {
			return i
		}
	}
	return -1
}

// needsSecond reports whether a survey shows more than was proven before (erasure.E3). That of an idle topic does not.
func (l *ledger) needsSecond(v *survey) bool {
	if i := l.shownBy(v, v); i >= 0 {
		return l.Refuted || !l.waiting[i].sameOffsets(l.Proven)
	}
	return false
}

// prove moves the erasure time as far as two surveys allow.
func (l *ledger) prove(first, second *survey, img *metadata.Image) {
	i := l.shownBy(first, second)
	if i < 0 {
		return
	}
	l.Proven, l.Incarnations, l.Refuted, l.Since = l.waiting[i], img.NextIncarnation(), false, time.Time{}
	l.orphaned = false
	if l.waiting = slices.Delete(l.waiting, 0, i+1); len(l.waiting) > 0 {
		l.Since = l.waiting[0].since
	}
}

// next returns the offsets that the erasure time waits for first. The log ends of a busy topic always wait for compaction, which would
// hide what is really in the way. A mark beyond them is from before a truncation.
func (l *ledger) next(ends, starts []int64) mark {
	for _, m := range l.waiting {
		fits := len(m.Ends) <= len(ends)
		for p := 0; fits && p < len(m.Ends); p++ {
			fits = m.Ends[p] <= ends[p] && m.Starts[p] <= starts[p]
		}
		if fits {
			return m
		}
	}
	return mark{Ends: ends, Starts: starts}
}
