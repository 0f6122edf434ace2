package coord

import "math"

// Decide returns the offsets below which a pass may remove tombstones and markers now. Passes, descriptions and warnings have no other
// source for that.
//
// Say that k=old is at offset 40, and its tombstone at 150. Four parties may still need the tombstone, and each can only lower the result:
//
//  1. A replica that has not compacted past 150 may still have k=old. If it lacks the tombstone, it would keep the value for ever. If it
//     has fetched the tombstone, somebody could still copy the value from it, and the rest from a replica without the tombstone. See
//     [Progress].
//  2. A consumer may just have got k=old from the last such replica. It has delete.retention.ms from then on to reach 150. See
//     [ReaderFacts].
//  3. A consumer may be away for longer than that. So the tombstone stays while it is cheap, and then while a group holds it. The leader
//     gives a permit when both have ended. See [Keep] and [GroupRules].
//  4. If 150 is the last record, clients wait for it to learn that they have reached the end of the log. Only an erasure outweighs that.
//
// A marker waits in the same way, except for the permit: a group gets no records from a marker, so it has nothing to miss.
func Decide(f Facts) Decision {
	d := Decision{NowMs: f.NowMs, Paused: !f.ClockTrusted, tiered: f.Tier != nil}

	// 1. The other copies of the log.
	d.Copies = f.Replicas
	if d.tiered {
		d.Copies = f.Tier.limits()
	}

	// 2. The readers. The limits of a tier already include their time.
	d.afterReaders = d.Copies
	if f.Readers != nil && !d.tiered { // mutant: R14
		d.afterReaders = d.Copies.lowered(f.Readers.Expired(f.NowMs))
		d.waitsForReaders = true
	}

	// 3. The consumers that are away.
	permitted := d.afterReaders.withPermit(f.Released)

	// 4. The end of the log.
	d.Last = max(f.End-1, 0)
	d.LastData = max(f.DataEnd-1, min(f.ErasedBelow, f.DataEnd), 0)
	if !d.Paused {
		d.Limits = permitted.lowered(Limits{TombstonesBelow: d.LastData, MarkersBelow: d.Last})
	}
	return d
}

// withPermit keeps the tombstones that a permit does not cover (G1).
func (l Limits) withPermit(below int64) Limits {
	l.TombstonesBelow = min(l.TombstonesBelow, below) // mutant: G1
	return l
}

// Facts are all that the removal of a partition's tombstones and markers depends on. The zero value allows nothing.
type Facts struct {
	// Replicas is Machine.Limits. It does not count if there is a tier.
	Replicas Limits
	// Readers says when those limits rose. If it is nil, they take effect at once. A broker leaves it nil only if there is a tier.
	Readers *ReaderFacts
	// Tier is nil unless the topic is tiered.
	Tier *TierFacts
	// Released is the offset below which the leader's permit lets tombstones go. It is NoHold in the coordinators' own topics.
	// In a cluster that has no permits yet, it is Keeping.Below.
	Released int64
	// ErasedBelow is Requests.ErasedBelow. A tombstone below it does not stay for being the last record.
	ErasedBelow int64
	// End is the last stable offset. DataEnd is lower if it is known that only markers lie between them, and equal otherwise.
	//
	// The record before each of them stays. Apache Kafka never compacts the end of a log, so some clients read until they have got the
	// last offset. Clients do not see markers, so a tombstone that only markers follow is the last record for them.
	End, DataEnd int64
	// NowMs is the broker's time in Unix milliseconds. ClockTrusted is false if it may be far from that of the other brokers.
	NowMs        int64
	ClockTrusted bool
}

// TierFacts say how far the records in a topic's tier are compacted.
//
// A tiered topic waits for its tier instead of its replicas. A replica that has missed a tombstone cannot bring the key back there,
// because it has to discard its log and go on from the tier.
type TierFacts struct {
	// CleanUpTo is how far the tier is known to be compacted with the same records that this replica has (T1, T12).
	CleanUpTo int64
	// ExpiredBelow is how far it was compacted so long ago that slow readers have had their time (T8).
	ExpiredBelow int64
}

