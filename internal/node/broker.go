package node

import (
	"context"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/broker"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/dataplane"
	"github.com/kbroker/kbroker/internal/server"
	"github.com/kbroker/kbroker/internal/server/api"
)

func (n *Node) startBroker(ctx context.Context) error {
	n.brokerPool = peer.NewPool(n.brokerPeerOptions())
	plane, err := dataplane.New(dataplane.Options{Image: n.metadata.Image, Peers: brokerPeers{n}, Broker: broker.Options{
		NodeID: n.o.Config.Node.ID, Config: n.o.Config, Logger: n.log, Dirs: n.dirs, Files: n.files,
		Controller: brokerLink{n}, Peers: brokerPeers{n}, ConfigChanged: n.cfg.Store, DataLost: n.losses.Record,
		ScrubMetadata: n.scrubMetadata,
	}})
	n.broker, n.groups, n.txns = plane.Broker, plane.Groups, plane.Transactions
	n.shares, n.shareStates = plane.Shares, plane.ShareStates
	if err != nil {
		return err
	}
	n.o.Registry.MustRegister(n.broker, groupMetrics{n.groups}, transactionMetrics{n.txns}, queueMetrics{n})
	n.problems.add(n.broker.DamageProblems)
	plane.Start()
	n.o.Registry.MustRegister(n.shares)
	n.watchCoordinators()
	n.run("share coordinator", func() error { return n.shareStates.Run(ctx) })
	n.run("share sessions", func() error { return n.shares.Run(ctx) })
	n.run("group coordinator", func() error { return n.groups.Run(ctx) })
	n.run("transaction coordinator", func() error { return n.txns.Run(ctx) })
	n.metadata.Subscribe(func(_ *metadata.Image, d *metadata.Delta) { n.broker.Apply(d) })
	n.metadata.Subscribe((&replicaLog{n.o.Config.Node.ID, n.log, map[model.UUID]map[int32]bool{}}).apply)
	return nil
}

func (n *Node) register(ctx, run context.Context) error {
	reg := registration.Info{ClusterID: n.knownCluster(), Incarnation: n.process, Listeners: n.registeredListeners(), Rack: n.o.Config.Node.Rack}
	reg.Features = n.supportedFeatures()
	joining, cancel := n.withJoinTimeout(ctx)
	defer cancel()
	if err := n.broker.Registration().Register(joining, reg); err != nil {
		return err
	}
	if err := n.broker.Registration().Unfence(ctx); err != nil {
		return err
	}
	n.run("heartbeats", func() error { return n.broker.Registration().HeartbeatLoop(run) })
	n.run("orphans", func() error { n.reportOrphans(run); return nil })
	return n.awaitUnfenced(ctx)
}

func (n *Node) startServer() error {
	if err := n.certificates.adopt(n.configWithDynamic); err != nil {
		return err
	}
	service := api.NewService(api.AtBrokers, api.Backends{
		NodeID: n.o.Config.Node.ID, Logger: n.log.Named("api"), Data: n.broker, Cluster: clusterView{n}, Controller: n.router, Groups: n.groups,
		ProducerIDs: n.broker.Registration(), Transactions: n.txns, Quotas: n.quotas, Authorizer: n.newAuthorizer(n.broker.Image, nil),
		BrokerConfigs: brokerConfigs{n}, Shares: n.shares, ShareStates: n.shareStates, Handover: handoverView{n}, KafkaAPIs: n.directory.KafkaAPIs,
		Problems: problemsView{n},
	}, newRand())
	n.o.Registry.MustRegister(service, service.ClientMetrics, service.ClientMetrics.Pushed())
	var err error
	n.server, err = server.New(server.Options{Listeners: n.sockets, Service: service, Config: n.cfg.Load, Logger: n.log.Named("server"), Registerer: n.o.Registry,
		Beside: n.controllerServer, ConnectionQuota: n.admitConnection, Background: n.broker.Background()})
	if err != nil {
		return err
	}
	n.sockets = nil // the server owns them now
	n.server.Start()
	return nil
}
