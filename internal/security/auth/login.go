package auth

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	kgoplain "github.com/twmb/franz-go/pkg/sasl/plain"
	kgoscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth/jaas"
	"github.com/kbroker/kbroker/internal/security/auth/kerberos"
)

// Login is the client half of a mechanism. It is safe for concurrent use. Pass it to Logout after its last use.
type Login = kgosasl.Mechanism

// ErrNoUser is in the chain of the error for a PLAIN or SCRAM login whose JAAS module names no user.
var ErrNoUser = errors.New("no username")

// Logout stops the renewal of a login's tickets, if it has any. The login may be nil.
func Logout(l Login) {
	if closing, ok := l.(kgosasl.ClosingMechanism); ok {
		closing.Close()
	}
}

// NodeLogin returns the login of this node at a SASL listener of other nodes. It opens no connection.
func NodeLogin(cfg *config.Config, listener string) (Login, error) {
	general := listenerSettings(cfg, listener, "")
	key := "sasl.mechanism.inter.broker.protocol"
	if slices.Contains(cfg.Node.ControllerListeners, listener) {
		key = "sasl.mechanism.controller.protocol"
	}
	m, err := findMechanism(general.name(key), general.text(key))
	if err != nil {
		return nil, err
	}
	served := slices.ContainsFunc(cfg.Node.Listeners, func(l config.Listener) bool { return l.Name == listener })
	if served && !slices.ContainsFunc(general.list(enabledKey), func(name string) bool { return strings.EqualFold(name, m.name) }) {
		return nil, fmt.Errorf("%s is %s: it must be included in %s, which is %s", general.name(key), m.name, general.name(enabledKey), general.text(enabledKey))
	}
	return m.login(listenerSettings(cfg, listener, m.name))
}

// ClientLogin returns the login that a Kafka client's properties describe, or nil for a security protocol without SASL.
func ClientLogin(protocol string, properties map[string]string) (Login, error) {
	if !UsesSASL(protocol) {
		return nil, clientSettings(properties, "").checkClasses(loginClasses)
	}
	// A client may omit the last ';'. A listener may not: there it reveals a list of users that was cut off.
	if _, err := jaas.ParseValue(properties[jaasKey] + ";"); err == nil {
		properties = maps.Clone(properties)
		properties[jaasKey] += ";"
	}
	if asksForIAM(properties) {
		return iamLogin(properties)
	}
	m, err := findMechanism("sasl.mechanism", cmp.Or(strings.TrimSpace(properties["sasl.mechanism"]), kerberos.Name))
	if err != nil {
		return nil, fmt.Errorf("%w, %s", err, iamName)
	}
	return m.login(clientSettings(properties, m.name))
}

func (m mechanism) login(s settings) (Login, error) {
	module, err := s.module(m.module)
	if err = cmp.Or(err, s.checkClasses(loginClasses)); err != nil {
		return nil, err
	}
	return m.client(s, module)
}

func (m loginModule) userAndPassword(class string) (user, password string, err error) {
	switch user, password = m.Options["username"], m.Options["password"]; {
	case user == "":
		err = ErrNoUser
	case password == "":
		err = errors.New("no password")
	default:
		return user, password, nil
	}
	return "", "", fmt.Errorf(`%s has %w: want %s required username="..." password="...";`, m.origin, err, class)
}

func plainClient(_ settings, module loginModule) (Login, error) {
	user, password, err := module.userAndPassword(plainModule)
	if err != nil {
		return nil, err
	}
	return kgoplain.Auth{User: user, Pass: password}.AsMechanism(), nil
}

// scramLogin lets SCRAMUser derive the credential that a login matches.
type scramLogin struct {
	Login
	auth *kgoscram.Auth
}

func scramClient(s settings, module loginModule) (Login, error) {
	user, password, err := module.userAndPassword(scramModule)
	if err != nil {
		return nil, err
	}
	a := &kgoscram.Auth{User: user, Pass: password, IsToken: module.Enabled("tokenauth")}
	if s.mechanism == scram.SHA512.String() {
		return scramLogin{a.AsSha512Mechanism(), a}, nil
	}
	return scramLogin{a.AsSha256Mechanism(), a}, nil
}

// SCRAMUserName returns the user of a login, or "" unless the login is that of a SCRAM user.
func SCRAMUserName(l Login) string {
	if s, ok := l.(scramLogin); ok && !s.auth.IsToken {
		return s.auth.User
	}
	return ""
}

// SCRAMUser returns a credential that accepts a login. It returns nil unless the login is that of a SCRAM user.
func SCRAMUser(l Login) (*scram.User, error) {
	s, ok := l.(scramLogin)
	if !ok || s.auth.IsToken {
		return nil, nil
	}
	m, _ := scram.ParseMechanism(l.Name())
	credential, err := m.FromPassword(s.auth.Pass)
	return &scram.User{Name: s.auth.User, Mechanism: m, Credential: credential}, err
}

// CheckSCRAMLogin returns an error if a login is that of a SCRAM user and the image would refuse it.
func CheckSCRAMLogin(l Login, img *metadata.Image) error {
	s, ok := l.(scramLogin)
	if !ok || s.auth.IsToken || slices.ContainsFunc(img.SCRAMUser(s.auth.User), func(u scram.User) bool {
		return u.Mechanism.String() == l.Name() && u.HasPassword(s.auth.Pass)
	}) {
		return nil
	}
	return fmt.Errorf("user %q has no %s credential with the configured password: set it with 'kbroker user set'; "+
		"if the nodes already refuse each other, first start them with their previous settings", s.auth.User, l.Name())
}
