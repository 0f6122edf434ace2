package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/controller/controlnet"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/node/recovery"
	"github.com/kbroker/kbroker/protocol/private"
)

// A copy of a node's directories has the node's ids, so the cluster cannot tell it from the node. The node checks for itself,
// whenever its address is not the one in the metadata. It has moved if the controllers that its configuration names have a
// quorum, nobody answers in its name at the old address, and the cluster has seen no later process than its directories have.

const copyAdvice = "To start a separate cluster from a backup, name only the restored controllers in the configuration and run " +
	"'kbroker recover' on every restored node"

// errCopy ends the start of a node whose directories are a copy of another node's.
var errCopy = errors.New("these directories are a copy, which must not take the place of the original")

// checkMovedController keeps a member of a dynamic quorum that has a new address away from the addresses in its metadata log,
// until it knows that it is no copy.
func (n *Node) checkMovedController(ctx context.Context) error {
	c, d := &n.o.Config.Node, n.disk()
	address, id := recovery.ControllerAddress(c), d.ReadIdentity()
	sameQuorum := slices.Equal(id.Quorum, c.BootstrapServers)
	if address == "" || address == id.Controller && sameQuorum {
		return nil
	}
	o := n.quorumOptions()
	stored, err := quorum.Salvage(o.FS, o.Dir, o.NodeID)
	if err != nil || stored.Image.ClusterID() == "" {
		return nil //nolint:nilerr // opening the log reports it
	}
	if old := n.formerControllerAddress(stored.Image); old != "" && len(stored.Image.Controllers()) > 1 {
		var remembered []*metadata.Controller
		if sameQuorum && len(id.Quorum) > 0 { // the quorum may have left the configured addresses, which nobody has changed
			remembered = stored.Image.Controllers()
		}
		err := n.withoutQuorum(stored.Image, unmarkedView{n, func() *metadata.Image { return stored.Image }}, func() error {
			return n.confirmMove(ctx, old, remembered)
		})
		if err != nil {
			return err
		}
	}
	id.Controller, id.Quorum, id.Copy = address, c.BootstrapServers, false
	n.saveIdentity(id)
	return nil
}

// formerControllerAddress returns the address that an image has for this controller, if it is not the configured one.
func (n *Node) formerControllerAddress(img *metadata.Image) string {
	c := &n.o.Config.Node
	for _, m := range img.Controllers() {
		if c.Controller && m.Member.Node() == c.ID && m.Directory == n.metadataDir().ID() {
			if old := m.Address(c.ControllerListeners[0]); old != recovery.ControllerAddress(c) {
				return old
			}
		}
	}
	return ""
}

// confirmMove returns nil if this controller is the one that was at the old address.
func (n *Node) confirmMove(ctx context.Context, old string, remembered []*metadata.Controller) error {
	c := n.o.Config
	pool := peer.NewPool(n.controllerPeerOptions())
	a := askRecovery(ctx, pool, old, &private.RecoveryRequest{}, c.Controller.RequestTimeout)
	pool.Close()
	if a.Err == nil && a.Response.Node.Process == n.process {
		return nil // the old address is another name for the new one
	}
	why := fmt.Sprintf("the metadata log has this controller at %s and the configuration at %s, and the controllers in the configuration "+
		"have no quorum. If only this node has moved, name the others there and start them; move one voter at a time. %s",
		old, recovery.ControllerAddress(&c.Node), copyAdvice)
	n.setObstacle(func() string { return why })
	defer n.obstacle.Store(nil)
	hint := time.AfterFunc(hintAfter, func() { n.log.Error("this node does not serve: " + why) })
	defer hint.Stop()
	waiting := ctx
	if c.Node.Broker {
		var cancel context.CancelFunc
		waiting, cancel = n.withJoinTimeout(ctx)
		defer cancel()
	}
	img, err := n.fetchImage(waiting, remembered)
	if err != nil {
		return fmt.Errorf("%s: %w", why, err)
	}
	return n.refuseCopy(ctx, img, n.formerControllerAddress(img))
}

// fetchImage returns the current metadata of the controllers that the configuration names, or of further ones.
func (n *Node) fetchImage(ctx context.Context, further []*metadata.Controller) (*metadata.Image, error) {
	d := controlnet.NewDirectory(&n.o.Config.Node, nil, func() []*metadata.Controller { return further })
	source := controlnet.NewMetadata(n.controllerPeerOptions(), d, n.knownCluster, n.o.Config.Controller.RequestTimeout, n.log.Named("metadata"))
	defer source.Close()
	observer := quorum.NewObserver(quorum.ObserverOptions{NodeID: -1, Source: source, Wait: time.Second, Logger: n.log.Named("metadata")})
	following, cancel := context.WithCancel(ctx)
	defer cancel()
	observer.Subscribe(func(*metadata.Image, *metadata.Delta) { cancel() }) // the first call comes when it has caught up
	err := errors.Join(observer.Run(following), ctx.Err())
	return observer.Image(), err
}

