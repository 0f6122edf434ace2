package registry

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// A log whose last batch was given up ends in a gap, which no consumer passes until a record follows. A follower must not skip it,
// because a fetch is also empty while the tier is slow. Only the leader can tell the two apart.

// noopKey is the key of a record that all registries ignore.
const noopKey = `{"keytype":"NOOP","magic":0}`

// reportStalls asks the leader for a repair whenever the follower cannot reach the high watermark.
func (r *Registry) reportStalls(ctx context.Context) {
	for r.loops.Await(ctx, r.stalled.Next()) == nil {
		if !r.o.Image().Policy().PrivateMessages {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, forwardedTimeout)
		err := r.retry(attempt, func(t *tenure) error {
			_, _, err := r.send(attempt, t, identity.Caller{}, &state.Change{Action: state.Repair}) // it needs no permission
			return err
		})
		cancel()
		if err != nil {
			r.o.Logger.Debug("the leader has not checked the end of the schema registry's topic", zap.Error(err))
		}
		r.loops.Sleep(ctx, time.Second, nil)
	}
}

// endGap appends a record without effect if the log of this leader ends in a gap.
func (r *Registry) endGap(ctx context.Context) error {
	_, end, err := r.leaderPositions(ctx)
	if err != nil {
		return err
	}
	if start, _, _, err := r.o.Log.Bounds(schemasPartition); err != nil || start >= end.offset {
		return err
	}
	if last, _, err := r.o.Log.Read(ctx, schemasPartition, end.offset-1, 1); err != nil || len(last) > 0 {
		return err
	}
	if err := r.checkWritable(ctx, end); err != nil {
		return err
	}
	return r.appendAt(ctx, end, []state.Record{{Key: []byte(noopKey)}})
}
