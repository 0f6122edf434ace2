package coord

// A topic waits only for the groups that it names. Any other group can miss a tombstone, and this file finds out which have.
//
// Say that a group has read k=old at offset 40, and stands at 50 when a permit lets the tombstone at 63 go. The group will keep k for ever,
// and nothing in the log shows that. But its coordinator sees the permit, and compares it with the group's offset. The group's next commit
// stores the result, or the report would vanish as soon as the group has caught up.

// Removed is a permit, as a coordinator sees it in the metadata. Times are in Unix milliseconds.
type Removed struct {
	// Below is the offset below which tombstones may be gone, and ReleasedMs the time of the permit.
	Below, ReleasedMs int64
	// ExposedMs is the time after which a group that begins to read cannot see a value that those tombstones delete.
	ExposedMs int64
	// PreviousMs is the time of the permit before this one, or 0.
	PreviousMs int64
}

// Reading is what a coordinator stores beside a group's offset to know whether the group has missed tombstones. It is
// zero for a group that has long kept up. Times are in Unix milliseconds, and 0 means none.
type Reading struct {
	// BeganMs is the time of the group's first commit, as long as that matters.
	BeganMs int64
	// CheckedMs is the time of the permit that the group was last compared with, as long as the group is behind it.
	CheckedMs int64
	// MissedMs is when the group last missed tombstones. MissedFrom is where it stood the first time.
	MissedMs, MissedFrom int64
	// LateMs is when the group last advanced over tombstones that were overdue, but not known to have a permit. LateFrom
	// is where it stood the first time.
	LateMs, LateFrom int64
	// Floor is the offset after the last tombstone that was compacted when the group began or rewound, while it is below that.
	Floor int64
	// RewoundMs is when the group went back from the offset RewoundFrom, while it is below that.
	RewoundMs, RewoundFrom int64
	// Doubtful is set if every miss may have been harmless. Resumed is set once the group has advanced after one that was not.
	Doubtful, Resumed bool
}

// Judge compares a group that stands at an offset with a permit. Doing so again changes nothing, so the result need
// not be stored until the group moves.
func (g GroupRules) Judge(r Reading, offset int64, gone Removed) Reading {
	// A group at offset 0 has read no value yet, so it needs no tombstone.
	if offset <= 0 || gone.ReleasedMs == r.CheckedMs {
		return r
	}
	sure := max(offset, r.Floor) < gone.Below

	// A coordinator hears of a permit after a delay. If the group has committed past overdue tombstones meanwhile, it may have found them
	// gone, so it is judged by where it stood before (G12). A permit that it was never compared with may have come before that commit too.
	overlooked := gone.PreviousMs != 0 && gone.PreviousMs != r.CheckedMs
	if r.LateMs != 0 && (r.LateMs >= gone.ReleasedMs || overlooked) { // mutant: G12
		offset = min(offset, r.LateFrom)
		r.CheckedMs = gone.ReleasedMs
	} else {
		r.LateMs, r.LateFrom = 0, 0
	}
	if offset >= gone.Below {
		return r
	}
	r.CheckedMs = gone.ReleasedMs

	// The group had applied these tombstones, and has gone back only after their values were gone.
	if r.LateMs == 0 && gone.Below <= r.RewoundFrom && r.RewoundMs >= gone.ExposedMs {
		return r
	}
	// A group that began after the values were gone has never seen them (G11).
	if r.BeganMs < gone.ExposedMs { // mutant: G11
		r.miss(offset, gone.ReleasedMs, sure)
	}
	return r
}

// miss records a miss. A doubtful one adds nothing to a sure one.
func (r *Reading) miss(offset, atMs int64, sure bool) {
	if r.MissedMs == 0 || (r.Doubtful && sure) {
		r.MissedFrom, r.Doubtful = offset, !sure
	}
	if sure || r.Doubtful {
		r.MissedMs = atMs
	}
}

// move records where a commit goes. A group that rewinds instead of resuming after a miss is probably filling an empty copy.
func (r *Reading) move(c Commit) {
	switch {
	case c.To > c.From:
		r.Resumed = r.MissedMs != 0 && !r.Doubtful
		if c.Late {
			if r.LateMs == 0 || c.From < r.LateFrom {
				r.LateFrom = c.From
			}
			r.LateMs = c.NowMs
		}
	case c.To < c.From:
		r.Floor = c.CompactedBelow
		r.Doubtful = r.MissedMs != 0 && !r.Resumed
		if r.RewoundMs == 0 {
			r.RewoundMs, r.RewoundFrom = c.NowMs, c.From
		}
	}
}

// Commit is a group's move from one offset to another. A negative offset is none.
type Commit struct {
	From, To, NowMs int64
	// Late is set if a tombstone at or above From is past the group's deadline. It may be gone by a permit that the
	// coordinator has not heard of yet (G12).
	Late bool
	// CompactedBelow is the offset after the last tombstone that the leader has compacted.
	CompactedBelow int64
}

// Committed returns the Reading to store with a new offset (G10). A group that returns to offset 0 starts afresh.
func (g GroupRules) Committed(r Reading, c Commit, gone Removed) Reading {
	switch {
	case c.To <= 0: // mutant: G10
		return Reading{}
	case c.From <= 0:
		r = Reading{BeganMs: c.NowMs, Floor: c.CompactedBelow}
	default:
		r = g.Judge(r, c.From, gone)
		r.move(c)
	}
	// What no longer matters is cleared, so that a group which keeps up stores nothing.
	if c.To >= r.Floor {
		r.Floor = 0
	}
	if c.To >= r.RewoundFrom {
		r.RewoundMs, r.RewoundFrom = 0, 0
	}
	r.CheckedMs = 0
	if c.To < gone.Below || r.LateMs != 0 {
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
