package schedule

import (
	"fmt"
	"time"

	"github.com/kbroker/kbroker/cleaner"
)

// A client may ask for compaction up to an offset, as kbroker compaction run does. That replaces the dirty ratio and the wait for a
// roll (compaction.K10). So a request for offset 100 removes a value at 40 whose tombstone is at 90, but the tombstone waits for
// coord.Decide like any other.

// minRequestedRollPause is the shortest time between a roll and the next one that a client causes.
const minRequestedRollPause = time.Second

// addRequestedWork protects the broker from a client that asks after every write. It rolls only for records that a pass can then
// reach, so that the small segments are merged again.
func (p *Plan) addRequestedWork(f *Facts) {
	upTo := f.History.Goals.RequestedTo
	switch {
	case upTo <= f.Cleanable.From || f.Tier.Uploading:
	case f.Offsets.LastStable < upTo:
		p.wakeAt(upTo)
	case upTo > f.UnsealedFrom && f.Cleanable.End.Why != cleaner.Damaged:
		p.Add(RequestedRoll, later(f.History.rested(), f.nextRequestedRoll()))
	case f.canReach(upTo):
		p.Add(RequestedPass, later(f.History.rested(), f.Tier.NotBefore))
	}
}

// rested returns when the copy has been left alone for as long as its last pass took. Requests for it can thus use half of a thread.
func (h *History) rested() time.Time { return h.LastPass.Add(h.PassTook) }

// nextRequestedRoll allows at most rollsPerLag small segments while min.compaction.lag.ms keeps them from being merged.
func (f *Facts) nextRequestedRoll() time.Time {
	return f.History.LastRoll.Add(max(minRequestedRollPause, f.Config.MinCompactionLag/rollsPerLag))
}

// Obstacle tells a client what the compaction of a copy waits for.
type Obstacle struct {
	// What completes the words "waits for". It is empty if nothing is in the way.
	What string
	// NeedsOperator is set if waiting does not help.
	NeedsOperator bool
}

// OnlyAPass is what a copy waits for if no rule holds it back.
var OnlyAPass = Obstacle{What: "a pass of the cleaner"}

// OpenTransaction is the obstacle of a transaction that began at the given offset.
func OpenTransaction(offset int64) Obstacle {
	return Obstacle{What: fmt.Sprintf("the end of the open transaction at offset %d", offset)}
}

func minLagUntil(at time.Time) Obstacle {
	return Obstacle{What: "min.compaction.lag.ms, at least until " + at.UTC().Format(time.RFC3339)}
}

// ObstacleBelow says why a copy is not compacted below an offset yet. bound is why a pass could not go beyond Cleanable.End even after
// a roll.
func (f *Facts) ObstacleBelow(upTo int64, bound cleaner.Why) Obstacle {
	end := f.Cleanable.End
	fallsShort := end.Offset < upTo
	inTier := f.Kind != Disk && f.Kind != TieredDisk
	switch {
	case f.Offsets.HighWatermark < upTo:
		return Obstacle{What: fmt.Sprintf("replication, which has reached offset %d", f.Offsets.HighWatermark)}
	case f.Offsets.LastStable < upTo, fallsShort && bound == cleaner.OpenTransaction:
		return OpenTransaction(f.Offsets.LastStable)
	case fallsShort && end.Why == cleaner.TooYoung:
		return minLagUntil(f.Cleanable.RecheckAt)
	case fallsShort && end.Why == cleaner.Damaged:
		return Obstacle{What: fmt.Sprintf("the repair of the damage at offset %d; see kbroker health", end.Offset)}
	case fallsShort && inTier && f.Config.Tier.CopyDisabled:
		return Obstacle{What: "uploads, which remote.log.copy.disable has stopped", NeedsOperator: true}
	case fallsShort && f.minLagDelaysRoll(upTo):
		return minLagUntil(f.nextRequestedRoll())
	case fallsShort && inTier:
		return Obstacle{What: "the upload of the newest records; if that lasts, see kbroker tier describe"}
	case inTier, f.Kind == TieredDisk && f.Tier.CleanUpTo < upTo:
		return Obstacle{What: "the leader's pass over the tier"}
	}
	return OnlyAPass
}

// minLagDelaysRoll reports whether records below an offset are in the active segment, and min.compaction.lag.ms postpones its roll.
func (f *Facts) minLagDelaysRoll(upTo int64) bool {
	needsRoll := upTo > f.UnsealedFrom && !f.Tier.Uploading
	return needsRoll && f.Config.MinCompactionLag > 0 && f.nextRequestedRoll().After(f.Now)
}