// refuseCopy fails if the cluster has this node at another address, where the original of these directories runs. The verdict is stored,
// or a copy that is restarted again and again would get in while the original restarts.
func (n *Node) refuseCopy(ctx context.Context, img *metadata.Image, oldController string) error {
	c, d := &n.o.Config.Node, n.disk()
	id := d.ReadIdentity()
	oldBroker := n.formerBrokerAddress(img)
	var why string
	switch {
	case oldController == "" && oldBroker == "":
		return nil
	case id.Copy:
		why = "an earlier start has found the original"
	case oldBroker != "" && d.Superseded(id, img.Broker(c.ID)):
		why = fmt.Sprintf("broker %d has run at %s since they were copied", c.ID, oldBroker)
	case oldController != "" && n.controllerAnswers(ctx, oldController):
		why = fmt.Sprintf("controller %d is running at %s", c.ID, oldController)
	case oldBroker != "" && n.brokerAnswers(ctx, img, oldBroker):
		why = fmt.Sprintf("broker %d is running at %s", c.ID, oldBroker)
	default:
		return ctx.Err()
	}
	id.Copy, id.Moved = true, false
	n.saveIdentity(id)
	return fmt.Errorf("%w: %s. %s. If this node is to replace the other one, stop that for good and run 'kbroker recover --moved' here",
		errCopy, why, copyAdvice)
}

// formerBrokerAddress returns the address at which this broker's directories are registered, if it is not the configured one.
func (n *Node) formerBrokerAddress(img *metadata.Image) string {
	c := &n.o.Config.Node
	b := img.Broker(c.ID)
	if !c.Broker || b == nil || !slices.ContainsFunc(n.dirs, func(d *logdir.Dir) bool { return slices.Contains(b.LogDirs, d.ID()) }) {
		return ""
	}
	l, ok := b.Listener(c.InterBroker)
	if old := net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))); ok && old != n.ownBrokerAddress() {
		return old
	}
	return ""
}

func (n *Node) ownBrokerAddress() string {
	listeners := n.registeredListeners()
	if len(listeners) == 0 {
		return ""
	}
	return net.JoinHostPort(listeners[0].Host, strconv.Itoa(int(listeners[0].Port)))
}

// controllerAnswers reports whether a controller with this node's id and cluster runs at an address. Every version accepts an empty
// batch of raft messages only then.
func (n *Node) controllerAnswers(ctx context.Context, address string) bool {
	id := n.o.Config.Node.ID
	resp := n.askOnce(ctx, n.controllerPeerOptions(), address, &private.RaftMessagesRequest{ClusterID: n.knownCluster(), From: id, To: id})
	answer, ok := resp.(*private.RaftMessagesResponse)
	return ok && answer.ErrorCode == 0
}

// brokerAnswers is the same for a broker. The first release knows no request that tells its id.
func (n *Node) brokerAnswers(ctx context.Context, img *metadata.Image, address string) bool {
	if !servesProbes(img) {
		return false
	}
	answer, ok := n.askOnce(ctx, n.brokerPeerOptions(), address, &private.ProbeRequest{}).(*private.ProbeResponse)
	return ok && answer.NodeID == n.o.Config.Node.ID
}

// askOnce returns nil if there is no answer in time.
func (n *Node) askOnce(ctx context.Context, o peer.Options, address string, req kmsg.Request) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, n.o.Config.Controller.RequestTimeout)
	defer cancel()
	link := peer.NewLink(o, func() (string, error) { return address, nil })
	defer link.Close()
	resp, _ := link.Do(ctx, req) // silence is the expected outcome
	return resp
}

// checkBrokerIdentity runs before a broker registers. It refuses a copy, and the metadata of another history.
func (n *Node) checkBrokerIdentity(ctx context.Context) error {
	c, img := &n.o.Config.Node, n.metadata.Image()
	if img.UnderKRaft() || c.Standalone && img.BrokerCount() <= 1 && len(img.Controllers()) <= 1 {
		return nil // Kafka's controllers decide by their own rules, and a copy of a single node has no cluster to enter
	}
	id := n.disk().ReadIdentity()
	if id.History.Contradicts(img.HistoryID()) && !n.startedEmpty() {
		return fmt.Errorf("the controllers have founded another cluster with the id of this broker's: %s", otherClusterAdvice)
	}
	if err := n.refuseCopy(ctx, img, ""); err != nil {
		return err
	}
	id = id.WithProcess(n.process, img.Broker(c.ID))
	id.Broker, id.Quorum, id.History, id.Copy = n.ownBrokerAddress(), c.BootstrapServers, img.HistoryID(), false
	n.saveIdentity(id)
	return nil
}

// wasPointedElsewhere reports whether this broker has both a new address and other controllers in its configuration than at its last
// start. It may be a restored copy then, and must not ask the controllers that it remembers.
func (n *Node) wasPointedElsewhere() bool {
	id := n.disk().ReadIdentity()
	return id.Broker != "" && id.Broker != n.ownBrokerAddress() && !slices.Equal(id.Quorum, n.o.Config.Node.BootstrapServers)
}

// saveIdentity only logs a failure, because a full disk must not keep a node from starting.
func (n *Node) saveIdentity(id recovery.Identity) {
	if err := n.disk().WriteIdentity(id); err != nil {
		n.log.Warn("this start cannot be recorded; at a new address the node may need 'kbroker recover --moved'", zap.Error(err))
	}
}