func (t *TierFacts) limits() Limits {
	below := min(t.CleanUpTo, t.ExpiredBelow)
	return Limits{TombstonesBelow: below, MarkersBelow: below}
}

// Decision says which tombstones and markers may go, and what the others wait for.
type Decision struct {
	// Limits are the offsets below which only its own delete horizon keeps a record. They and NowMs are all that a pass needs. The other
	// fields explain why they are not higher.
	Limits
	NowMs int64
	// Copies are the offsets below which neither a replica nor the tier needs a record. Consumers may still need it.
	Copies Limits
	// Last and LastData are the offsets from which a marker and a tombstone wait for the next record. The leader gives no permit for that
	// tombstone either.
	Last, LastData int64
	// Paused is set if the clock is not trusted. One that is a day ahead would end every wait at once, so the Limits are then zero. The
	// broker must not set a delete horizon or give a permit either, because other brokers act on those times. A pass may still remove
	// superseded values, which needs no clock.
	Paused bool

	// tiered is set if Copies come from the tier.
	tiered bool
	// afterReaders is the part of Copies for which the readers have had their time. It counts only if waitsForReaders is set.
	afterReaders    Limits
	waitsForReaders bool
}

// Candidate is a tombstone that is the newest record of its key, or a transaction marker.
type Candidate struct {
	Offset int64
	Marker bool
	// HorizonMs is its delete horizon: delete.retention.ms after the first pass over it, or NoHorizon before that pass. It is 0 where no
	// horizon applies: in a tier, whose limits include that time, and for the empty batch that remains of a marker.
	HorizonMs int64
}

// NoHorizon stands for the delete horizon of a record that no pass has met yet.
const NoHorizon int64 = math.MaxInt64

func (c Candidate) isBelow(l Limits) bool {
	if c.Marker {
		return c.Offset < l.MarkersBelow
	}
	return c.Offset < l.TombstonesBelow
}

// Wait is what keeps a Candidate.
type Wait uint8

const (
	// Nothing keeps it, so it may go.
	Nothing Wait = iota
	// ForClock means that the broker's clock is not trusted.
	ForClock
	// ForHorizon means that its delete horizon has not passed.
	ForHorizon
	// ForReplicas means that a replica has not compacted past it.
	ForReplicas
	// ForTier means that the tier is not compacted past it, or not for long enough.
	ForTier
	// ForRelease means that the leader has given no permit for it. It stays for readers, or waits for a coordinator or the controller.
	ForRelease
	// ForNextRecord means that it is the last record of the log.
	ForNextRecord
	// ForReaders means that the last replica has compacted past it less than delete.retention.ms ago.
	ForReaders
)

// WaitsFor returns the first thing that keeps a tombstone or a marker. It may go if both its delete horizon has passed and it lies below
// the Limits.
//
// The horizon is Apache Kafka's only rule. It stands in the record's batch, so a replica that fetches the batch later gets it too.
func (d *Decision) WaitsFor(c Candidate) Wait {
	switch {
	case d.Paused:
		return ForClock
	case c.HorizonMs > d.NowMs:
		return ForHorizon
	case !c.Marker && c.Offset < d.TombstonesBelow: // mutant: early-tombstone-removal
		return Nothing
	case c.Marker && c.Offset < d.MarkersBelow: // mutant: early-marker-removal
		return Nothing
	}
	return d.whyNotBelowLimits(c)
}

// whyNotBelowLimits names the step of Decide that has kept the limits from passing a record. The end of the log comes before the permit,
// because the last record gets no permit, whatever the groups have read.
func (d *Decision) whyNotBelowLimits(c Candidate) Wait {
	switch {
	case !c.isBelow(d.Copies) && d.tiered:
		return ForTier
	case !c.isBelow(d.Copies):
		return ForReplicas
	case d.waitsForReaders && !c.isBelow(d.afterReaders):
		return ForReaders
	case c.Marker || c.Offset >= d.LastData:
		return ForNextRecord
	}
	return ForRelease
}
