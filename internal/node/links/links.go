package links

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/replication"
)

// Options are the dependencies of Links. All are required.
type Options struct {
	Config *config.Config
	// Peer configures connections to the named listener of other nodes.
	Peer func(listener string) peer.Options
	// ClusterID returns an empty string until the node knows its cluster.
	ClusterID func() string
	Image     func() *metadata.Image
	// SavedControllers returns addresses to try besides the configured ones.
	SavedControllers func() []string
	Logger           *zap.Logger
}

// Links holds a node's connections to other nodes. After Connect it is safe for concurrent use.
type Links struct {
	// Directory and Router lead to the active controller. They are nil until Connect.
	Directory *controlnet.Directory
	Router    *controlnet.Router

	o     Options
	names names
	// forwarded carries the requests of clients to the controller, own those of this node.
	forwarded, own *peer.Pool
	// These lead to other brokers; see poolFor.
	joins, markers, brokers *peer.Pool
}

// New opens no connection yet.
func New(o Options) *Links {
	l := &Links{o: o}
	l.forwarded, l.own = newRetriedPool(l.ToControllers()), newRetriedPool(l.ToControllers())
	l.joins, l.markers, l.brokers = newRetriedPool(l.ToBrokers()), newRetriedPool(l.ToBrokers()), peer.NewPool(l.ToBrokers())
	return l
}

func newRetriedPool(o peer.Options) *peer.Pool {
	o.CallersRetry = true
	return peer.NewPool(o)
}

// Connect sets Directory. It must follow a recovery, which discards the saved addresses.
func (l *Links) Connect() { l.Directory = l.newDirectory() }

// Route sets Router. It fills in the node id, the directory and the connections of the options.
func (l *Links) Route(o controlnet.RouterOptions) {
	o.NodeID, o.Directory, o.Peers, o.Own = l.o.Config.Node.ID, l.Directory, l.forwarded, l.own
	l.Router = controlnet.NewRouter(o)
}

// Close closes the pooled connections.
func (l *Links) Close() {
	l.joins.Close()
	l.markers.Close()
	l.brokers.Close()
	l.forwarded.Close()
	l.own.Close()
}

func (l *Links) newDirectory() *controlnet.Directory {
	members := func() []*metadata.Controller { return l.o.Image().Controllers() }
	return controlnet.NewDirectory(&l.o.Config.Node, l.o.SavedControllers(), members)
}

// ToControllers configures connections to controllers. As in Kafka, they use the first of controller.listener.names.
func (l *Links) ToControllers() peer.Options {
	o := l.to(l.o.Config.Node.ControllerListeners[0])
	dial := o.Dial
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if slices.Contains(l.o.Config.Node.BootstrapServers, address) {
			ctx = peer.ForSharedName(ctx)
		}
		return dial(ctx, network, address)
	}
	return o
}

// ToBrokers configures connections to other brokers.
func (l *Links) ToBrokers() peer.Options { return l.to(l.o.Config.Node.InterBroker) }

// attemptTimeout is as long as Kafka's longest. Behind a silent name server, a look-up takes five seconds for each search domain.
const attemptTimeout = 30 * time.Second

func (l *Links) to(listener string) peer.Options {
	o := l.o.Peer(listener)
	o.Dial, o.DialTimeout = l.names.watch(o.Dial), attemptTimeout
	o.ClusterID, o.NodeID = l.o.ClusterID, l.o.Config.Node.ID
	return o
}

// BrokerAddress is where other brokers reach a broker.
func (l *Links) BrokerAddress(id int32) (string, error) {
	b := l.o.Image().Broker(id)
	if b == nil {
		return "", fmt.Errorf("broker %d is not registered", id)
	}
	name := l.o.Config.Node.InterBroker
	listener, ok := b.Listener(name)
	if !ok {
		return "", fmt.Errorf("broker %d has no listener %s, which inter.broker.listener.name asks for", id, name)
	}
	return net.JoinHostPort(listener.Host, strconv.Itoa(int(listener.Port))), nil
}

