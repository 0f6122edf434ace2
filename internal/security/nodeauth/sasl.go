package nodeauth

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

// SASL is the SASL configuration of a node. It does not change while a listener serves.
type SASL struct {
	// Tokens applies the state of the cluster to logins with OAuth tokens.
	Tokens *Tokens

	cfg      *config.Config
	image    func() *metadata.Image
	log      *zap.Logger
	acceptor *auth.Acceptor
	// offered and logins are keyed by listener. They have no entry for a listener without SASL.
	offered map[string][]sasl.Mechanism
	logins  map[string]auth.Login
	// caughtUp is closed once a controller has the current metadata. It is nil until AcceptProvisionalUsers.
	caughtUp <-chan struct{}
	// bootstrapUsers are those of `format --add-scram`.
	bootstrapUsers []scram.User
	// ownUser matches this node's login at controllers. It is nil unless that login uses SCRAM.
	ownUser *scram.User
}

// NewSASL builds the mechanisms of the node's listeners and its logins at other nodes. Run must follow.
func NewSASL(cfg *config.Config, image func() *metadata.Image, log *zap.Logger) (s *SASL, err error) {
	s = &SASL{cfg: cfg, image: image, log: log}
	s.offered, s.logins = map[string][]sasl.Mechanism{}, map[string]auth.Login{}
	users := &auth.Credentials{Image: image, TokenSecret: cfg.DelegationTokenSecret(), Provisional: s.ProvisionalUsers}
	s.acceptor = &auth.Acceptor{Config: cfg, SCRAM: users.Lookup, Logger: log.Named("auth")}
	s.Tokens = newTokens(cfg, image, s.Offered, s.acceptor.Logger)
	s.acceptor.AdmitToken = s.Tokens.admit
	s.acceptor.ClusterID = func() string { return image().ClusterID() }
	for _, l := range cfg.Node.Listeners {
		if !auth.UsesSASL(l.SecurityProtocol) {
			continue
		}
		if s.offered[l.Name], err = s.acceptor.Mechanisms(l.Name); err != nil {
			return nil, fmt.Errorf("listener %s: %w", l.Name, err)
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
		if s.logins[listener], err = s.nodeLogin(listener); err != nil {
			return nil, fmt.Errorf("the login at listener %s of other nodes: %w", listener, err)
		}
		if name := auth.SCRAMUserName(s.logins[listener]); name != "" {
			users.OwnUsers = append(users.OwnUsers, name)
		}
	}
	if s.ownUser, err = auth.SCRAMUser(s.logins[dialed[0]]); err != nil {
		return nil, err
	}
	return s, nil
}

// Run keeps the mechanisms current until ctx ends, and then logs out.
func (s *SASL) Run(ctx context.Context) {
	s.acceptor.Run(ctx)
	<-ctx.Done()
	for _, login := range s.logins {
		auth.Logout(login)
	}
}

// Offered returns the mechanisms of a listener, or nil if it does not use SASL.
func (s *SASL) Offered(listener string) []sasl.Mechanism { return s.offered[listener] }

// nodeLogin lets a standalone node start without a user of its own, as Kafka does: it connects to no other node.
func (s *SASL) nodeLogin(listener string) (auth.Login, error) {
	login, err := auth.NodeLogin(s.cfg, listener)
	if errors.Is(err, auth.ErrNoUser) && s.cfg.Node.Standalone {
		s.log.Warn("this node cannot log in at other nodes; set its user before you add any", zap.Error(err))
		return nil, nil
	}
	return login, err
}

// AcceptProvisionalUsers is for a controller, before its listeners serve. bootstrap are the first records of a cluster,
// whose users may authenticate until the cluster exists.
func (s *SASL) AcceptProvisionalUsers(bootstrap *metadata.Image, caughtUp <-chan struct{}) {
	s.caughtUp = caughtUp
	for _, credentials := range bootstrap.SCRAMUsers() {
		s.bootstrapUsers = append(s.bootstrapUsers, credentials...)
	}
}

// ProvisionalUsers returns the users that a controller accepts while it starts. The leader must log in to send it the
// metadata, so the metadata cannot be the only source: they may be missing, or older than the nodes' password.
func (s *SASL) ProvisionalUsers() (users []scram.User) {
	if s.caughtUp == nil {
		return nil
	}
	founded := s.image().ClusterID() != ""
	select {
	case <-s.caughtUp:
		if founded {
			return nil
		}
	default:
	}
	if s.ownUser != nil {
		users = append(users, *s.ownUser)
	}
	if !founded {
		users = append(users, s.bootstrapUsers...)
	}
	return users
}

// CheckOwnUsers warns of a SCRAM login of this node that the cluster does not know. Connections that a starting controller
// has accepted would hide the mistake until they break.
func (s *SASL) CheckOwnUsers() {
	for listener, login := range s.logins {
		if err := auth.CheckSCRAMLogin(login, s.image()); err != nil {
			s.log.Warn("other nodes will refuse the login of this node", zap.String("listener", listener), zap.Error(err))
		}
	}
}
