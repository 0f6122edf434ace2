package coord

import "math"

// Decide protects a consumer that reads the whole log within delete.retention.ms. But a cache, a search index or Kafka Streams can be away
// for much longer, and most of them have no group that a broker could ask. A tombstone takes a few dozen bytes, so it stays until somebody
// needs that space or asks for its removal.
//
// Say that delete.retention.ms is one day, and that the tombstone at offset 150 has its delete horizon on day 1:
//
//	the topic                                       the tombstone goes
//	is never written again                          never, as in Kafka (S1)
//	is busy, and its tombstones fit their room      after the first pass from day 31 on (S2, S4)
//	has more tombstones than that                   after the first pass from day 1 on, if it is among the oldest (S2)
//	    and a group has not read it                 when the group has, or on day 8 (S3, S5)
//	has max.compaction.lag.ms                       on day 1 (S6)
//	is compacted on request                         on day 1, unless a group holds it (S6)
//	has had that key erased                         on day 31, without a pass (S7)

const (
	// keepFactor and holdFactor are multiples of delete.retention.ms, so a topic that asks for seconds gets seconds.
	keepFactor = 30
	holdFactor = 7
	// maxExtensionMs bounds both, because the key of a tombstone can be personal data.
	maxExtensionMs = 30 * 24 * 60 * 60 * 1000
	// baseRoomBytes is four times the write buffer of a store in Kafka Streams. After a crash, a store resumes at its last flush, so the
	// half of the room that is left after an overflow still has the tombstones since then.
	baseRoomBytes = 64 << 20
)

// Room returns how many bytes of tombstones a partition keeps for readers. logBytes is the size of its log or its tier.
func Room(segmentBytes, logBytes int64) int64 {
	return max(min(baseRoomBytes, segmentBytes), logBytes/10)
}

// Span says that the tombstones in the offsets [First, End) take so many bytes.
type Span struct{ First, End, Bytes int64 }

// Requests are the offsets below which clients have asked for the removal of tombstones.
type Requests struct {
	// RemoveBelow comes from kbroker compaction run.
	RemoveBelow int64
	// ErasedBelow is the offset after the last tombstone of an erased key.
	ErasedBelow int64
}

// With returns the higher offsets of both.
func (r Requests) With(other Requests) Requests {
	return Requests{max(r.RemoveBelow, other.RemoveBelow), max(r.ErasedBelow, other.ErasedBelow)}
}

// Below leaves out the offsets from end on, which have other records after a truncation.
func (r Requests) Below(end int64) Requests {
	return Requests{min(r.RemoveBelow, end), min(r.ErasedBelow, end)}
}

// KeepFacts describe the tombstones in the compacted part of a user's topic. Times are in Unix milliseconds.
type KeepFacts struct {
	// Runs have their delete horizons, and Spans their sizes. Those below From do not count, because they are on their way out.
	Runs  []Run
	Spans []Span
	From  int64
	// WholeSpans is set if a span can only go as a whole, as in a tier.
	WholeSpans bool
	// RoomBytes is the result of Room.
	RoomBytes int64
	// LastPassMs is when a pass has last compacted new records, or 0 if that is not known.
	LastPassMs int64
	Requests   Requests

	// RetentionMs is delete.retention.ms. HasMaxLag is set if the topic has max.compaction.lag.ms.
	RetentionMs int64
	HasMaxLag   bool
	// NamesGroups is set if compaction.coordination.groups is not empty. TimeoutMs is compaction.coordination.group.timeout.ms, and is
	// negative if there is none.
	NamesGroups bool
	TimeoutMs   int64
}

// KeepMs returns how long after its horizon a tombstone stays if there is room.
func (f *KeepFacts) KeepMs() int64 { return f.extensionMs(keepFactor) }

// HoldMs returns how long after its horizon every group holds a tombstone.
func (f *KeepFacts) HoldMs() int64 {
	if f.TimeoutMs >= 0 {
		return min(f.extensionMs(holdFactor), f.TimeoutMs)
	}
	return f.extensionMs(holdFactor)
}

func (f *KeepFacts) extensionMs(factor int64) int64 {
	if f.HasMaxLag {
		return 0
	}
	return min(factor*min(f.RetentionMs, maxExtensionMs), maxExtensionMs)
}

// Keeping says which tombstones stay for readers. The others still wait for all that Decide names.
type Keeping struct {
	// Below is the offset from which tombstones stay, whatever the groups have read.
	Below int64
	// From AllGroupsFrom on, every group holds the tombstones that it has not read. From NamedGroupsFrom on, which is not higher, the
	// groups in compaction.coordination.groups do.
	AllGroupsFrom, NamedGroupsFrom int64
}

