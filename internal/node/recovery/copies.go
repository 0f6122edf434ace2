package recovery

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
	"github.com/kbroker/kbroker/internal/controller/membership"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// A copy of a node's directories has the node's ids, so the cluster cannot tell it from the node. The node checks for
// itself, whenever its address is not the one in the metadata. It has moved if the controllers that its configuration
// names have a quorum, nobody answers in its name at the old address, and the cluster has seen no later process than
// its directories have.

const copyAdvice = "To start a separate cluster from a backup, name only the restored controllers in the " +
	"configuration and run 'kbroker recover' on every restored node"

// ErrCopy ends the start of a node whose directories are a copy of another node's.
var ErrCopy = errors.New("these directories are a copy, which must not take the place of the original")

// CheckMovedController keeps a member of a dynamic quorum that has a new address away from the addresses in its
// metadata log, until it knows that it is no copy.
func (s *Startup) CheckMovedController(ctx context.Context) error {
	c, d := &s.Config.Node, s.disk()
	address, id := ControllerAddress(c), d.ReadIdentity()
	sameQuorum := slices.Equal(id.Quorum, c.BootstrapServers)
	if address == "" || address == id.Controller && sameQuorum {
		return nil
	}
	stored, err := quorum.Salvage(s.FS, s.Disks.MetadataLog(), c.ID)
	if err != nil || stored.Image.ClusterID() == "" {
		return nil //nolint:nilerr // opening the log reports it
	}
	if old := s.formerControllerAddress(stored.Image); old != "" && len(stored.Image.Controllers()) > 1 { // mutant: unchecked-move
		var remembered []*metadata.Controller
		if sameQuorum && len(id.Quorum) > 0 { // the quorum may have left the configured addresses, which nobody has changed
			remembered = stored.Image.Controllers()
		}
		err := s.Serve(stored.Image, s.Unmarked(func() *metadata.Image { return stored.Image }, func() {}), func() error {
			return s.confirmMove(ctx, old, remembered)
		})
		if err != nil {
			return err
		}
	}
	id.Controller, id.Quorum, id.Copy = address, c.BootstrapServers, false
	s.saveIdentity(id)
	return nil
}

// formerControllerAddress returns the address that an image has for this controller, if it is not the configured one.
func (s *Startup) formerControllerAddress(img *metadata.Image) string {
	c := &s.Config.Node
	for _, m := range img.Controllers() {
		if c.Controller && m.Member.Node() == c.ID && m.Directory == s.Disks.MetadataDir().ID() {
			if old := m.Address(c.ControllerListeners[0]); old != ControllerAddress(c) {
				return old
			}
		}
	}
	return ""
}

// confirmMove returns nil if this controller is the one that was at the old address.
func (s *Startup) confirmMove(ctx context.Context, old string, remembered []*metadata.Controller) error {
	c := s.Config
	pool := peer.NewPool(s.Links.ToControllers())
	a := askRecovery(ctx, pool, old, &private.RecoveryRequest{}, c.Controller.RequestTimeout)
	pool.Close()
	if a.Err == nil && a.Response.Node.Process == s.Process {
		return nil // the old address is another name for the new one
	}
	why := fmt.Sprintf("the metadata log has this controller at %s and the configuration at %s, and the controllers "+
		"in the configuration have no quorum. If only this node has moved, name the others there and start them; "+
		"move one voter at a time. %s",
		old, ControllerAddress(&c.Node), copyAdvice)
	defer s.Obstacle.Set(func() string { return why })()
	hint := time.AfterFunc(membership.HintAfter, func() { s.Logger.Error("this node does not serve: " + why) })
	defer hint.Stop()
	waiting := ctx
	if c.Node.Broker {
		var cancel context.CancelFunc
		waiting, cancel = membership.WithJoinTimeout(ctx, c, 0)
		defer cancel()
	}
	img, err := s.Links.FetchImage(waiting, remembered)
	if err != nil {
		return fmt.Errorf("%s: %w", why, err)
	}
	return s.refuseCopy(ctx, img, s.formerControllerAddress(img))
}

// refuseCopy fails if the cluster has this node at another address, where the original of these directories runs. The
// verdict is stored, or a copy that is restarted again and again would get in while the original restarts.
func (s *Startup) refuseCopy(ctx context.Context, img *metadata.Image, oldController string) error {
	c, d := &s.Config.Node, s.disk()
	id := d.ReadIdentity()
	oldBroker := s.formerBrokerAddress(img)
	var why string
	switch {
	case oldController == "" && oldBroker == "":
		return nil
	case id.Copy: // mutant: forget-verdict
		why = "an earlier start has found the original"
	case oldBroker != "" && d.Superseded(id, img.Broker(c.ID)):
		why = fmt.Sprintf("broker %d has run at %s since they were copied", c.ID, oldBroker)
	case oldController != "" && s.controllerAnswers(ctx, oldController): // mutant: unasked-controller
		why = fmt.Sprintf("controller %d is running at %s", c.ID, oldController)
	case oldBroker != "" && s.brokerAnswers(ctx, img, oldBroker): // mutant: unasked-broker
		why = fmt.Sprintf("broker %d is running at %s", c.ID, oldBroker)
	default:
		return ctx.Err()
	}
	id.Copy, id.Moved = true, false
	s.saveIdentity(id)
	return fmt.Errorf("%w: %s. %s. If this node is to replace the other one, stop that for good and run 'kbroker "+
		"recover --moved' here",
		ErrCopy, why, copyAdvice)
}

