package node

import (
	"context"
	"runtime/debug"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/statebudget"
	"github.com/kbroker/kbroker/internal/base/waits"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/erasure"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/broker/salvage"
	"github.com/kbroker/kbroker/internal/broker/staleness"
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/dataplane"
	"github.com/kbroker/kbroker/internal/node/monitoring"
	"github.com/kbroker/kbroker/internal/node/schemas"
	"github.com/kbroker/kbroker/internal/tier"
	"github.com/kbroker/kbroker/internal/tier/erase"
)

// prepareLogs settles whether the logs are Apache Kafka's or kbroker's, before the broker opens any.
func (n *Node) prepareLogs() error {
	if err := n.takeover.LeaveKRaft(); err != nil {
		return err
	}
	for _, d := range n.disks.Logs {
		d.UpgradeMeta()
	}
	if !n.image().Policy().KeepKafkaLayout {
		n.guardJournal()
		return nil
	}
	if err := n.disks.OpenKafkaMetadataDir(); err != nil {
		return err
	}
	return n.takeover.KeepKafkaOut()
}

// guardJournal keeps Apache Kafka off a broker that crashes and then misses an export. Kafka stops by itself at a controller's metadata
// log, and at a separate metadata.log.dir, which a broker does not format. A bad disk must not keep the broker from serving the others.
func (n *Node) guardJournal() {
	d := n.disks.MetadataDir()
	if n.o.Config.Node.Controller || d == nil || d.Err() != nil {
		return
	}
	if err := n.takeover.KeepKafkaOut(); err != nil {
		n.log.Warn("the log directories could not be closed to Apache Kafka", zap.Error(err))
	}
}

func (n *Node) startBroker() error {
	id := n.o.Config.Node.ID
	n.staleness = staleness.NewGuard(n.lease)
	n.stateBudget = statebudget.New(debug.SetMemoryLimit(-1)) // A negative value only reads the limit.
	plane, err := dataplane.New(dataplane.Options{Image: n.image, Peers: n.links, Broker: broker.Options{
		NodeID: id, Config: n.o.Config, Settings: n.settings, Logger: n.log, Dirs: n.disks.Logs, Files: n.files,
		Controller: brokerLink{n}, Peers: n.links, DataLost: n.losses.Record, LossesSaved: n.losses.Saved, ScrubMetadata: n.health.Scrub,
		TierStore: n.storeForBroker(), CacheFS: n.o.FS, ClockTrusted: n.clock.Trusted, ProposeRecord: n.proposeRecord,
		BeforeTierVerdict: n.rollback.BeforeBackup, TierExisted: n.rollback.TierExisted, Staleness: n.staleness, Lease: n.lease,
		RetentionTime: n.clock.RetentionTime, Budget: n.stateBudget,
	}})
	n.broker, n.groups, n.txns = plane.Broker, plane.Groups, plane.Transactions
	n.shares, n.shareStates, n.readers = plane.Shares, plane.ShareStates, plane.Readers
	if err != nil {
		return err
	}
	n.problems.Add(n.broker.DamageProblems) // mutant: hide-damage
	n.problems.Add(n.broker.TierProblems)
	n.problems.Add(n.broker.DisputeProblems)
	n.problems.Add(n.broker.CompactionProblems)
	n.problems.Add(n.broker.BacklogProblems)
	n.problems.Add(n.broker.ColdReadProblems)
	n.problems.Add(n.broker.ProducerProblems)
	n.erasure = n.newErasure()
	n.problems.Add(n.erasure.Problems)
	plane.Start()
	n.problems.Add(n.broker.FollowerProblems)
	n.health.OnRequest.Add(n.broker.TombstoneProblems)
	n.health.OnRequest.Add(n.broker.TransactionProblems)
	n.monitorBroker()
	n.spawn(n.erasure.Run)
	n.spawn(plane.WatchFullBrokers)
	n.run("share coordinator", n.shareStates.Run)
	n.run("share sessions", n.shares.Run)
	n.run("readers of tombstones", n.readers.Run)
	n.run("group coordinator", n.groups.Run)
	n.run("transaction coordinator", n.txns.Run)
	n.metadata.Subscribe(func(_ *metadata.Image, d *metadata.Delta) { n.broker.Apply(d) })
	n.metadata.Subscribe(n.health.LogReplicas())
	return nil
}

