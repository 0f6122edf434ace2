package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/metadata"
)

// migrationPause spaces the questions of a waiting node to the others, and bounds each round of them.
const migrationPause = time.Second

// awaitMigration returns once the metadata are at a level that this release serves (migration.U1). It comes before every step
// that opens a log or registers the broker, so the earlier release can still be started here again. The wait has no limit,
// because it ends when an operator has upgraded the last node.
func (n *Node) awaitMigration(ctx context.Context) error {
	if !n.image().NeedsMigration() {
		return nil
	}
	migrated := loop.NewHint()
	n.metadata.Subscribe(func(img *metadata.Image, _ *metadata.Delta) {
		if !img.NeedsMigration() {
			migrated.Wake()
		}
	})
	var reason atomic.Value
	reason.Store(whyNotMigrated(n.image(), nil))
	defer n.health.Obstacle.Set(func() string { return reason.Load().(string) })()
	for logged := ""; loop.Sleep(ctx, migrationPause, migrated); {
		img := n.image()
		if !img.NeedsMigration() {
			return nil
		}
		asking, cancel := context.WithTimeout(ctx, migrationPause)
		why := whyNotMigrated(img, n.links.EarlierNodes(asking))
		cancel()
		if why != logged && ctx.Err() == nil {
			logged = why
			reason.Store(why)
			n.log.Warn("this node does not serve yet", zap.String("reason", why))
		}
	}
	return fmt.Errorf("%s: %w", reason.Load(), ctx.Err())
}

// whyNotMigrated explains the wait. earlier are the nodes that have answered as an earlier release.
func whyNotMigrated(img *metadata.Image, earlier []int32) string {
	situation := fmt.Sprintf("the cluster is at %s %d, and is migrated to %d once no node runs an earlier release",
		metadata.FeatureKbrokerVersion, img.Feature(metadata.FeatureKbrokerVersion), metadata.OldestServedLevel)
	const remedy = "stop and upgrade them, or go back to the earlier release on this node, whose data are unchanged; " +
		"if they run 0.10.0, its kbroker feature upgrade ends the wait without a stop (kbroker docs operate/old-releases)"
	if len(earlier) == 0 {
		return situation + "; the active controller gives silent nodes broker.session.timeout.ms, and its log names those that it waits for; " +
			"if that lasts, " + remedy
	}
	return fmt.Sprintf("%s; it is waiting for nodes %v: %s", situation, earlier, remedy)
}
