package txncoord

import (
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/coordinator"
)

// maxExpired bounds the tombstones of one round of expiry. The next round follows as soon as queued operations have run.
const maxExpired = 10_000

// expire deletes the ids that were idle for transactional.id.expiration.ms. An id with an open or decided transaction stays, or nobody
// would send its markers.
func (s *Shard) expire(now time.Time) coordinator.Result {
	next := s.o.Config.ExpireInterval
	// A clock that has jumped a week ahead would expire the ids of all running clients.
	if s.o.ClockTrusted != nil && !s.o.ClockTrusted(now) {
		s.timers.Set(&s.expiry, now.Add(next))
		return soft()
	}
	before := now.Add(-s.o.Config.IDExpiration).UnixMilli()
	if len(s.expiring) == 0 {
		for id, e := range s.ids {
			if e.idleSince(before) {
				s.expiring = append(s.expiring, id)
			}
		}
		lists.Sort(s.expiring)
	}
	r := coordinator.Result{Split: true}
	n := min(len(s.expiring), maxExpired)
	for _, id := range s.expiring[:n] {
		if e := s.ids[id]; e != nil && e.idleSince(before) { // it may have been used since an earlier round listed it
			r.Records = append(r.Records, coordinator.Record{Key: encodeKey(id)})
		}
	}
	s.expiring = s.expiring[n:]
	if len(s.expiring) > 0 {
		next = 0
	} else {
		s.expiring = nil
	}
	s.timers.Set(&s.expiry, now.Add(next))
	if len(r.Records) == 0 {
		return soft()
	}
	s.o.Logger.Info("transactional ids expire", zap.Int("ids", len(r.Records)))
	r.Then = func(now time.Time, err error) coordinator.Result {
		if err != nil {
			s.o.Logger.Warn("expired transactional ids could not be deleted", zap.Error(err))
			s.expiring = nil
			s.timers.Set(&s.expiry, now.Add(s.o.Config.ExpireInterval)) // an immediate retry would fail too
		}
		return soft()
	}
	return r
}