// storeForBroker returns nil without a store, which an interface with a nil pointer in it would not be.
func (n *Node) storeForBroker() tier.Store {
	if n.tierStore == nil {
		return nil
	}
	return n.tierStore
}

func (n *Node) monitorBroker() {
	id := n.o.Config.Node.ID
	coordinators := monitoring.Coordinators{NodeID: id, Loads: new(waits.Set), All: []monitoring.Coordinator{
		{Name: "group", Topic: model.GroupMetadataTopic, Keeps: "groups",
			Stats: func() coordinator.Stats { return n.groups.Stats().Runtime }},
		{Name: "transaction", Topic: model.TransactionStateTopic, Keeps: "transactional ids",
			Stats: func() coordinator.Stats { return n.txns.Stats().Runtime }},
		{Name: "share state", Topic: model.ShareGroupStateTopic, Keeps: "share partitions", Stats: n.shareStates.Stats},
	}}
	n.problems.Add(coordinators.Problems) // mutant: hide-failed-load
	n.problems.Add(n.groups.Problems)
	n.problems.Add(n.txns.Problems)
	n.health.OnRequest.Add(n.readers.Problems)
	leaders := monitoring.Leaders{NodeID: id, Local: n.broker, Send: n.links.Do}
	n.o.Registry.MustRegister(n.broker, n.shares, n.erasure, coordinators,
		monitoring.Groups{Stats: n.groups.Stats}, monitoring.Transactions{Stats: n.txns.Stats},
		monitoring.Queues{Controller: n.controller, Quorum: n.quorum, Coordinators: coordinators.All},
		monitoring.Tombstones{Readers: n.readers.Describe},
		&monitoring.Lag{Commits: n.groups.AllCommits, Ranges: leaders.Ranges})
}

func (n *Node) register(ctx context.Context) error {
	c, client := &n.o.Config.Node, n.broker.Registration()
	n.progress.Starting(client.WaitsFor)
	joining, cancel := membership.WithJoinTimeout(ctx, n.o.Config, 0)
	defer cancel()
	err := client.Register(joining, registration.Info{
		ClusterID: n.disks.ClusterID(), Process: n.process, Listeners: n.sockets.Registered(), Rack: c.Rack,
		Features: schemas.Features(n.takeover.SupportedFeatures(), n.schemaListener != nil),
	})
	if err != nil {
		return err
	}
	if err := client.Unfence(ctx); err != nil {
		return err
	}
	n.recovery.RecordRegistration(n.image(), client.Epoch())
	n.problems.Add(client.Problems)
	n.health.Brief.Add(client.Problems)
	n.run("heartbeats", client.HeartbeatLoop)
	n.spawn(salvage.Reporter{
		NodeID: c.ID, Dirs: n.disks.Logs, Image: n.image, Forward: brokerLink{n}.Forward, Logger: n.log,
	}.Run)
	return n.takeover.AwaitUnfenced(ctx)
}

func (n *Node) newErasure() *erasure.Service {
	o := erasure.Options{
		NodeID: n.o.Config.Node.ID, Host: n.broker, InStore: n.rollback.LooseCopies, Send: n.links.Do, Dirs: n.disks.Logs,
		Readers: recordReaders{n.files, &n.serving}, Drop: n.erasedLists().Drop, Logger: n.log.Named("cleaner"),
	}
	if n.tierStore != nil {
		o.SweepFenced = erase.NewLateWrites(n.tierStore, n.image).Sweep
		o.SoftDeleted = n.tierStore.SoftDeleted
	}
	return erasure.New(o)
}
