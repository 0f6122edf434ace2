package node

import (
	"context"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/erase"
	"github.com/kbroker/kbroker/internal/tier/holder"
	"github.com/kbroker/kbroker/internal/tier/restore"
	"github.com/kbroker/kbroker/protocol/private"
)

// openTierStore begins to check the object store, if the broker has one. The broker also starts if the store is away.
func (n *Node) openTierStore() error {
	c := n.o.Config
	if !c.Tier.Enabled() {
		n.problems.Add(func() []model.Problem { return holder.MissingStore(n.image(), c.Node.ID) })
		return nil
	}
	n.tierStore = holder.New(holder.Options{
		Config: c, FS: n.o.FS, Store: n.o.TierStore, Image: n.image, Logger: n.log.Named("tier"),
	})
	n.problems.Add(n.tierStore.Problems)
	n.o.Registry.MustRegister(n.tierStore)
	n.metadata.Subscribe(func(*metadata.Image, *metadata.Delta) { n.tierStore.MetadataChanged() })
	n.rollback = restore.NewRollbackCheck(restore.RollbackOptions{
		Store: n.tierStore, Config: n.settings.Current, Image: n.image, Controller: n.links.Router.Send, Logger: n.log.Named("tier"),
	})
	n.problems.Add(n.rollback.Problems)
	n.spawn(n.tierStore.Run)
	n.spawn(n.rollback.Run)
	return nil
}

// reportTierStore makes a broker's heartbeats describe its store, and has the broker delete its share of deleted tiers.
func (n *Node) reportTierStore() error {
	if n.tierStore == nil {
		return nil
	}
	client := n.broker.Registration()
	eraser := erase.New(erase.Options{
		NodeID: n.o.Config.Node.ID, Image: n.image, Open: n.tierStore.Open, Finished: client.HeartbeatNow,
		ClockTrusted: n.clock.Trusted, Logger: n.log.Named("tier"),
	})
	client.ReportTier(func() *private.TierReport {
		if !n.image().Policy().PrivateMessages {
			return nil
		}
		report := n.tierStore.Report()
		report.Fenced, report.Erased = eraser.Done()
		return report
	})
	n.problems.Add(eraser.Problems)
	n.metadata.Subscribe(func(*metadata.Image, *metadata.Delta) { eraser.Wake() })
	n.spawn(eraser.Run)
	n.spawn(func(ctx context.Context) { n.tierStore.RunSignals(ctx, n.broker.RefreshTiers) })
	n.spawn(func(ctx context.Context) {
		for {
			checked := n.tierStore.Changed()
			client.HeartbeatNow()
			select {
			case <-checked:
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}
