package node

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

// saslSetup is the node's SASL configuration. It does not change once a listener serves.
type saslSetup struct {
	// offered and logins are keyed by listener. They have no entry for a listener without SASL.
	offered map[string][]sasl.Mechanism
	logins  map[string]auth.Login
	// bootstrapUsers are those of `format --add-scram`.
	bootstrapUsers []scram.User
	// ownUser matches this node's login at controllers. It is nil unless that login uses SCRAM.
	ownUser *scram.User
}

// startSASL builds the mechanisms of the node's listeners and its logins at other nodes. They live until run ends.
func (n *Node) startSASL(run context.Context) (err error) {
	cfg := n.o.Config
	credentials := &auth.Credentials{
		Image: func() *metadata.Image { return n.metadata.Image() }, TokenSecret: cfg.DelegationTokenSecret(), Provisional: n.provisionalUsers,
	}
	acceptor := &auth.Acceptor{Config: cfg, SCRAM: credentials.Lookup, Logger: n.log.Named("auth")}
	n.sasl.offered, n.sasl.logins = map[string][]sasl.Mechanism{}, map[string]auth.Login{}
	for _, l := range cfg.Node.Listeners {
		if !auth.UsesSASL(l.SecurityProtocol) {
			continue
		}
		if n.sasl.offered[l.Name], err = acceptor.Mechanisms(l.Name); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	dialed := []string{cfg.Node.ControllerListeners[0]}
	if cfg.Node.Broker {
		dialed = append(dialed, cfg.Node.InterBroker)
	}
	for _, listener := range dialed {
		if !auth.UsesSASL(cfg.Node.Protocol(listener)) {
			continue
		}
		if n.sasl.logins[listener], err = n.nodeLogin(listener); err != nil {
			return fmt.Errorf("the login at listener %s of other nodes: %w", listener, err)
		}
	}
	n.run("authentication", func() error {
		acceptor.Run(run)
		<-run.Done()
		for _, login := range n.sasl.logins {
			auth.Logout(login)
		}
		return nil
	})
	n.sasl.ownUser, err = auth.SCRAMUser(n.sasl.logins[dialed[0]])
	return err
}

// nodeLogin lets a standalone node start without a user of its own, as Kafka does: it connects to no other node.
func (n *Node) nodeLogin(listener string) (auth.Login, error) {
	login, err := auth.NodeLogin(n.o.Config, listener)
	if errors.Is(err, auth.ErrNoUser) && n.o.Config.Node.Standalone {
		n.log.Warn("this node cannot log in at other nodes; set its user before you add any", zap.Error(err))
		return nil, nil
	}
	return login, err
}

// provisionalUsers returns the users that a controller accepts while it starts. The leader must log in to send it the
// metadata, so the metadata cannot be the only source: they may be missing, or older than the nodes' password.
func (n *Node) provisionalUsers() (users []scram.User) {
	if n.quorum == nil {
		return nil
	}
	founded := n.quorum.Image().ClusterID() != ""
	select {
	case <-n.quorum.CaughtUp():
		if founded {
			return nil
		}
	default:
	}
	if n.sasl.ownUser != nil {
		users = append(users, *n.sasl.ownUser)
	}
	if !founded {
		users = append(users, n.sasl.bootstrapUsers...)
	}
	return users
}

// checkOwnUsers warns of a SCRAM login of this node that the cluster does not know. Connections that a starting controller
// has accepted would hide the mistake until they break.
func (n *Node) checkOwnUsers() {
	for listener, login := range n.sasl.logins {
		if err := auth.CheckSCRAMLogin(login, n.metadata.Image()); err != nil {
			n.log.Warn("other nodes will refuse the login of this node", zap.String("listener", listener), zap.Error(err))
		}
	}
}
