package autobalance

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/moves"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata"
)

const queueCheckInterval = time.Minute

// ResumeQueuedMoves does what kbroker reassign wait does whenever moves are queued and none runs, until ctx ends. So the moves of an
// interrupted command end, as they would if they had all started at once. If the command is only between two turns, both follow the
// same moves, and the controller starts each of them once.
func (b *Balancer) ResumeQueuedMoves(ctx context.Context) {
	loop.RepeatWhile(ctx, nil, func() time.Duration { return queueCheckInterval }, func() {
		if !b.isFirstBroker() || !queueStandsStill(b.Image()) {
			return
		}
		if err := b.withClient(ctx, b.resume); err != nil && ctx.Err() == nil {
			b.Logger.Warn("not all queued reassignments were carried out", zap.Error(err))
		}
	})
}

func queueStandsStill(img *metadata.Image) (queued bool) {
	for t := range img.AllTopics() {
		queued = queued || t.HasQueuedMoves()
	}
	if !queued {
		return false
	}
	for t := range img.AllTopics() {
		if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return len(p.Adding) > 0 }) {
			return false
		}
	}
	return true
}

func (b *Balancer) resume(ctx context.Context, a *admin.Client) error {
	asking, cancel := context.WithTimeout(ctx, balancerTimeout)
	defer cancel()
	if err := moves.ClearThrottle(asking, a, nil); err != nil {
		return err
	}
	mover, err := moves.Resume(asking, a)
	if err != nil {
		return err
	}
	b.Logger.Info("carrying on queued reassignments", zap.Int("partitions", len(mover.Moves)))
	return mover.Await(ctx, a, balancerTimeout, func([]moves.Reassignment) {})
}
