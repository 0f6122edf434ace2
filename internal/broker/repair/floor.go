package repair

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	tierrepair "github.com/kbroker/kbroker/internal/tier/repair"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// A damaged segment below the fetch floor is usually dropped. If the tier may lack its records too, they are copied from a disk where that
// brings no deleted key back (T14).

var errBelowFetchFloor = errors.New("a copy from another replica could bring deleted keys back, because tombstones have been removed there")

// errUnsafeCopy is how a source that has the records says so.
var errUnsafeCopy = kerr.OffsetNotAvailable

// tierFloor returns the offset below which any replica may have removed tombstones.
func (r *Log) tierFloor() int64 { return r.replica.State().Integrity.Value().TierFloor }

// tierCleanUpTo returns how far the tier is known to be compacted.
func (r *Log) tierCleanUpTo() int64 {
	if t := r.replica.Tier(); t != nil {
		if m := t.Current(); m != nil {
			return m.Compaction.CleanUpTo
		}
	}
	return 0
}

// describeDisk completes the request with what the sources must know of this log. The damage keeps the cleaner from raising the fetch
// floor as the sources have, so that is done here.
func (j *attempt) describeDisk() error {
	r, want := j.r, &j.want
	want.TierMayLack, want.CleanUpTo = j.scope == belowFloor, r.replica.Stored().CompactedOffset()
	if floor := min(r.tierFloor(), want.CleanUpTo, r.uploadedBelow()); want.TierMayLack && j.hole.From < floor {
		if err := r.log().RaiseFetchFloor(floor); err != nil {
			r.replica.Stored().HandleError(err)
			return err
		}
	}
	want.FetchFloor = r.log().FetchFloor()
	return nil
}

// floorHasChanged reports whether a pass or a download has outdated what describeDisk has told the sources.
func (j *attempt) floorHasChanged() bool {
	want := &j.want
	floorRose := j.r.log().FetchFloor() > max(want.FetchFloor, j.hole.From)
	compactionWentBack := j.r.replica.Stored().CompactedOffset() < min(want.CleanUpTo, want.FetchFloor)
	return floorRose || compactionWentBack
}

// sourcesCleanUpTo returns how far all records that the attempt may store are compacted.
func (j *attempt) sourcesCleanUpTo() int64 {
	if j.intact == nil && j.firstHeld < j.hole.To {
		return max(j.want.CompactedUpTo, min(j.want.FetchFloor, j.r.tierCleanUpTo()))
	}
	return j.r.tierCleanUpTo()
}

// explainFloor replaces the error of a read by the remedy, if the hole has to stay because of T14.
func (j *attempt) explainFloor(source int32, err error) error {
	facts := floorFacts{hole: j.hole, scope: j.scope, sources: len(j.want.Sources),
		diskCleanUpTo: j.want.CleanUpTo, tierCleanUpTo: j.r.tierCleanUpTo(), tierFloor: j.r.tierFloor()}
	switch facts.obstacle(err) {
	case noFloorObstacle:
	case thisDiskBehind:
		return fmt.Errorf("%w, and broker %d is behind in compaction, so it may still have deleted keys. Let another broker lead, and follow "+
			"the advice for that one. Only if all others are behind too, or their disks begin above these offsets, reassign the partition to "+
			"this one alone; keys that were deleted in its damage then come back", tierrepair.ErrBelowFetchFloor, j.r.s.o.NodeID)
	case sourceBehind:
		return fmt.Errorf("%w. Broker %d has the records, but is behind in compaction, so they may include deleted keys. If that lasts, save "+
			"the partition's directory there, remove that broker from the replicas, and repeat the scrub. kbroker kafka-dump-log prints "+
			"the saved numbered segments, and marks damaged batches with isvalid: false", tierrepair.ErrBelowFetchFloor, source)
	}
	return err
}

// resultOnDisks returns nil unless an attempt has shown that no other disk can close the hole. Unless it is told that the tier may lack
// the records, a source denies those below its fetch floor.
func (j *attempt) resultOnDisks(failure error) error {
	switch {
	case j.scope == aboveFloor && len(j.want.Sources) > 0:
	case errors.Is(failure, replication.ErrNoCopy), errors.Is(failure, tierrepair.ErrBelowFetchFloor):
		return failure
	}
	return nil
}

// CheckMayGiveUp returns nil if the last attempt to repair a hole has found that no other replica has the records. Otherwise the error
// says why they must not be given up.
func (r *Log) CheckMayGiveUp(d partition.Damage) error {
	s := r.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if damaged := s.mu.replicas[r]; damaged != nil {
		for _, h := range damaged.holes {
			switch {
			case !covers(h.Damage, d) || h.onDisks == nil:
			case errors.Is(h.onDisks, replication.ErrNoCopy):
				return nil
			default:
				return h.onDisks
			}
		}
	}
	return errors.New("another replica may have the records")
}
