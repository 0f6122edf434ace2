package coord

// Removed says that the tombstones below an offset were released for removal. Times are in Unix milliseconds.
type Removed struct {
	Below, ReleasedMs int64
	// ExposedMs is the time after which a group that begins to read cannot see a value that those tombstones delete.
	ExposedMs int64
}

// Reading is what a coordinator stores beside a group's offset to know whether the group has missed tombstones. It is
// zero for a group that has long kept up. Times are in Unix milliseconds, and 0 means none.
type Reading struct {
	// BeganMs is the time of the group's first commit, as long as that matters.
	BeganMs int64
	// CheckedMs is the time of the release that the group was last compared with, as long as the group is behind it.
	CheckedMs int64
	// MissedMs is when the group last missed tombstones. MissedFrom is where it stood the first time.
	MissedMs, MissedFrom int64
	// LateMs is when the group last advanced over tombstones that were overdue, but not known to be released. LateFrom is
	// where it stood the first time.
	LateMs, LateFrom int64
}

// Judge compares a group that stands at an offset with a release. Doing so again changes nothing, so the result need
// not be stored until the group moves.
func (g GroupRules) Judge(r Reading, offset int64, gone Removed) Reading {
	if offset <= 0 || gone.ReleasedMs == r.CheckedMs { // a group at offset 0 has applied nothing
		return r
	}
	if r.LateMs != 0 && r.LateMs >= gone.ReleasedMs { // mutant: G12
		offset = min(offset, r.LateFrom)
	} else {
		r.LateMs, r.LateFrom = 0, 0
	}
	if offset >= gone.Below {
		return r
	}
	r.CheckedMs = gone.ReleasedMs
	if r.BeganMs < gone.ExposedMs { // mutant: G11
		if r.MissedMs == 0 {
			r.MissedFrom = offset
		}
		r.MissedMs = gone.ReleasedMs
	}
	return r
}

// Commit is a group's move from one offset to another. A negative offset is none.
type Commit struct {
	From, To, NowMs int64
	// Late is set if a tombstone at or above From is past the group's deadline. It may be gone by a release that the
	// coordinator has not heard of yet (G12).
	Late bool
}

// Committed returns the Reading to store with a new offset (G10). A group that returns to offset 0 starts afresh.
func (g GroupRules) Committed(r Reading, c Commit, gone Removed) Reading {
	switch {
	case c.To <= 0: // mutant: G10
		return Reading{}
	case c.From <= 0:
		r = Reading{BeganMs: c.NowMs}
	default:
		r = g.Judge(r, c.From, gone)
		if c.Late && c.To > c.From {
			if r.LateMs == 0 {
				r.LateFrom = c.From
			}
			r.LateMs = c.NowMs
		}
	}
	if r.CheckedMs = 0; c.To < gone.Below || r.LateMs != 0 {
		r.CheckedMs = gone.ReleasedMs
	}
	if r.BeganMs < gone.ExposedMs {
		r.BeganMs = 0
	}
	return r
}

// ExposedUntil estimates Removed.ExposedMs for a tombstone from its delete horizon. The value went when the horizon was
// set, a whole retention earlier. Half of that is allowed for the time from a group's first read to its first commit.
func ExposedUntil(dueMs, retentionMs int64) int64 { return dueMs - retentionMs/2 }
