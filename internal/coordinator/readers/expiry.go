package readers

import (
	"cmp"
	"slices"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
)

// MayExpire reports whether an offset that has outlived its retention may go. It stays while the topic names its group, and until its
// miss is in the metadata (readers.D4). The topic must be in img.
func (t *Tracker) MayExpire(img *metadata.Image, p Position) bool {
	if t == nil || p.Offset < 0 || !img.Policy().Permits {
		return true
	}
	policy, removal := t.policy(img, p.Topic), cmp.Or(img.Removal(p.PartitionID), &metadata.Removal{})
	p.Reading = compare(img, &p, removal)
	if policy.keepsOffset(&p, removal, time.Now().UnixMilli()) {
		return false
	}
	miss := p.miss()
	if miss.Grade <= reading.Possible || policy.ignores(p.Group) {
		return true
	}
	if stored := img.ReaderNote(p.noteKey()); stored.Miss.Grade >= miss.Grade {
		return true
	}
	t.service.clients.Outbox.Put(reading.Note{Key: p.noteKey(), Miss: miss})
	// Abandoned groups would pile up in the coordinator if they waited for room in the metadata. The log has their misses.
	return miss.Grade == reading.Dormant && isRecent(t.service.droppedDormantMs.Load(), droppedWarning)
}

// keepsOffset reports whether a hold needs an offset. Coordinators do not know of tombstones that are not compacted yet, so a named
// group keeps its offset without any. That does not go for '*', under which no offset would ever expire.
func (p policy) keepsOffset(at *Position, removal *metadata.Removal, nowMs int64) bool {
	horizonMs, unread := coord.FirstDue(removal.Upcoming, at.Offset)
	overrun := at.Offset < removal.Below && (p.timeout >= 0 || at.miss().Grade > reading.Possible)
	timedOut := unread && p.timeout >= 0 && p.holdEndMs(horizonMs) <= nowMs
	if overrun || timedOut || !p.holds(at.Group) {
		return false
	}
	named := slices.DeleteFunc(slices.Clone(p.groups), func(pattern string) bool { return pattern == "*" })
	return unread || coord.Matches(named, at.Group)
}
