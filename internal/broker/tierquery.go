package broker

import (
	"context"
	"errors"
	"time"

	"github.com/kbroker/kbroker/partition"
)

// A replica may not have heard of the last uploads, so it gives up no record without asking the store. Other workers do that than the
// one that repairs, so a store that hangs delays no repair.

const (
	tierQueryWorkers = 8
	// tierQueryPatience is how long a scrub waits for the store before it reports that as the obstacle.
	tierQueryPatience = 5 * time.Second
)

var errStoreSilent = errors.New("the store has not answered yet")

// tierQuery asks where the tier of a damaged replica ends. damageState.mu guards it.
type tierQuery struct {
	// askedAt is zero unless an answer is awaited.
	askedAt time.Time
	answer  *tierAnswer
}

type tierAnswer struct {
	end partition.TierEnd
	err error
}

// take returns nil if there is no answer. Each serves one attempt, because the tier moves on.
func (q *tierQuery) take() (answer *tierAnswer) {
	if !q.askedAt.IsZero() && time.Since(q.askedAt) >= tierQueryPatience {
		return &tierAnswer{err: errStoreSilent}
	}
	answer, q.answer = q.answer, nil
	return answer
}

// askTier leads to another attempt when the answer is there or overdue.
func (s *damageState) askTier(d *damagedReplica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.tier == (tierQuery{}) {
		d.tier.askedAt = time.Now()
		s.tierQueries.Add(d)
	}
	if d.tier.answer == nil {
		s.repairs.AddAt(d.r, d.tier.askedAt.Add(tierQueryPatience))
	}
}

func (s *damageState) queryTier(ctx context.Context, d *damagedReplica) {
	var answer tierAnswer
	if t := d.r.tier.Load(); t != nil {
		answer.end, answer.err = t.End(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d.tier = tierQuery{answer: &answer}
	s.repairs.Add(d.r)
}

// tierEnd returns the answer that the attempt began with. It sets needsTier if there is none.
func (j *repair) tierEnd() (partition.TierEnd, error) {
	if j.r.tier.Load() == nil {
		return partition.TierEnd{}, nil
	}
	if j.needsTier = j.tier == nil; j.needsTier {
		return partition.TierEnd{}, errStoreSilent
	}
	return j.tier.end, j.tier.err
}
