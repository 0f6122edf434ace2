package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/security/auth"
)

// CheckCredentials returns the errors that a start would meet in the key stores and SASL settings of a configuration, and
// when it authenticates at the other nodes. effective is cfg with the dynamic configs. It listens on no socket and opens
// no log directory, so the node may be running.
func CheckCredentials(ctx context.Context, cfg, effective *config.Config) error {
	return checkCredentials(ctx, Options{Config: cfg, Dial: defaultDial}, effective)
}

func checkCredentials(ctx context.Context, o Options, effective *config.Config) error {
	o.Logger, o.Registry = zap.NewNop(), prometheus.NewRegistry()
	n := newNode(o)
	ctx, n.abort = context.WithCancelCause(ctx)
	defer n.loops.Wait()
	defer n.abort(nil)
	if err := errors.Join(n.loadCertificates(ctx), n.startSASL(ctx)); err != nil {
		return err
	}
	c := &o.Config.Node
	controllers := slices.Clone(c.BootstrapServers)
	for _, v := range c.Voters {
		controllers = append(controllers, net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port))))
	}
	// As in a start, the controllers are reached with the stores of the file, because the dynamic configs come from them.
	atControllers := n.tryAuthentication(ctx, c.ControllerListeners[0], controllers)
	err := n.certificates.adopt(func() *config.Config { return effective })
	if err == nil && c.Broker {
		err = n.tryAuthentication(ctx, c.InterBroker, n.brokerAddresses(ctx))
	}
	return errors.Join(atControllers, err)
}

// authenticatesAt reports whether this node presents or verifies credentials when it connects to a listener.
func (n *Node) authenticatesAt(listener string) bool {
	protocol := n.o.Config.Node.Protocol(listener)
	if auth.UsesSASL(protocol) {
		return n.sasl.logins[listener] != nil // a standalone node needs no user
	}
	return config.UsesTLS(protocol)
}

// brokerAddresses asks the broker that runs here for the addresses of all brokers on the listener between them. Without
// an answer it returns that broker's own.
func (n *Node) brokerAddresses(ctx context.Context) []string {
	c := &n.o.Config.Node
	i := slices.IndexFunc(c.Advertised, func(l config.Listener) bool { return l.Name == c.InterBroker })
	if i < 0 || !n.authenticatesAt(c.InterBroker) {
		return nil
	}
	own := net.JoinHostPort(c.Advertised[i].Host, strconv.Itoa(int(c.Advertised[i].Port)))
	pool := peer.NewPool(n.peerOptions(c.InterBroker))
	defer pool.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = req.MaxVersion(), []kmsg.MetadataRequestTopic{}
	resp, err := pool.Do(ctx, own, req)
	if err != nil {
		return []string{own}
	}
	var addresses []string
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		addresses = append(addresses, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	return addresses
}

// tryAuthentication connects to a secured listener of other nodes and returns the first refusal. An address at which
// nothing listens counts only if no other answers, because a list of controllers may name retired ones.
func (n *Node) tryAuthentication(ctx context.Context, listener string, addresses []string) error {
	if len(addresses) == 0 || !n.authenticatesAt(listener) {
		return nil
	}
	errs := make([]error, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() {
			link := peer.NewLink(n.peerOptions(listener), func() (string, error) { return address, nil })
			defer link.Close()
			_, errs[i] = link.Versions(ctx)
		})
	}
	wg.Wait()
	answered := slices.Contains(errs, nil)
	for i, err := range errs {
		op, isNetwork := errors.AsType[*net.OpError](err)
		if absent := isNetwork && op.Op == "dial"; err != nil && (!absent || !answered) {
			return fmt.Errorf("this node cannot authenticate at listener %s of %s: %w", listener, addresses[i], err)
		}
	}
	return nil
}
