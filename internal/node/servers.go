package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/lookup"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/settings"
	"github.com/kbroker/kbroker/internal/node/inspection"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/internal/server"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/internal/server/clienttable"
	"github.com/kbroker/kbroker/internal/server/sockets"
	"github.com/kbroker/kbroker/internal/takeover/live"
	"github.com/kbroker/kbroker/partition/segment"
)

// serve starts a server, which takes the sockets over.
func (n *Node) serve(open *[]sockets.Socket, o server.Options) (*server.Server, error) {
	c := &n.o.Config.Node
	isOtherForClients := func(l config.Listener) bool {
		return l.Name != c.InterBroker && !slices.Contains(c.ControllerListeners, l.Name)
	}
	for _, s := range *open {
		name := s.Config.Name
		l := server.Listener{Name: name, Socket: s.Listener, SASL: n.sasl.Offered(name)}
		if config.UsesTLS(s.Config.SecurityProtocol) {
			l.TLS = n.certificates.Endpoint(name)
		}
		forControllers := slices.Contains(c.ControllerListeners, name)
		l.ForNodes = forControllers || name == c.InterBroker
		l.Protected = l.ForNodes && !forControllers && slices.ContainsFunc(c.Listeners, isOtherForClients)
		o.Listeners = append(o.Listeners, l)
	}
	o.Logger, o.Audit = n.log.Named("server"), n.auditLog
	srv, err := server.New(o)
	if err != nil {
		return nil, err
	}
	*open = nil
	srv.Start()
	return srv, nil
}

func (n *Node) startServer() (err error) {
	if err := n.certificates.Adopt(n.settings.Current); err != nil {
		return err
	}
	authorizer := n.newAuthorizer(nil)
	schemaHost, err := n.hostSchemas(authorizer)
	if err != nil {
		return err
	}
	clients := clienttable.New(time.Now())
	lookups := lookup.New(n.broker.LookupLog, n.o.Config.Log.MaxLookupIndexBytes())
	service := api.NewService(api.AtBrokers, api.Backends{
		NodeID: n.o.Config.Node.ID, Logger: n.log.Named("api"), Data: n.broker, Controller: n.links.Router,
		Cluster: clusterView{n.broker.ImageForClients, n.metadata.Leader, n.settings.Current},
		Groups:  n.groups, Transactions: n.txns, Shares: n.shares, ShareStates: n.shareStates, Readers: n.readers,
		ProducerIDs: n.broker.Registration(), Quotas: n.quotas, Authorizer: authorizer, Schemas: schemaHost.Serve,
		BrokerConfigs: settings.Checker{Settings: n.settings, Stores: n.certificates},
		Handover:      n.takeover, KafkaAPIs: n.links.Directory.KafkaAPIs, Problems: n.health, Audit: n.auditLog,
		Tier: n.tierHandlers(), Mirror: n.startMirrors().Handlers(), WallClock: n.clock.Now, CheckSchemas: schemaHost.CheckBatch,
		Lookup: lookups, Access: n.accessOperations(authorizer), DescribeNode: n.newInspector().Describe,
		Outdated: n.staleness.Outdated,
		Erasure:  n.erasure.Answer, Compact: n.broker.Compact, RefuseWrites: n.rollback.Refusal, Console: n.console.ServeRelayed,
		ErasedRecords: n.erasedOperations(), Clients: api.ClientOperations(clients, n.groups.Rebalances),
		FullOfProducers: n.broker.Usage().FullOfProducers,
	}, newRand())
	n.problems.Add(n.erasedLists().Problems)
	n.problems.Add(service.InternalTopicProblems)
	n.run("automatic topic creation", service.Run)
	n.health.OnRequest.Add(n.sasl.Tokens.ACLProblems)
	sessions := service.FetchSessions()
	sessions.Share = n.stateBudget.Share(n.o.Config.Sockets.SessionPartitions, config.SessionPartitionBytes, sessions.Partitions)
	n.monitorLimits(sessions, lookups)
	n.o.Registry.MustRegister(service, service.ClientMetrics, service.ClientMetrics.Pushed())
	if err := n.sockets.ListenForClients(); err != nil {
		return err
	}
	n.server, err = n.serve(&n.sockets.Brokers, server.Options{
		Service: service, Config: n.settings.Current, Registerer: n.o.Registry, Beside: n.controllerServer,
		ConnectionQuota: n.admitConnection, Background: n.broker.Background(), Image: n.broker.Image, Clients: clients,
		CutOff: n.staleness.CutOff, MayHaveNewLeader: n.staleness.MayHaveNewLeader,
	})
	n.serving.Store(n.server)
	return err
}

