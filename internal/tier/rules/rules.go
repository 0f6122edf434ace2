package rules

import (
	"math"
	"slices"
	"time"
)

// Delays are the times that a tombstone or a marker outlives its sift.
type Delays struct {
	// Grace is how long a replica may still serve what a sift has removed, from a replaced object or from its own disk.
	Grace time.Duration
	// Retention is delete.retention.ms, the time that a reader has to get from a value to its tombstone.
	Retention time.Duration
	// Keep is how much longer a tombstone may stay for consumers that are away. It delays nothing here.
	Keep time.Duration
}

// after returns the time at which both delays have passed since a sift. Their sum could overflow a Duration.
func (d Delays) after(s Sift) time.Time { return time.UnixMilli(s.Last).Add(d.Grace).Add(d.Retention) }

// expiredWeight is how much coarser the times of expired sifts may be, so that they get about half of the list. If merging them were free,
// the oldest entry would absorb one sift after another, and would never grow old.
func (d Delays) expiredWeight() int64 { return max(1, int64(d.Keep/max(d.Retention, 1))) }

// Sifted returns the state after a finished sift (T5). Every object below upTo must have been sifted with all the keys
// from c.CleanUpTo to upTo, and must not have been replaced since (T17).
func (c Compaction) Sifted(upTo int64, d Delays, now time.Time) Compaction {
	if upTo <= c.CleanUpTo {
		return c
	}
	expired, _ := c.Expired(d, now)
	sifts := append(slices.Clone(c.Sifts), Sift{CleanUpTo: upTo, First: now.UnixMilli(), Last: now.UnixMilli()})
	// Release 0.8.0 has dated the sifts of idle topics up to 90 days ahead. Offsets expire in order, so such a date would hold up
	// the tombstones of this sift too.
	for i, s := range sifts {
		sifts[i].Last = max(s.First, min(s.Last, now.UnixMilli()))
	}
	merge := func(i int) {
		a, b := sifts[i], sifts[i+1]
		sifts = slices.Replace(sifts, i, i+2, Sift{CleanUpTo: b.CleanUpTo, First: min(a.First, b.First), Last: max(a.Last, b.Last)})
	}
	// The time of an expired sift is only needed to say how long its tombstones have stayed for readers.
	for len(sifts) > 1 && sifts[1].CleanUpTo <= expired && !c.Tombstones.AnyBelow(sifts[0].CleanUpTo) {
		merge(0)
	}
	if len(sifts) > maxSifts {
		merge(cheapest(len(sifts)-1, func(i int) int64 {
			width := sifts[i+1].Last - sifts[i].First
			if sifts[i+1].CleanUpTo <= expired {
				return width / d.expiredWeight()
			}
			return width
		}))
	}
	c.CleanUpTo, c.DataEnd, c.Sifts = upTo, 0, sifts
	return c
}

// Expired returns the offset below which tombstones and markers may go, from the tier and from disks: the tier has been
// sifted up to there (T1), and slow readers have had their time since (T8). A tombstone also waits for consumer groups
// (T16). next is the time at which the offset moves, or zero if it waits for another sift.
func (c Compaction) Expired(d Delays, now time.Time) (below int64, next time.Time) {
	for _, s := range c.Sifts {
		if at := d.after(s); at.After(now) {
			return below, at
		}
		below = s.CleanUpTo
	}
	return below, time.Time{}
}

// ExpiresAt returns the time at which Expired passes an offset. It returns false if the offset has not been sifted.
func (c Compaction) ExpiresAt(offset int64, d Delays) (at time.Time, ok bool) {
	for _, s := range c.Sifts {
		if next := d.after(s); next.After(at) { // the clock of an earlier leader may have been ahead
			at = next
		}
		if s.CleanUpTo > offset {
			return at, true
		}
	}
	return time.Time{}, false
}

// DiskServedFrom returns the offset below which a replica must serve consumers from the tier although it has the records
// on disk (T10). cleanUpTo is how far the replica has compacted its disk. The result is 0 if the disk may be served.
// Otherwise the disk may have a value whose tombstone leaves the tier before a slow reader gets there. next is the time
// at which the result changes unless the replica compacts further, or zero.
func (c Compaction) DiskServedFrom(cleanUpTo int64, grace time.Duration, now time.Time) (from int64, next time.Time) {
	for _, s := range c.Sifts {
		at := time.UnixMilli(s.First).Add(grace)
		switch {
		case !at.After(now):
			from, next = s.CleanUpTo, time.Time{}
		case s.CleanUpTo > cleanUpTo && (next.IsZero() || at.Before(next)):
			next = at
		}
	}
	if cleanUpTo >= from {
		return 0, next
	}
	return from, next
}

// MayCopy reports whether another replica may copy a log from an offset on, as a follower (T2) or to repair a hole
// (T14). Below the floor a tombstone or a marker may be missing that the other replica needs.
func MayCopy(from, localStart, fetchFloor int64) bool { return from >= max(localStart, fetchFloor) }

// Disk is how far a replica has compacted its log, and its fetch floor.
type Disk struct{ CleanUpTo, FetchFloor int64 }

// RepairableUpTo returns how far a disk may copy a hole from a source, beginning at an offset, if the tier lacks the records too (T14).
// The source must have applied every tombstone that the disk may have removed. Where the source may have removed one, the disk must have
// applied it, and must keep its own followers from copying there.
func (d Disk) RepairableUpTo(source Disk, from int64) int64 {
	switch {
	case from < d.FetchFloor && source.CleanUpTo < d.FetchFloor:
		return from
	case from < source.FetchFloor:
		return max(from, min(d.CleanUpTo, d.FetchFloor))
	}
	return math.MaxInt64
}

// MayReplaceFromDisk reports whether a damaged object may be uploaded again from a disk that is compacted up to
// cleanUpTo (T15). A disk that is behind the tier has values whose tombstones no later sift would apply.
func (c Compaction) MayReplaceFromDisk(objectBase, cleanUpTo int64) bool {
	return objectBase >= c.CleanUpTo || cleanUpTo >= c.CleanUpTo
}

// CleanableBelow returns the offset up to which a replica may compact its disk: the end of the tier (T9), if the replica's
// log is the one that was uploaded (T12). That is certain once it has led, or has matched the leader's log, in the leader
// epoch of the manifest's claim or a later one. A log that an unclean election has made obsolete would be compacted by
// records and markers that it is about to truncate.
func CleanableBelow(tierEnd int64, claimEpoch, matchedEpoch int32) int64 {
	if matchedEpoch < claimEpoch {
		return 0
	}
	return tierEnd
}
