package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/server"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/internal/takeover/handover"
	"github.com/kbroker/kbroker/internal/takeover/kraft/follow"
)

// clusterLog is the source of the cluster image: this node's quorum member, or an observer.
type clusterLog interface {
	Image() *metadata.Image
	Leader() (id, epoch int32)
	Subscribe(quorum.Subscriber)
	WaitPublished(ctx context.Context, offset int64) error
	Run(ctx context.Context) error
}

// startControl connects the node to the metadata quorum, as a member or as an observer. Its loops end with run.
func (n *Node) startControl(run context.Context) error {
	n.directory = n.newDirectory()
	n.pool, n.own = peer.NewPool(n.controllerPeerOptions()), peer.NewPool(n.controllerPeerOptions())
	n.surveys = handover.NewPool(n.controllerPeerOptions())
	o := controlnet.RouterOptions{
		NodeID: n.o.Config.Node.ID, Directory: n.directory, Peers: n.pool, Own: n.own, VisibleInKRaft: n.visibleInKRaft,
		Timeout: func() time.Duration { return n.cfg.Load().Sockets.RequestTimeout },
		Visible: func(ctx context.Context, offset int64) error { return n.metadata.WaitPublished(ctx, offset) },
	}
	var err error
	if n.o.Config.Node.Controller {
		err = n.startController(run)
		o.Local = n.controller
	} else {
		n.startObserver(run)
	}
	n.router = controlnet.NewRouter(o)
	return err
}

func (n *Node) newDirectory() *controlnet.Directory {
	return controlnet.NewDirectory(&n.o.Config.Node, n.savedControllers(), func() []*metadata.Controller { return n.metadata.Image().Controllers() })
}

// controllerPeerOptions configures connections to controllers. As in Kafka, they use the first of controller.listener.names.
func (n *Node) controllerPeerOptions() peer.Options {
	return n.peerOptions(n.o.Config.Node.ControllerListeners[0])
}

// brokerPeerOptions configures connections to other brokers.
func (n *Node) brokerPeerOptions() peer.Options {
	o := n.peerOptions(n.o.Config.Node.InterBroker)
	o.ClusterID = n.knownCluster
	return o
}

// peerOptions configures connections to the named listener of other nodes.
func (n *Node) peerOptions(listener string) peer.Options {
	return peer.Options{
		Dial: n.certificates.dialer(listener, n.o.Dial), Login: n.sasl.logins[listener], ClientID: fmt.Sprintf("broker-%d", n.o.Config.Node.ID), Negotiate: true,
	}
}

func (n *Node) startObserver(run context.Context) {
	half := n.o.Config.Controller.FetchTimeout / 2 // one half for the long poll, the other for the round trip
	source := controlnet.NewMetadata(n.controllerPeerOptions(), n.directory, n.knownCluster, half, n.log.Named("metadata"))
	n.kraft = follow.New(follow.Options{
		Peer: n.controllerPeerOptions(), Directory: n.directory, ClusterID: n.knownCluster(), FS: n.o.FS, Dir: n.o.Config.Node.MetadataLogDir,
		Wait: half, Admit: n.admitKRaft, Logger: n.log.Named("metadata"),
	})
	observer := quorum.NewObserver(quorum.ObserverOptions{NodeID: n.o.Config.Node.ID, Before: n.followKRaft, Source: source, Wait: half, Logger: n.log.Named("metadata")})
	n.metadata = observer
	observer.Subscribe(n.retireKRaft)
	observer.Subscribe(n.saveControllers)
	observer.Subscribe(n.logRepairs)
	n.run("metadata observer", func() error {
		defer source.Close()
		err := observer.Run(run)
		if errors.Is(err, kerr.InconsistentClusterID) {
			return fmt.Errorf("meta.properties in log.dirs names another cluster than the controllers do: %w; %s", err, otherClusterAdvice)
		}
		return err
	})
}

func (n *Node) startController(run context.Context) error {
	c := n.o.Config
	n.transport = controlnet.NewTransport(controlnet.TransportOptions{
		NodeID: c.Node.ID, Directory: n.directory, Peer: n.controllerPeerOptions(), ClusterID: n.knownCluster, Timeout: c.Controller.RequestTimeout,
		Logger: n.log.Named("quorum"), Refused: n.refusedBy,
	})
	o := n.quorumOptions()
	o.Transport, o.FS = n.transport, n.metadataDir().FS()
	err := n.refuseLostLog(o)
	if err != nil {
		return err
	}
	bootstrap, err := n.loadBootstrap(o.Dir)
	if err != nil {
		return err
	}
	if err := n.openQuorum(o, bootstrap); err != nil {
		return err
	}
	n.metadata = n.quorum
	n.quorum.Subscribe(n.logRepairs)
	n.transport.Bind(n.quorum)
	n.quorum.Watch(func() {
		l := n.quorum.Leadership()
		n.directory.SetActive(controlnet.Active{ID: l.LeaderID, Epoch: l.Epoch})
	})
	id := n.knownCluster()
	made := id == ""
	if made {
		id = model.NewUUID().String()
	}
	n.controller, err = controller.New(controller.Options{
		Quorum: n.quorum, Config: c, NodeID: c.Node.ID, ClusterID: id, AnyCluster: made, Voters: n.configuredVoters(), Rand: newRand(),
		Bootstrap: bootstrap, Logger: n.log.Named("controller"), Quotas: n.quotas, DataLost: n.losses.Record,
	})
	if err != nil {
		return err
	}
	if err := n.startControllerServer(); err != nil {
		return err
	}
	n.o.Registry.MustRegister(evictionMetrics{n.controller}, electionMetrics{n.controller})
	n.problems.add(n.controller.Problems)
	n.watchQuorumLeader(run)
	n.run("controller", func() error { return n.controller.Run(run) })
	n.run("metadata quorum", func() error { return n.runQuorum(run) })
	n.run("dynamic stores", func() error { return n.adoptStoresOnceCaughtUp(run) })
	n.run("metadata scrubber", func() error { return n.scrubMetadataLoop(run) })
	return nil
}

