package staleness

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata"
)

// detour fetches the metadata that a faulty disk keeps from the broker, only to tell clients of the new leaders. A client that
// hears of no leader waits before it asks again, franz-go for five seconds, and may then pick the same broker.
type detour struct {
	image atomic.Pointer[metadata.Image]
	// cancel is nil while nothing is fetched. It belongs to Run.
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (d *detour) start(ctx context.Context, o *Options, retry time.Duration) {
	if d.cancel != nil {
		return
	}
	ctx, d.cancel = context.WithCancel(ctx)
	d.running.Go(func() {
		for ctx.Err() == nil {
			if err := o.Follow(ctx, d.image.Store); err != nil && ctx.Err() == nil {
				o.Logger.Warn("this broker cannot tell its clients of the new leaders", zap.Error(err))
			}
			loop.Sleep(ctx, retry, nil)
		}
	})
}

func (d *detour) stop() {
	if d.cancel == nil {
		return
	}
	d.cancel()
	d.running.Wait()
	d.cancel = nil
	d.image.Store(nil)
}

// Newest returns the image that the broker has applied, or a newer one that it cannot apply.
func (g *Guard) Newest(applied *metadata.Image) *metadata.Image {
	if g == nil {
		return applied
	}
	if img := g.detour.image.Load(); img != nil && img.Offset() > applied.Offset() {
		return img
	}
	return applied
}
