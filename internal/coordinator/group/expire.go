package group

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/coordinator"
)

// maxExpired bounds the tombstones of one round of expiry. The next round follows as soon as waiting operations have run.
const maxExpired = 10_000

func (s *shard) scheduleExpiry(now time.Time) {
	s.env.Timers.Set(&s.expiry, now.Add(s.env.Config().Offsets.CheckInterval))
}

// expire deletes offsets that have outlived the retention, and groups that have neither members nor offsets. Offsets go
// first: if the log ends between two batches, no offset is left without its group.
func (s *shard) expire(now time.Time) coordinator.Result {
	s.scheduleExpiry(now)
	s.offsets.TrimUndo()
	var ofOffsets, ofGroups []coordinator.Record
	groups := 0
	var ids []string
	if s.env.ClockTrusted == nil || s.env.ClockTrusted(now) {
		ids = s.groupIDs()
	}
	for _, id := range ids {
		if len(ofOffsets)+len(ofGroups) >= maxExpired {
			s.env.Timers.Set(&s.expiry, now)
			break
		}
		g := s.find(id)
		expired, all := s.offsets.Expired(now, id, g)
		if ofOffsets = append(ofOffsets, expired...); all && g.IsIdle() {
			ofGroups = append(ofGroups, g.Tombstones()...)
			groups++
		}
	}
	if len(ofOffsets)+groups > 0 {
		s.env.Logger.Info("offsets and groups expire", zap.Int("offsets", len(ofOffsets)), zap.Int("groups", groups))
	}
	records := slices.Concat(s.offsets.Orphans(), ofOffsets, ofGroups) // Orphans remain when the log refused their tombstones (group.G9).
	return coordinator.Result{Records: records, Split: true, SkipCommitWait: true, Then: func(now time.Time, err error) coordinator.Result {
		if err != nil {
			s.env.Logger.Warn("expired offsets and groups could not be deleted", zap.Error(err))
			s.scheduleExpiry(now) // An immediate next round would fail too.
		} else {
			s.stats.offsets.Expirations.Add(int64(len(ofOffsets)))
		}
		return coordinator.ReadOnly()
	}}
}