// quorumOptions configures the metadata log. A new log begins with the configured voters, with this node alone if it is
// standalone, and otherwise without members.
func (n *Node) quorumOptions() quorum.Options {
	c := n.o.Config
	o := quorum.Options{
		FS: n.o.FS, Dir: filepath.Join(c.Node.MetadataLogDir, model.ClusterMetadataTopic+"-0"), NodeID: c.Node.ID,
		ElectionTimeout: c.Controller.ElectionTimeout, SnapshotBytes: c.Controller.SnapshotBytes, Logger: n.log.Named("quorum"),
	}
	for _, v := range c.Node.Voters {
		o.Voters = append(o.Voters, v.ID)
	}
	if o.Dynamic = len(o.Voters) == 0; o.Dynamic && c.Node.Standalone {
		o.Founder = n.describeSelf()
	}
	return o
}

// refuseLostLog keeps a sole voter that has lost its metadata log from founding a new cluster (N3). The new cluster would not
// know the topics, and their folders would be quarantined.
func (n *Node) refuseLostLog(o quorum.Options) error {
	if o.Founder == nil && len(o.Voters) != 1 {
		return nil // the other controllers have the log, or this node founds no cluster
	}
	if found, err := quorum.Exists(o.FS, o.Dir, o.NodeID); err != nil || found {
		return err
	}
	return n.refuseRecords(o.Dir)
}

// refuseRecords returns an error if a log directory holds records. metadata is the path of the missing metadata log.
func (n *Node) refuseRecords(metadata string) error {
	for _, d := range n.dirs {
		if d.Err() != nil {
			continue
		}
		folder, err := d.WithRecords()
		if err != nil {
			return err
		}
		if folder != "" {
			return fmt.Errorf("the cluster's metadata log is missing in %s, and without it nobody knows the topics whose records are here, such as %s: "+
				"put it back (metadata.log.dir says where it is looked for), or rebuild it from the partitions with 'kbroker recover'; a new "+
				"cluster needs other directories in log.dirs", metadata, folder)
		}
	}
	return nil
}

// describeSelf returns this controller's entry for the quorum's member list.
func (n *Node) describeSelf() *metadata.Controller {
	c := &metadata.Controller{Directory: n.metadataDir().ID()}
	for _, l := range n.o.Config.Node.ControllerEndpoints() {
		c.Listeners = append(c.Listeners, metadata.Listener{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	return c
}

// configuredVoters are the members of a static quorum.
func (n *Node) configuredVoters() []*metadata.Controller {
	c := &n.o.Config.Node
	var out []*metadata.Controller
	for _, v := range c.Voters {
		l := metadata.Listener{Name: c.ControllerListeners[0], Host: v.Host, Port: uint16(v.Port)}
		out = append(out, &metadata.Controller{Member: model.NewMemberID(v.ID, 0), Voter: true, Listeners: []metadata.Listener{l}})
	}
	return out
}

// controllers lists the voters of the quorum and their addresses on the named listener, or else on their first.
func (n *Node) controllers(listener string) []api.QuorumMember {
	known := n.metadata.Image().Controllers()
	if len(known) == 0 {
		known = n.configuredVoters()
	}
	var out []api.QuorumMember
	for _, c := range known {
		if l, ok := c.Listener(listener); ok && c.Voter {
			out = append(out, api.QuorumMember{ID: c.Member.Node(), Host: l.Host, Port: int32(l.Port)})
		}
	}
	return out
}

// startControllerServer serves the controller listeners. The quorum needs them before anything else can start.
func (n *Node) startControllerServer() error {
	if len(n.controllerSockets) == 0 {
		return nil
	}
	service := api.NewService(api.AtControllers, api.Backends{
		NodeID: n.o.Config.Node.ID, Cluster: controllerView{n}, Controller: localController{n}, Quorum: member{n, controlnet.NewInbox(n.o.Config.Node.ID, n.knownCluster, n.quorum)},
		Quotas: n.quotas, Authorizer: n.newAuthorizer(n.quorum.Image, n.quorum.CaughtUp()), Logger: n.log.Named("api"), Handover: handoverView{n},
		Problems: problemsView{n}, Recovery: unmarkedView{n, n.quorum.Image}, ScrubMetadata: n.scrubMetadata,
	}, newRand())
	var err error
	n.controllerServer, err = server.New(server.Options{
		Listeners: n.controllerSockets, Service: service, Logger: n.log.Named("server"), Registerer: n.o.Registry,
		Config: func() *config.Config { return n.o.Config }, // a dynamic limit must not break the quorum that has to undo it
	})
	if err != nil {
		return err
	}
	n.controllerSockets = nil // the server owns them now
	n.controllerServer.Start()
	return nil
}

// defaultDial is the default of Options.Dial.
func defaultDial(ctx context.Context, network, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, network, address)
}

// resign transfers the quorum's leadership, so that the others need not wait for an election timeout.
func (n *Node) resign(ctx context.Context) {
	if n.quorum == nil || len(n.quorum.Voters()) < 2 {
		return
	}
	active, reign := n.directory.Active()
	if active.ID != n.o.Config.Node.ID || n.quorum.Resign(ctx) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.o.Config.Controller.ElectionTimeout)
	defer cancel()
	select {
	case <-reign.Done():
	case <-ctx.Done():
	}
}
