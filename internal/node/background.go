package node

import (
	"context"

	"github.com/kbroker/kbroker/internal/admin/autobalance"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/disks"
	"github.com/kbroker/kbroker/internal/node/monitoring"
)

// startBackground starts the tasks that no client waits for.
func (n *Node) startBackground() {
	var reacting disks.Broker
	if n.broker != nil {
		reacting = brokerDisks{n.broker}
		n.broker.Registration().OnDiskComparison(n.diskWatcher.Compare)
		n.problems.Add(n.broker.Shortages)
	}
	if n.quorum != nil {
		n.problems.Add(n.health.MetadataDiskProblems)
		n.health.Brief.Add(n.health.MetadataDiskProblems)
		n.spawn(func(ctx context.Context) { n.disks.WatchMetadataSpace(ctx, n.settings.Current) })
		n.run("metadata log", n.disks.WatchMetadataPlace)
		changed := n.watchConfigs()
		n.spawn(func(ctx context.Context) { membership.WatchLoneVoter(ctx, changed, n.image, n.log) })
	}
	n.problems.Add(n.diskWatcher.Problems) // mutant: hide-impairment
	n.health.Brief.Add(n.diskWatcher.OwnProblems)
	n.o.Registry.MustRegister(monitoring.Impairments{All: n.diskWatcher.Impairments, Controller: n.controller})
	n.problems.Add(n.disks.DamagedFileProblems)
	n.o.Registry.MustRegister(monitoring.Disks{Dirs: n.disks.All(), Slow: n.diskWatcher.Slow})
	n.metadata.Subscribe(n.disks.CheckSpaceWithOthers)
	n.spawn(func(ctx context.Context) { n.diskWatcher.Run(ctx, reacting, n.resign) })
	n.health.ReportOverridden()
	n.health.ReportDroppedProtections()
	if n.broker != nil {
		n.startBrokerBackground()
	}
}

func (n *Node) startBrokerBackground() {
	n.health.OnRequest.Add(n.health.FlushProblems)
	balancer := &autobalance.Balancer{
		NodeID: n.o.Config.Node.ID, Config: n.settings.Current, Image: n.image, Peer: n.links.ToBrokers(),
		Address: n.links.BrokerAddress, Logger: n.log.Named("balancer"),
	}
	changed := n.watchConfigs()
	n.spawn(func(ctx context.Context) { balancer.Run(ctx, changed) })
	n.spawn(balancer.ResumeQueuedMoves)
	neighbors := n.links.WatchBrokers(n.metadata.Subscribe, n.broker.Registration().Suspect, n.lease)
	n.spawn(neighbors.Run)
	guard := staleness.Options{
		Outdated: n.broker.Registration().Outdated, Image: n.broker.Image, Follow: n.links.FollowInMemory,
		Clients: n.server, Logger: n.log.Named("broker"),
	}
	n.problems.Add(n.staleness.Problems)
	n.health.Brief.Add(n.staleness.Problems)
	n.spawn(func(ctx context.Context) { n.staleness.Run(ctx, guard) })
	for _, d := range n.disks.Logs {
		n.spawn(d.WatchKept)
	}
	n.o.Registry.MustRegister(monitoring.Strays(n.disks.Logs))
	n.problems.Add(func() []model.Problem { return n.disks.KeptProblems(n.image()) }) // mutant: hide-strays
	if n.tierStore != nil {
		n.spawn(n.tierStore.WatchSetAside)
		n.problems.Add(n.tierStore.SetAsideProblems)
	}
}

// compareClocks begins to compare this node's clock with those of its peers.
func (n *Node) compareClocks() error {
	n.problems.Add(n.clock.Problems)
	n.o.Registry.MustRegister(n.clock)
	n.metadata.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if d.Controllers || len(d.Brokers) > 0 || d.HandedOver() {
			n.clock.Refresh()
		}
	})
	n.spawn(n.clock.Run)
	return nil
}

// watchConfigs returns a hint that is woken when configs or controllers change.
func (n *Node) watchConfigs() loop.Hint {
	changed := loop.NewHint()
	n.metadata.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if d.Controllers || len(d.Configs) > 0 {
			changed.Wake()
		}
	})
	return changed
}