// Peer implements replication.Peers.
func (l *Links) Peer(id int32) replication.Peer { return l.Link(id) }

// Link implements broker.Peers.
func (l *Links) Link(id int32) replication.Link {
	return peer.NewLink(l.ToBrokers(), func() (string, error) { return l.BrokerAddress(id) }).Expect(id)
}

// Do implements txncoord.Peers.
func (l *Links) Do(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	address, err := l.BrokerAddress(broker)
	if err != nil {
		return nil, err
	}
	key := kmsg.Key(req.Key())
	if key == kmsg.AddPartitionsToTxn || key == kmsg.WriteTxnMarkers {
		var release func()
		ctx, release = l.untilReplaced(ctx, broker, req)
		defer release()
	}
	return l.poolFor(key).DoAt(ctx, broker, address, req)
}

// poolFor keeps the requests of transactions apart. A join holds its connection while it waits for replication or for the markers of
// the previous transaction, so in a shared pool many joins would leave none for markers and other requests.
func (l *Links) poolFor(key kmsg.Key) *peer.Pool {
	switch key {
	case kmsg.AddPartitionsToTxn:
		return l.joins
	case kmsg.WriteTxnMarkers:
		return l.markers
	default:
		return l.brokers
	}
}

// Voters lists the voters of the quorum, with their addresses on the listener that this node dials.
func (l *Links) Voters() []config.Voter {
	node := &l.o.Config.Node
	return membership.Voters(node, l.o.Image(), node.ControllerListeners[0])
}

// MetadataSource returns a new connection that fetches the metadata log from the controllers in a directory.
func (l *Links) MetadataSource(d *controlnet.Directory, timeout time.Duration) *controlnet.Metadata {
	return controlnet.NewMetadata(l.ToControllers(), d, l.o.ClusterID, timeout, l.o.Logger.Named("metadata"))
}

// FindLeader asks the known and configured controllers for the leader and the cluster id.
func (l *Links) FindLeader(ctx context.Context) (clusterID string, err error) {
	// A separate directory keeps an unanswered request from erasing the leader that raft has reported.
	d := l.newDirectory()
	source := l.MetadataSource(d, l.o.Config.Controller.RequestTimeout)
	defer source.Close()
	resp, err := source.FetchMetadata(ctx, &private.FetchMetadataRequest{NodeID: -1})
	if err != nil {
		return "", err
	}
	active, _ := d.Active()
	l.Directory.SetActive(active)
	return resp.ClusterID, nil
}

// FetchImage returns the current metadata of the controllers that the configuration names, or of further ones.
func (l *Links) FetchImage(ctx context.Context, further []*metadata.Controller) (*metadata.Image, error) {
	d := controlnet.NewDirectory(&l.o.Config.Node, nil, func() []*metadata.Controller { return further })
	source := l.MetadataSource(d, l.o.Config.Controller.RequestTimeout)
	defer source.Close()
	observer := quorum.NewObserver(quorum.ObserverOptions{NodeID: -1, Source: source, Wait: time.Second,
		Logger: l.o.Logger.Named("metadata")})
	following, cancel := context.WithCancel(ctx)
	defer cancel()
	observer.Subscribe(func(*metadata.Image, *metadata.Delta) { cancel() }) // the first call comes when it has caught up
	err := errors.Join(observer.Run(following), ctx.Err())
	return observer.Image(), err
}

// CheckCluster refuses a node of another cluster.
func (l *Links) CheckCluster(id string) error {
	if own := l.o.ClusterID(); own != "" && id != "" && own != id {
		return fmt.Errorf("controller %d belongs to cluster %s, not to cluster %s: %w", l.o.Config.Node.ID, own, id,
			kerr.InconsistentClusterID)
	}
	return nil
}
