package readers

import (
	"iter"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

var rules coord.GroupRules

// Key names one group in one partition.
type Key struct {
	Group string
	model.PartitionID
}

// Position is a group's committed offset, or the start offset of a share group. A negative offset is none.
type Position struct {
	Key
	Offset  int64
	Reading coord.Reading
	// Pending is set if the offset belongs to an open transaction.
	Pending bool
}

func (k Key) noteKey() reading.Key {
	return reading.Key{PartitionID: k.PartitionID, Reader: reading.Reader{Name: k.Group}}
}

// miss grades what the group has missed.
func (p *Position) miss() reading.Miss {
	m := reading.Miss{Grade: reading.Dormant, Offset: p.Reading.MissedFrom, AtMs: p.Reading.MissedMs}
	switch {
	case m.AtMs == 0:
		m.Grade = reading.None
	case p.Reading.Doubtful:
		m.Grade = reading.Possible
	case p.Reading.Resumed || p.Offset > m.Offset: // Offsets that release 0.3.0 has stored lack the flag.
		m.Grade = reading.Stale
	}
	return m
}

// compare returns a group's Reading after a release, without the misses that an operator has acknowledged.
func compare(img *metadata.Image, p *Position, removal *metadata.Removal) coord.Reading {
	forgive := func(r coord.Reading) coord.Reading {
		if r.MissedMs != 0 && r.MissedMs <= img.ReaderNote(p.noteKey()).AcknowledgedMs {
			r.MissedMs, r.MissedFrom, r.Doubtful, r.Resumed = 0, 0, false, false
		}
		return r
	}
	return forgive(rules.Judge(forgive(p.Reading), p.Offset, removed(removal)))
}

// Topics is a set of topics. Nil stands for all.
type Topics map[model.UUID]bool

// Has reports whether a topic is in the set.
func (t Topics) Has(id model.UUID) bool { return t == nil || t[id] }

// Store holds the positions of one shard.
type Store interface {
	// Positions iterates over the positions in some topics, in no particular order.
	Positions(img *metadata.Image, topics Topics) iter.Seq[Position]
	// Remember replaces the Reading of a committed position in memory. The group's next commit stores it.
	Remember(img *metadata.Image, k Key, r coord.Reading)
}

// Tracker follows the groups of one shard. It is not safe for concurrent use. A nil Tracker follows nothing.
type Tracker struct {
	service *Service
	store   Store
	// watched has the partitions whose leaders wait for a group, by group.
	watched map[string]map[model.PartitionID]struct{}
	// members is nil for share groups. watchedBeginners are the watched groups that have no offset.
	members          Members
	watchedBeginners map[Key]struct{}
	// recent is the last policy that was looked up, because a commit has the partitions of a topic in a row.
	recent struct {
		cache       *policyCache
		imageOffset int64
		topic       model.UUID
		policy      policy
	}
}

// NewTracker returns the tracker for a new shard, or nil if s is nil.
func (s *Service) NewTracker(store Store) *Tracker {
	if s == nil {
		return nil
	}
	return &Tracker{service: s, store: store, watched: map[string]map[model.PartitionID]struct{}{}, watchedBeginners: map[Key]struct{}{}}
}

// Loaded must be called after the shard's log was replayed. It finds the misses from the time without a coordinator.
func (t *Tracker) Loaded() {
	if t != nil {
		t.judge(nil)
	}
}

// Unloaded makes the waiting leaders ask again (readers.D2).
func (t *Tracker) Unloaded() {
	if t == nil {
		return
	}
	for _, partitions := range t.watched {
		for id := range partitions {
			t.service.tellLeaders(id)
		}
	}
}

// Watching reports whether the store has to call Moved for a group.
func (t *Tracker) Watching(group string) bool { return t != nil && t.watched[group] != nil }

// Moved reports that a committed or pending offset has changed or is gone.
func (t *Tracker) Moved(k Key) {
	partitions := t.watched[k.Group]
	if _, ok := partitions[k.PartitionID]; ok {
		if delete(partitions, k.PartitionID); len(partitions) == 0 {
			delete(t.watched, k.Group)
		}
		t.service.tellLeaders(k.PartitionID)
	}
}

// Commit returns the Reading to store when a group moves from a position to an offset. removal is the partition's in img.
func (t *Tracker) Commit(img *metadata.Image, removal *metadata.Removal, from *Position, to int64, now time.Time) coord.Reading {
	if t == nil || removal == nil {
		if to <= 0 {
			return coord.Reading{}
		}
		return from.Reading
	}
	c := coord.Commit{From: from.Offset, To: to, NowMs: now.UnixMilli(), CompactedBelow: removal.CompactedBelow()}
	if oldestMs, found := coord.FirstDue(removal.Upcoming, 0); found && from.Offset < c.CompactedBelow && oldestMs <= c.NowMs {
		p := t.policy(img, from.Topic)
		c.Late = !p.holds(from.Group) || (p.timeout >= 0 && p.holdEndMs(oldestMs) <= c.NowMs)
	}
	next := rules.Committed(compare(img, from, removal), c, removed(removal))
	if to >= c.CompactedBelow {
		next.BeganMs = 0 // the tombstones ahead are not compacted yet, so the group is no newcomer to any of them
	}
	t.noteMiss(from, next)
	return next
}

func (t *Tracker) policy(img *metadata.Image, topic model.UUID) *policy {
	r, cache := &t.recent, t.service.policies.Load()
	if r.cache != cache || r.topic != topic || r.imageOffset != img.Offset() {
		r.cache, r.imageOffset, r.topic, r.policy = cache, img.Offset(), topic, t.service.policy(img, topic)
	}
	return &r.policy
}

func removed(r *metadata.Removal) coord.Removed {
	return coord.Removed{Below: r.Below, ReleasedMs: r.ReleasedMs, ExposedMs: r.ExposedMs, PreviousMs: r.PreviousMs}
}

func (t *Tracker) noteMiss(p *Position, next coord.Reading) {
	if (p.Reading.MissedMs == 0 || p.Reading.Doubtful) && next.MissedMs != 0 && !next.Doubtful {
		t.service.noteMiss(p.Key)
	}
}

// judged visits the committed positions in partitions that have a Removal, after comparing them with it.
func (t *Tracker) judged(img *metadata.Image, topics Topics, visit func(Position, *metadata.Removal)) {
	if !img.HasRemovals() {
		return
	}
	for p := range t.store.Positions(img, topics) {
		removal := img.Removal(p.PartitionID)
		if removal == nil || p.Pending || p.Offset < 0 {
			continue
		}
		if next := compare(img, &p, removal); next != p.Reading {
			t.noteMiss(&p, next)
			t.store.Remember(img, p.Key, next)
			p.Reading = next
		}
		visit(p, removal)
	}
}

func (t *Tracker) judge(topics Topics) {
	t.judged(t.service.o.Image(), topics, func(Position, *metadata.Removal) {})
}

// describe lists the named groups that have tombstones left to read, and all that have missed some. groups is sorted, or empty for all.
func (t *Tracker) describe(topics Topics, groups []string) (out []private.Reader) {
	img, nowMs := t.service.o.Image(), time.Now().UnixMilli()
	t.judged(img, topics, func(p Position, removal *metadata.Removal) {
		if !isSelected(groups, p.Group) {
			return
		}
		// A group may have come back after its offset had expired. It must be listed with its offset, and addNotes adds the old miss.
		returned := t.service.reports(img, img.ReaderNote(p.noteKey()), nowMs)
		due, unread := coord.FirstDue(removal.Upcoming, p.Offset)
		if !unread && p.Reading.MissedMs == 0 && !returned {
			return
		}
		policy := t.service.policy(img, p.Topic)
		r := private.Reader{Group: p.Group, Topic: img.TopicByID(p.Topic).Name, Partition: p.Partition, Offset: p.Offset,
			Held: policy.holds(p.Group)}
		if miss := p.miss(); !policy.ignores(p.Group) {
			r.Grade, r.MissedMs, r.MissedFrom = miss.Grade, miss.AtMs, miss.Offset
		}
		if r.Held && unread {
			// The record has only the first and the last horizon, and the group must not be promised more time than it has.
			r.DueMs, r.DeadlineMs = due, policy.holdEndMs(removal.Upcoming[0].DueMs)
		}
		if r.DueMs != 0 || r.MissedMs != 0 || returned {
			out = append(out, r)
		}
	})
	return out
}

// question is a leader's wish to remove the tombstones of a partition below an offset.
type question struct {
	groups []string
	below  int64
}

// holder is the slowest of the groups that a partition waits for.
type holder struct {
	group  string
	offset int64
}

// answer finds the partitions in which a group needs some of those tombstones, and watches the slowest such group.
func (t *Tracker) answer(img *metadata.Image, topics Topics, questions map[model.PartitionID]question) map[model.PartitionID]holder {
	slowest, held := holders{}, map[model.UUID][]string{}
	count := func(k Key, at int64) {
		q := questions[k.PartitionID]
		if at >= q.below || !coord.Matches(q.groups, k.Group) {
			return
		}
		if p := t.policy(img, k.Topic); p.ignores(k.Group) && !p.holds(k.Group) {
			return
		}
		if h, ok := slowest[k.PartitionID]; !ok || at < h.offset || at == h.offset && k.Group < h.group {
			slowest[k.PartitionID] = holder{k.Group, at}
		}
	}
	for p := range t.store.Positions(img, topics) {
		count(p.Key, rules.HoldsFrom(p.Offset))
	}
	for id, q := range questions {
		held[id.Topic] = q.groups
	}
	for _, k := range t.beginners(img, held) {
		if count(k, 0); slowest[k.PartitionID].group == k.Group {
			t.watchedBeginners[k] = struct{}{}
			t.members.WatchMembers(time.Now())
		}
	}
	for id, h := range slowest {
		if t.watched[h.group] == nil {
			t.watched[h.group] = map[model.PartitionID]struct{}{}
		}
		t.watched[h.group][id] = struct{}{}
	}
	return slowest
}
