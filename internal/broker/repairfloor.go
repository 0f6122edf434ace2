package broker

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// A damaged segment below the fetch floor is usually dropped. If the tier may lack its records too, they are copied from a disk where that
// brings no deleted key back (T14).

var errBelowFetchFloor = errors.New("a copy from another replica could bring deleted keys back, because tombstones have been removed there")

var errFloorNeedsLevel = fmt.Errorf("%w, and the disks can repair each other there only at kbroker.version 4; upgrade all nodes and run "+
	"kbroker feature upgrade", tier.ErrBelowFetchFloor)

// errUnsafeCopy is how a source that has the records says so.
var errUnsafeCopy = kerr.OffsetNotAvailable

// tierFloor returns the offset below which any replica may have removed tombstones, or 0 before kbroker.version 4.
func (r *replica) tierFloor() int64 { return r.partitionState().Integrity.Value().TierFloor }

func (r *replica) mayRepairBelowFloor() bool {
	return r.b.newest.Load().Feature(metadata.FeatureKbrokerVersion) >= metadata.LevelRepairBelowFloor
}

// tierCleanUpTo returns how far the tier is known to be compacted.
func (r *replica) tierCleanUpTo() int64 {
	if t := r.tier.Load(); t != nil {
		if m := t.Current(); m != nil {
			return m.Compaction.CleanUpTo
		}
	}
	return 0
}

// describeDisk completes the request with what the sources must know of this log. The damage keeps the cleaner from raising the fetch
// floor as the sources have, so that is done here.
func (j *repair) describeDisk() error {
	r, want := j.r, &j.want
	want.TierMayLack, want.CleanUpTo = j.tierMayLack && r.mayRepairBelowFloor(), r.stored.CompactedOffset()
	if floor := min(r.tierFloor(), want.CleanUpTo, r.uploadedBelow()); want.TierMayLack && j.hole.From < floor {
		if err := r.log().RaiseFetchFloor(floor); err != nil {
			r.stored.HandleError(err)
			return err
		}
	}
	want.FetchFloor = r.log().FetchFloor()
	return nil
}

// floorHasChanged reports whether a pass or a download has outdated that.
func (j *repair) floorHasChanged() bool {
	want := &j.want
	return j.r.log().FetchFloor() > max(want.FetchFloor, j.hole.From) || j.r.stored.CompactedOffset() < min(want.CleanUpTo, want.FetchFloor)
}

// sourcesCleanUpTo returns how far all records that the attempt may store are compacted.
func (j *repair) sourcesCleanUpTo() int64 {
	if j.intact == nil && j.firstHeld < j.hole.To {
		return min(j.want.FetchFloor, j.r.tierCleanUpTo())
	}
	return j.r.tierCleanUpTo()
}

// explainFloor replaces the error of a read by the remedy, if the hole has to stay because of T14. A disk that may have lost a removed
// tombstone gives nothing up beside other replicas: it would then pass for compacted, and hand them the value.
func (j *repair) explainFloor(source int32, err error) error {
	floor := j.r.tierFloor()
	switch isBehind := j.hole.From < floor && j.want.CleanUpTo < min(floor, j.hole.To); {
	case !j.tierMayLack || len(j.want.Sources) == 0:
	case !j.want.TierMayLack: // A source then denies what it has below its floor, which may be anywhere in the compacted part.
		if errors.Is(err, replication.ErrNoCopy) && j.hole.From < j.r.tierCleanUpTo() {
			return errFloorNeedsLevel
		}
	case isBehind && (errors.Is(err, errUnsafeCopy) || errors.Is(err, replication.ErrNoCopy)):
		return fmt.Errorf("%w, and broker %d is behind in compaction, so it may still have deleted keys. Let another broker lead, and follow "+
			"the advice for that one. Only if all others are behind too, or their disks begin above these offsets, reassign the partition to "+
			"this one alone; keys that were deleted in its damage then come back", tier.ErrBelowFetchFloor, j.r.b.o.NodeID)
	case errors.Is(err, errUnsafeCopy):
		return fmt.Errorf("%w. Broker %d has the records, but is behind in compaction, so they may include deleted keys. If that lasts, save "+
			"the partition's directory there, remove that broker from the replicas, and repeat the scrub. kbroker kafka-dump-log prints "+
			"the saved numbered segments, and marks damaged batches with isvalid: false", tier.ErrBelowFetchFloor, source)
	}
	return err
}

// resultOnDisks returns nil unless an attempt has shown that no other disk can close the hole. Unless it is told that the tier may lack
// the records, a source denies those below its fetch floor.
func (j *repair) resultOnDisks(failure error) error {
	switch {
	case !j.tierMayLack && len(j.want.Sources) > 0:
	case errors.Is(failure, replication.ErrNoCopy), errors.Is(failure, tier.ErrBelowFetchFloor):
		return failure
	}
	return nil
}

// Unrepairable implements tier.Replica.
func (t tieredReplica) Unrepairable(d partition.Damage) error {
	s := &t.r.b.damage
	s.mu.Lock()
	defer s.mu.Unlock()
	if damaged := s.mu.replicas[t.r]; damaged != nil {
		for _, h := range damaged.holes {
			switch {
			case h.From > d.From || d.To > h.To || h.onDisks == nil:
			case errors.Is(h.onDisks, replication.ErrNoCopy):
				return nil
			default:
				return h.onDisks
			}
		}
	}
	return errors.New("another replica may have the records")
}