// formerBrokerAddress returns the address at which this broker's directories are registered, if it is not the
// configured one.
func (s *Startup) formerBrokerAddress(img *metadata.Image) string {
	c := &s.Config.Node
	b := img.Broker(c.ID)
	if !c.Broker || b == nil || !slices.ContainsFunc(s.Disks.Logs,
		func(d *logdir.Dir) bool { return slices.Contains(b.LogDirs, d.ID()) }) {
		return ""
	}
	l, ok := b.Listener(c.InterBroker)
	if old := net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))); ok && old != s.ownBrokerAddress() {
		return old
	}
	return ""
}

func (s *Startup) ownBrokerAddress() string {
	listeners := s.Listeners()
	if len(listeners) == 0 {
		return ""
	}
	return net.JoinHostPort(listeners[0].Host, strconv.Itoa(int(listeners[0].Port)))
}

// controllerAnswers reports whether a controller with this node's id and cluster runs at an address. Every version
// accepts an empty batch of raft messages only then.
func (s *Startup) controllerAnswers(ctx context.Context, address string) bool {
	id := s.Config.Node.ID
	resp := s.askOnce(ctx, s.Links.ToControllers(), address,
		&private.RaftMessagesRequest{ClusterID: s.Disks.ClusterID(), From: id, To: id})
	answer, ok := resp.(*private.RaftMessagesResponse)
	return ok && answer.ErrorCode == 0
}

// brokerAnswers is the same for a broker. Apache Kafka knows no request that tells its id.
func (s *Startup) brokerAnswers(ctx context.Context, img *metadata.Image, address string) bool {
	if !img.Policy().PrivateMessages {
		return false
	}
	answer, ok := s.askOnce(ctx, s.Links.ToBrokers(), address, &private.ProbeRequest{}).(*private.ProbeResponse)
	return ok && answer.NodeID == s.Config.Node.ID
}

// askOnce returns nil if there is no answer in time.
func (s *Startup) askOnce(ctx context.Context, o peer.Options, address string, req kmsg.Request) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, s.Config.Controller.RequestTimeout)
	defer cancel()
	link := peer.NewLink(o, func() (string, error) { return address, nil })
	defer link.Close()
	resp, _ := link.Do(ctx, req) // silence is the expected outcome
	return resp
}

// CheckBroker runs before a broker registers. It refuses a copy, and metadata that are of another history or have gone back in time.
func (s *Startup) CheckBroker(ctx context.Context, img *metadata.Image) error {
	c := &s.Config.Node
	if err := s.refuseOlderMetadata(img); err != nil {
		return err
	}
	if !img.Policy().RefuseCopies || c.Standalone && img.BrokerCount() <= 1 && len(img.Controllers()) <= 1 {
		return nil // Kafka's controllers decide by their own rules, and a copy of a single node has no cluster to enter
	}
	id := s.disk().ReadIdentity()
	if id.History.Contradicts(img.HistoryID()) && s.Disks.HasRecords() { // mutant: follow-other-history
		advice := membership.OtherClusterAdvice
		if img.FromKafka() && !img.RunsKbroker(c.ID) {
			advice = "if they were imported without this broker, run 'kbroker takeover import' here with the same copies. Otherwise " + advice
		}
		return fmt.Errorf("the controllers have founded another cluster with the id of this broker's: %s", advice)
	}
	if err := s.refuseCopy(ctx, img, ""); err != nil {
		return err
	}
	id = id.WithProcess(s.Process, img.Broker(c.ID))
	id.Broker, id.Quorum, id.History, id.Copy = s.ownBrokerAddress(), c.BootstrapServers, img.HistoryID(), false
	s.saveIdentity(id)
	return nil
}

// SavedControllers returns the addresses that this broker remembers. If it has both a new address and other controllers in
// its configuration than at its last start, it may be a restored copy, and must not ask them.
func (s *Startup) SavedControllers() []string {
	id := s.disk().ReadIdentity()
	if id.Broker != "" && id.Broker != s.ownBrokerAddress() && !slices.Equal(id.Quorum, s.Config.Node.BootstrapServers) {
		return nil
	}
	return s.Disks.SavedControllers()
}

// saveIdentity only logs a failure, because a full disk must not keep a node from starting.
func (s *Startup) saveIdentity(id Identity) {
	if err := s.disk().WriteIdentity(id); err != nil {
		s.Logger.Warn("this start cannot be recorded; at a new address the node may need 'kbroker recover --moved'",
			zap.Error(err))
	}
}
