package compaction

import (
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/admin"
)

// Tombstone is what a reader can find out about one tombstone.
type Tombstone struct {
	Offset int64
	// Horizon is the end of its delete.retention.ms. It is zero until a pass has met the tombstone.
	Horizon admin.Time
	// Last is set if no record follows it in its partition.
	Last bool
	// Tiered is set if its topic is known to be tiered.
	Tiered bool
}

// Wait is one thing that keeps a tombstone.
type Wait struct {
	// For is compaction, retention, replica, tier, readers, group, answer, record or unknown.
	For    string `json:"for"`
	Reason string `json:"reason"`
	// Until is when the wait ends, if that is known. For retention, a replica that has yet to compact moves it.
	Until admin.Time `json:"until,omitzero"`
}

// Waits lists all that keeps a tombstone, and is never empty. It explains the leader's coord.Decision from what the leader reports.
// p is nil if the leader could not be asked, and p.Unread if the coordinators could not.
func (t Tombstone) Waits(p *Partition, now time.Time) (waits []Wait) {
	if p == nil || len(p.Replicas) == 0 {
		return append(t.ownWaits(now), Wait{For: "unknown", Reason: "it may also wait for compaction, replicas or groups; the leader could " +
			"not be asked, which needs the permission DESCRIBE on the cluster"})
	}
	kept := t.keptWaits(p, now)
	for _, w := range p.readersWaits {
		if until := admin.TimeOf(w.UntilMs); w.From <= t.Offset && t.Offset < w.To && until.After(t.Horizon.Time) {
			t.Horizon = until
		}
	}
	switch {
	case p.Error != "":
		waits = append(waits, Wait{For: "compaction", Reason: "compaction has a problem: " + p.Error})
	case t.Offset < p.Replicas[0].CleanUpTo:
	case t.Offset >= p.CleanableUpTo:
		waits = append(waits, Wait{For: "compaction", Reason: fmt.Sprintf("compaction cannot go beyond offset %d yet (%s)", p.CleanableUpTo, p.Reason)})
	default:
		waits = append(waits, Wait{For: "compaction", Reason: "no pass of compaction has reached it yet"})
	}
	waits = slices.Concat(waits, t.ownWaits(now), t.copyWaits(p), kept, t.readerWaits(p, now))
	if len(waits) == 0 {
		return []Wait{{For: "compaction", Reason: "it is due, and the next pass of compaction can remove it"}}
	}
	return waits
}

func (t Tombstone) ownWaits(now time.Time) (waits []Wait) {
	switch {
	case t.Horizon.After(now):
		waits = append(waits, Wait{For: "retention", Reason: "delete.retention.ms gives slow consumers time to read it", Until: t.Horizon})
	case t.Horizon.IsZero() && !t.Tiered: // The limit of a tier includes that time.
		waits = append(waits, Wait{For: "retention", Reason: "delete.retention.ms begins only when compaction reaches it"})
	}
	if t.Last {
		waits = append(waits, Wait{For: "record", Reason: "it is the last record of its partition, which stays until another one is written"})
	}
	return waits
}

// keptWaits covers a tombstone that stays for consumers that are away.
func (t Tombstone) keptWaits(p *Partition, now time.Time) []Wait {
	if p.stay == nil || t.Offset < p.stay.KeptFrom || t.Offset >= p.Replicas[0].CleanUpTo {
		return nil
	}
	w := Wait{For: "readers", Reason: "it stays for consumers that are away while tombstones take little space, and until a later pass of compaction"}
	if until := admin.TimeOf(t.Horizon.UnixMilli() + p.stay.KeepMs); !t.Horizon.IsZero() && until.After(now) {
		w.Until = until
	}
	return []Wait{w}
}

func (t Tombstone) copyWaits(p *Partition) (waits []Wait) {
	if t.Offset < p.TombstonesBelow {
		return nil
	}
	if t.Tiered {
		return []Wait{{For: "tier", Reason: "the tier must be compacted past it, and then delete.retention.ms must pass"}}
	}
	for _, r := range p.Replicas[1:] {
		var state string
		if i := slices.IndexFunc(p.Waits, func(w ReplicaWait) bool { return w.Broker == r.Broker }); i >= 0 {
			state = "; it is " + p.Waits[i].State
		}
		if r.CleanUpTo < 0 {
			waits = append(waits, Wait{For: "replica", Reason: fmt.Sprintf("broker %d has not reported how far it has compacted%s", r.Broker, state)})
		} else if r.CleanUpTo <= t.Offset {
			waits = append(waits, Wait{For: "replica", Reason: fmt.Sprintf("broker %d has not compacted past it%s", r.Broker, state)})
		}
	}
	if len(waits) == 0 && t.Offset < p.Replicas[0].CleanUpTo {
		return []Wait{{For: "replica", Reason: fmt.Sprintf("the partition's copies so far allow removals only below offset %d", p.TombstonesBelow)}}
	}
	return waits
}

func (t Tombstone) readerWaits(p *Partition, now time.Time) (waits []Wait) {
	if p.SafeFrom < 0 || t.Offset < p.SafeFrom { // The cluster does not wait for groups, or the leader has released it.
		return nil
	}
	if p.Obstacle != "" {
		waits = append(waits, Wait{For: "answer", Reason: p.Obstacle})
	}
	if p.Unread != nil {
		for _, r := range p.Unread.Readers {
			if r.Held && r.Committed <= t.Offset && !r.Due.IsZero() && (r.Deadline.IsZero() || r.Deadline.After(now)) {
				waits = append(waits, Wait{For: "group", Reason: fmt.Sprintf("group %s has not read it", r.Group)})
			}
		}
	}
	if len(waits) == 0 && (p.Unread == nil || !p.Unread.Complete) {
		return []Wait{{For: "unknown", Reason: "it may wait for a group that could not be listed"}}
	}
	if len(waits) == 0 && p.WaitsForGroup() {
		return []Wait{{For: "group", Reason: "a group holds back the tombstones of this partition"}}
	}
	return waits
}
