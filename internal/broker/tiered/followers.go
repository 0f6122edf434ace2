package tiered

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/tier/rules"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/private"
)

// mayCopy reports whether another replica may copy the log from an offset on. Ask again after a read, because compaction
// may have removed a tombstone meanwhile.
func mayCopy(log *partition.Partition, from int64) bool {
	return rules.MayCopy(from, log.LocalStart(), log.FetchFloor())
}

// skipsTiered reports whether a follower should leave out all that is uploaded, although the disk may still have it.
func (r *Replica) skipsTiered(empty bool) bool {
	return empty && r.s.config().FollowerSkipsTiered && !r.download.keepsWholeLog()
}

// SendsToTier reports whether a follower that fetches at an offset must ask for a start point instead. empty is set if it has no records.
func (r *Replica) SendsToTier(follower int32, offset int64, empty bool) bool {
	t := r.Partition()
	if t == nil {
		return false
	}
	switch log := r.core.Log(); {
	case offset < log.LogStartOffset():
		return false
	case !mayCopy(log, offset):
		return true
	case r.skipsTiered(empty) && r.core.OutsideISR(follower):
		skippable, _ := t.SkippableBelow() // After an error the follower copies, which is always safe here.
		return offset < skippable || !t.ReadyForCopy(time.Now())
	}
	return false
}

// StartPoint tells a follower where to go on. It reads the disk, and never the store.
func (r *Replica) StartPoint(req *private.StartPointRequest) (res private.StartPointResponse, err error) {
	if err := r.core.CheckLeaderEpoch(req.LeaderEpoch, true); err != nil {
		return res, err
	}
	t, log, skips := r.Partition(), r.core.Log(), r.skipsTiered(req.Empty)
	if t == nil || (skips && !t.ReadyForCopy(time.Now())) {
		return res, kerr.OffsetNotAvailable
	}
	offset := log.LocalStart()
	if skips || !mayCopy(log, offset) {
		skippable, err := t.SkippableBelow()
		if err != nil {
			r.core.Stored.HandleError(err)
			return res, err
		}
		offset = max(offset, skippable)
	}
	start, err := log.StartPointAt(offset)
	r.core.Stored.HandleError(err)
	if err == nil {
		err = r.core.CheckLeaderEpoch(req.LeaderEpoch, true) // the log may have been truncated meanwhile
	}
	if err != nil {
		return res, err
	}
	res = private.StartPointResponse{Tier: start.Tier, LogStart: start.LogStart, Offset: start.Offset, Snapshot: start.Snapshot}
	for _, e := range start.Epochs {
		res.Epochs = append(res.Epochs, private.EpochStart{Epoch: e.Epoch, Offset: e.Start})
	}
	return res, nil
}

// Restarted is called when a follower has started over at a start point, or has failed to.
func (r *Replica) Restarted(err error) {
	r.s.Tiers.CountRestart(err)
	r.Wake()
}