// Keep decides which tombstones stay for readers.
//
// Every time counts from the delete horizon, which stands in the log and never moves. The readers' time would not do, because on a busy
// topic the notes about old rises are soon forgotten, and a hold that counted from those would never end.
func Keep(f *KeepFacts, nowMs int64) Keeping {
	k := Keeping{Below: NoHold, AllGroupsFrom: NoHold}
	if !f.HasMaxLag { // mutant: S6
		k.Below = max(f.unwantedAtLastPass(), f.requested(nowMs))
	}
	if holdMs := f.HoldMs(); holdMs > 0 { // mutant: S3
		k.AllGroupsFrom = f.horizonsPassed(nowMs - holdMs) // mutant: S5
	}
	switch {
	case !f.NamesGroups:
		k.NamedGroupsFrom = k.AllGroupsFrom
	case f.TimeoutMs >= 0:
		k.NamedGroupsFrom = f.horizonsPassed(nowMs - f.TimeoutMs)
	}
	return k
}

// unwantedAtLastPass returns the end of the tombstones that are too old, or that take too much room.
//
// Only those count whose horizon had passed at the last pass, which are the ones that Kafka would have removed in it. Kafka keeps the others
// for as long as the topic is quiet, and readers that pause live on that (S1).
func (f *KeepFacts) unwantedAtLastPass() (below int64) {
	below = f.overflow()
	below = min(below, f.horizonsPassed(f.LastPassMs))            // mutant: S1
	below = max(below, f.horizonsPassed(f.LastPassMs-f.KeepMs())) // mutant: S4
	return below
}

// requested returns the end of the tombstones whose removal needs no other pass.
//
// An erasure does not hurry its tombstone. A cache that missed it would keep the person's whole value, where the log has only the key.
func (f *KeepFacts) requested(nowMs int64) (below int64) {
	below = f.Requests.RemoveBelow
	below = max(below, min(f.Requests.ErasedBelow, f.horizonsPassed(nowMs-f.KeepMs()))) // mutant: S7
	return below
}

// overflow returns the end of the oldest tombstones that have to go for lack of room, or 0. It leaves half of the room, so that the
// segments with tombstones are not rewritten after every pass.
func (f *KeepFacts) overflow() int64 {
	var total int64
	for _, s := range f.Spans {
		total += s.from(f.From).Bytes
	}
	if total <= f.RoomBytes { // mutant: S2
		return 0
	}
	excess := total - f.RoomBytes/2
	for _, s := range f.Spans {
		s = s.from(f.From)
		switch {
		case s.Bytes < excess:
			excess -= s.Bytes
		case f.WholeSpans || s.Bytes == 0:
			return s.End
		default:
			return s.First + int64(math.Ceil(float64(s.End-s.First)*float64(excess)/float64(s.Bytes)))
		}
	}
	return 0
}

// from returns the part of a span from an offset on. It takes the tombstones to be evenly spread.
func (s Span) from(offset int64) Span {
	if offset <= s.First {
		return s
	}
	first := min(offset, s.End)
	return Span{First: first, End: s.End, Bytes: int64(float64(s.Bytes) * float64(s.End-first) / float64(s.End-s.First))}
}

// Overflows reports whether the tombstones exceed their room.
func (f *KeepFacts) Overflows() bool { return f.overflow() > 0 }

// horizonsPassed returns the end of the last run whose horizon had passed at a time, or 0.
func (f *KeepFacts) horizonsPassed(atMs int64) int64 {
	end, _, _ := DueEnd(f.Runs, 0, NoHold, atMs)
	return end
}

// NextChange returns the first time after another at which Keep lets more tombstones go without any event. It returns false for a log
// whose tombstones only wait for a pass, so that an idle log needs no timer.
func (f *KeepFacts) NextChange(afterMs int64) (nextMs int64, ok bool) {
	consider := func(below, delayMs int64) {
		if dueMs, found := NextDue(Between(f.Runs, f.From, below), afterMs-delayMs); found && (!ok || dueMs+delayMs < nextMs) {
			nextMs, ok = dueMs+delayMs, true
		}
	}
	below := Keep(f, afterMs).Below
	consider(f.Requests.ErasedBelow, f.KeepMs())
	if holdMs := f.HoldMs(); holdMs > 0 {
		consider(below, holdMs)
	}
	if f.NamesGroups && f.TimeoutMs >= 0 {
		consider(below, f.TimeoutMs)
	}
	return nextMs, ok
}
