package node

import (
	"context"
	"time"

	"github.com/kbroker/kbroker/internal/metadata"
)

// startBackground starts the tasks that no client waits for.
func (n *Node) startBackground(ctx context.Context) {
	n.watchShortages(ctx)
	n.watchDisks(ctx)
	n.reportOverridden()
	n.reportDroppedProtections()
	if n.quorum != nil {
		n.watchLoneVoter(ctx)
	}
	if n.broker != nil {
		n.startBalancer(ctx)
		n.watchBrokers(ctx)
		n.watchStrays(ctx)
		n.watchSavedValues(ctx)
	}
}

// repeatWhile runs task each time that interval has passed, and not while that is 0, so that an idle node sets no timer. It asks
// for the interval after each run, and when configs or controllers change.
func (n *Node) repeatWhile(ctx context.Context, name string, interval func(*metadata.Image) time.Duration, task func()) {
	changed := make(chan struct{}, 1)
	n.metadata.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if d.Controllers || len(d.Configs) > 0 {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	})
	n.run(name, func() error {
		var armed time.Duration
		var due <-chan time.Time
		for {
			if wanted := interval(n.metadata.Image()); wanted == 0 {
				armed, due = 0, nil
			} else if wanted != armed {
				armed, due = wanted, time.After(wanted)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
			case <-due:
				task()
				armed = 0
			}
		}
	})
}