// recordReaders implements erasure.Readers.
type recordReaders struct {
	*segment.Cache
	server *atomic.Pointer[server.Server]
}

func (r recordReaders) Undelivered() []copies.Response {
	if s := r.server.Load(); s != nil {
		return s.Undelivered()
	}
	return nil
}

// admitConnection applies connection_creation_rate to the listeners of the broker.
func (n *Node) admitConnection(_, host string) (delay time.Duration, admit bool) {
	return n.quotas.AdmitConnection(n.broker.Image().Quotas(), host, time.Now())
}

// startControllerServer serves the controller listeners. The quorum needs them before anything else can start.
func (n *Node) startControllerServer() (err error) {
	if len(n.sockets.Controllers) == 0 {
		return nil
	}
	id := n.o.Config.Node.ID
	inbox := controlnet.NewInbox(id, n.disks.ClusterID, n.quorum)
	inbox.Admit = n.quorum.Admit
	service := api.NewService(api.AtControllers, api.Backends{
		NodeID: id, Logger: n.log.Named("api"), Cluster: clusterView{n.image, n.quorum.Leader, n.settings.Current},
		Controller: localController{n}, Quorum: member{n, inbox},
		Quotas: n.quotas, Authorizer: n.newAuthorizer(n.quorum.CaughtUp()), Handover: n.takeover,
		Problems: n.health, Recovery: n.recovery.Unmarked(n.image, n.quorum.PostponeFounding), ScrubMetadata: n.health.Scrub,
		Audit: n.auditLog, WallClock: n.clock.Now, DescribeNode: n.newInspector().Describe,
	}, newRand())
	// The configuration is the static one, because a dynamic limit must not break the quorum that has to undo it.
	o := server.Options{Service: service, Config: n.staticConfig, Registerer: n.o.Registry}
	n.controllerServer, err = n.serve(&n.sockets.Controllers, o)
	return err
}

func (n *Node) newInspector() *inspection.Inspector {
	return &inspection.Inspector{Version: n.o.Version, Config: n.settings.Current, Image: n.image, Metrics: n.o.Registry, Links: n.links}
}

func (n *Node) staticConfig() *config.Config { return n.o.Config }

func (n *Node) serveHandover(image func() *metadata.Image, answers *live.Waiting, fn func() error) error {
	return n.serveWithoutQuorum(image, api.Backends{Handover: answers, HandoverOnly: true}, fn)
}

func (n *Node) serveRecovery(img *metadata.Image, answers recovery.Answerer, fn func() error) error {
	image := func() *metadata.Image { return img }
	return n.serveWithoutQuorum(image, api.Backends{Recovery: answers, RecoveryOnly: true}, fn)
}

// serveWithoutQuorum calls fn while the controller listeners serve b. The users and ACLs of image count meanwhile.
func (n *Node) serveWithoutQuorum(image func() *metadata.Image, b api.Backends, fn func() error) error {
	if len(n.sockets.Controllers) == 0 {
		return fn()
	}
	n.useImages(image)
	noLeader := func() (id, epoch int32) { return model.NoLeader, model.NoEpoch }
	b.NodeID, b.Authorizer = n.o.Config.Node.ID, n.earlyAuthorizer(nil)
	b.Cluster = clusterView{image, noLeader, n.staticConfig}
	service := api.NewService(api.AtControllers, b, newRand())
	srv, err := n.serve(&n.sockets.Controllers, server.Options{Service: service, Config: n.staticConfig})
	if err != nil {
		return err
	}
	err = fn()
	closing, cancel := context.WithTimeout(context.Background(), n.o.Config.Controller.RequestTimeout)
	defer cancel()
	_ = srv.Shutdown(closing) // a peer that was cut off asks again
	if err != nil {
		return err
	}
	return n.sockets.ReopenControllers()
}
