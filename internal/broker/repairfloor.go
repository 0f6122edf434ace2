package broker

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/replication"
)

// A damaged segment below the fetch floor is usually dropped. If the tier may lack its records too, they are copied from a disk where that
// brings no deleted key back (T14).

var errBelowFetchFloor = errors.New("a copy from another replica could bring deleted keys back, because tombstones have been removed there")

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

// floorHasChanged reports whether a pass or a download has outdated what the sources are told about this log.
func (j *repair) floorHasChanged() bool {
	want := &j.want
	return j.r.log().FetchFloor() > max(want.FetchFloor, j.hole.From) || j.r.stored.CompactedOffset() < min(want.CleanUpTo, want.FetchFloor)
}

// verdict says what the other disks have of a hole whose records the tier may lack too.
type verdict int8

const (
	notSearched verdict = iota
	onNoDisk
	mayNotBeCopied
)

// verdictOfDisks takes the result of an attempt. Unless it is told that the tier may lack the records, a source denies those below
// its fetch floor.
func (j *repair) verdictOfDisks(failure error) verdict {
	switch {
	case !j.tierMayLack && len(j.want.Sources) > 0:
	case errors.Is(failure, replication.ErrNoCopy):
		return onNoDisk
	case errors.Is(failure, errBelowFetchFloor):
		return mayNotBeCopied
	}
	return notSearched
}

// Unrepairable implements tier.Replica.
func (t tieredReplica) Unrepairable(d partition.Damage) error {
	s := &t.r.b.damage
	s.mu.Lock()
	defer s.mu.Unlock()
	if damaged := s.mu.replicas[t.r]; damaged != nil {
		for _, h := range damaged.holes {
			switch covers := h.From <= d.From && d.To <= h.To; {
			case covers && h.onDisks == onNoDisk:
				return nil
			case covers && h.onDisks == mayNotBeCopied:
				return tier.ErrBelowFetchFloor
			}
		}
	}
	return errors.New("another replica may have the records")
}
