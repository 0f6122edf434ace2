package repair

import (
	"errors"

	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// stop says what has ended an attempt, where its error does not tell. An attempt has only one such cause. Zero means none.
type stop int

const (
	// awaitsStore means that the attempt needs a new answer of the object store. It does not count, and is repeated with the answer.
	awaitsStore stop = iota + 1
	// cannotStore means that this replica has no room for the records, or has failed to write them.
	cannotStore
	// transactionsRefuse means that the hole was not given up, because the transactions there could not be ended.
	transactionsRefuse
)

// lossSigns tell the two causes of a gap in a source's records apart: compaction, or a loss that the source has accepted first.
type lossSigns struct {
	// accepted is set while kbroker scrub --accept-loss runs for the topic.
	accepted bool
	// lostBefore is set if no replica had the records at the last attempt.
	lostBefore bool
	// gapEverywhere is set if all sources have a gap where this log expects none.
	gapEverywhere bool
}

// gapsAreLost reports whether the gaps are reported as a loss. That takes two signs of the three, because one can be harmless: the
// scrub may be meant for another hole, a source may have got its file back, or the topic may have been compacted in the past.
//
// For example, the offsets 100 to 149 are damaged on both replicas, and broker 1 gives them up. Broker 2 then gets an answer without
// them. It had found them lost, and its log expects no gap, so it reports the loss too instead of a successful repair.
func (s lossSigns) gapsAreLost() bool {
	if s.accepted {
		return s.lostBefore || s.gapEverywhere
	}
	return s.lostBefore && s.gapEverywhere
}

// scope says where an attempt may copy from other disks (T14).
//
// For example, a key has a value at offset 120 and a tombstone at 180. This disk has removed both, so its fetch floor is 200. A copy of
// the offsets 100 to 149 from a disk that is compacted only up to 150 would bring the value back for good.
type scope int

const (
	// aboveFloor is the usual scope. What lies below the fetch floor is left to the tier.
	aboveFloor scope = iota
	// belowFloor applies if an object may be damaged too. The whole hole is then repaired or given up here, and each source
	// checks that its copy is safe.
	belowFloor
)

// onlyEndIsCopied reports whether a hole begins below the fetch floor and ends above the tier. With a hole from 100 to 299, the floor
// at 150 and the end of the tier at 200, the offsets from 200 on are copied. Once they are uploaded, the segment can be dropped.
func onlyEndIsCopied(hole partition.Damage, uploaded, fetchFloor int64) bool {
	return hole.From < min(uploaded, fetchFloor) && uploaded < hole.To
}

// floorObstacle is why T14 keeps a hole open.
type floorObstacle int

const (
	noFloorObstacle floorObstacle = iota
	thisDiskBehind
	sourceBehind
)

// floorFacts describe a hole, and how far its log is compacted.
type floorFacts struct {
	hole                         partition.Damage
	scope                        scope
	sources                      int
	diskCleanUpTo, tierCleanUpTo int64
	// tierFloor is the offset below which any replica may have removed tombstones.
	tierFloor int64
}

// mayHideRemovedTombstone reports whether the hole may have a tombstone that this disk has not applied, and that the others have removed.
//
// For example, the disk is compacted up to 100 and has a value at 50, whose tombstone at 120 lies in the hole. The floor is 200, so the
// others have neither. If this disk gave the hole up, it would soon count as compacted, and could hand them the value.
func (f floorFacts) mayHideRemovedTombstone() bool {
	return f.hole.From < f.tierFloor && f.diskCleanUpTo < min(f.tierFloor, f.hole.To)
}

// obstacle interprets the result of a read from the sources. With an obstacle, the records do not count as lost.
func (f floorFacts) obstacle(read error) floorObstacle {
	noCopy, unsafeCopy := errors.Is(read, replication.ErrNoCopy), errors.Is(read, errUnsafeCopy)
	switch {
	case f.scope == aboveFloor || f.sources == 0:
	case f.mayHideRemovedTombstone() && (unsafeCopy || noCopy):
		return thisDiskBehind
	case unsafeCopy:
		return sourceBehind
	}
	return noFloorObstacle
}
