package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/console/signon"
	"github.com/kbroker/kbroker/internal/security/auditlog"
	"github.com/kbroker/kbroker/internal/security/httpauth"
)

const (
	maxLoginBytes = 32 << 10
	anonymous     = "ANONYMOUS"
	clientID      = "kbroker-console"
	logoutRoute   = "POST /api/logout"
)

var (
	errNoSession  = failf(http.StatusUnauthorized, "log in first")
	errWrongLogin = failf(http.StatusUnauthorized, "the cluster does not accept this login")
	errHostACLs   = failf(http.StatusForbidden, "ACLs for particular hosts may apply to you, and the brokers would see the console's address "+
		"instead of yours: log in as a user without such ACLs")
)

// newClient returns a client that gives up quickly, because the page asks again anyway. The login may be nil.
func (s *Server) newClient(login sasl.Mechanism, more ...kgo.Opt) (*kgo.Client, error) {
	if login != nil {
		more = append(more, kgo.SASL(login))
	}
	defaults := []kgo.Opt{kgo.SeedBrokers(s.o.Seed), kgo.Dialer(s.o.Dial), kgo.ClientID(clientID), kgo.DisableClientMetrics(),
		kgo.AlwaysRetryEOF(), // The listener is known, so a new connection that closes means a lost broker, not missing TLS or SASL.
		kgo.MetadataMinAge(250 * time.Millisecond), kgo.RequestRetries(3), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond })}
	return kgo.NewClient(append(defaults, more...)...)
}

// verify logs in on a new connection.
func (s *Server) verify(ctx context.Context, login sasl.Mechanism) error {
	client, err := s.newClient(login)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = admin.New(client).SeedMetadata(ctx)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return errWrongLogin
	}
	return failf(http.StatusBadGateway, "the login at listener %s failed: %v", s.o.Policy.Listener.Name, err)
}

// acceptedMechanism returns the first mechanism with which the broker accepts the credentials.
func (s *Server) acceptedMechanism(ctx context.Context, remote string, c httpauth.Credentials) (sasl.Mechanism, error) {
	release, err := takeTurn(ctx, s.logins, remote)
	if err != nil {
		return nil, err
	}
	defer release()
	for _, m := range c.Mechanisms() {
		if slices.Contains(s.o.Policy.mechanisms, m.Name()) {
			if err = s.verify(ctx, m); err == nil {
				return m, nil
			}
		}
	}
	time.Sleep(httpauth.FailureDelay) // hanging up must not shorten it
	return nil, cmp.Or(err, errWrongLogin)
}

// checkLogin tries credentials at the broker, and writes a refusal to the audit log.
func (s *Server) checkLogin(r *http.Request, c httpauth.Credentials) (sasl.Mechanism, error) {
	login, err := s.acceptedMechanism(r.Context(), r.RemoteAddr, c)
	return login, s.concludeLogin(r, c.User, nil, err)
}

// concludeLogin takes the result of checking a user's credentials, and returns whether the user may enter. It records a refusal.
func (s *Server) concludeLogin(r *http.Request, user string, groups *identity.Groups, err error) error {
	if err != nil {
		user = "" // it may be a password in the wrong field; the broker's own line names a user that exists
	} else if s.o.DependsOnHost(user, groups) {
		err = errHostACLs
	}
	if err != nil {
		s.recordLogin(r, user, err)
	}
	return err
}

func (s *Server) recordLogin(r *http.Request, user string, err error) {
	s.o.AuditLog.Record(s.event(auditlog.Authentication, r, user, err))
	if err != nil {
		s.o.Logger.Info("console login refused", zap.String("remote", r.RemoteAddr), zap.Error(err))
	}
}

// enter opens the session of an accepted login. Only then has the login succeeded, because there may be no room.
func (s *Server) enter(r *http.Request, accepted *session) error {
	err := s.open(accepted)
	if s.HasLogin() {
		s.recordLogin(r, accepted.user, err)
	}
	return err
}

func (s *Server) login(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	r.Body = http.MaxBytesReader(w, r.Body, maxLoginBytes)
	opened, err := s.sessionForLogin(r)
	if err != nil {
		return nil, err
	}
	opened.token = fmt.Sprintf("%d.%s", s.o.NodeID, rand.Text()) // the id tells other brokers where to relay
	if err := s.enter(r, opened); err != nil {
		return nil, err
	}
	s.o.Logger.Info("console login", zap.String("user", opened.user), zap.String("remote", r.RemoteAddr))
	http.SetCookie(w, s.cookie(r, opened.token))
	return json.Marshal(object{})
}

// sessionForLogin checks the credentials or the provider's answer in a request, and returns a session that is not yet open.
func (s *Server) sessionForLogin(r *http.Request) (*session, error) {
	var c struct {
		httpauth.Credentials
		Callback *signon.Callback
	}
	if err := decode(r, &c); err != nil {
		return nil, err
	}
	if c.Callback != nil {
		return s.signOnSession(r, *c.Callback)
	}
	login, err := s.checkLogin(r, c.Credentials)
	return &session{user: c.User, owner: cmp.Or(c.User, c.Token), login: login}, err
}

func (s *Server) open(opened *session) (err error) {
	table, id := &s.sessions, clientID
	if opened.application {
		table, id = &s.applications, applicationClientID
	}
	if opened.client, err = s.newClient(opened.login, kgo.ClientID(id), kgo.Dialer(opened.trackConnections(s.o.Dial))); err != nil {
		return err
	}
	opened.verified.Store(time.Now().UnixMilli())
	opened.credentials.Store(new(s.o.Image().SCRAMUser(opened.user)))
	if err = table.add(s.ctx, opened); err != nil {
		opened.client.Close()
	}
	return err
}

func (s *Server) logout(r *http.Request) ([]byte, error) {
	found := s.sessionOf(r)
	if found != nil && s.HasLogin() {
		found.end()
	}
	answer := object{}
	if next := s.signOff(r.Context(), found); next != "" {
		answer["next"] = next
	}
	return json.Marshal(answer)
}

func (s *Server) expireCookie(w http.ResponseWriter, r *http.Request) {
	expired := s.cookie(r, "")
	expired.MaxAge = -1
	http.SetCookie(w, expired)
}

// cookie has no path, so the browser confines it to the API under whatever prefix a proxy adds.
func (s *Server) cookie(r *http.Request, token string) *http.Cookie {
	secure := r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https:")
	return &http.Cookie{Name: s.cookieName(), Value: token, HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: secure}
}

// cookieName differs by node, because browsers share cookies between the ports of a host. With single sign-on, it differs by
// the console's address, so the brokers behind one address read the same cookie.
func (s *Server) cookieName() string {
	if s.o.SignOn != nil {
		return fmt.Sprintf("kbroker-session-%08x", crc32.ChecksumIEEE([]byte(s.o.SignOn.ConsoleURL())))
	}
	return fmt.Sprint("kbroker-session-", s.o.NodeID)
}

func (s *Server) sessionOf(r *http.Request) *session {
	if cookie, err := r.Cookie(s.cookieName()); err == nil && s.HasLogin() {
		// Even a paused page keeps asking whether its session has ended, which must not keep that alive.
		return s.sessions.lookUp(cookie.Value, r.URL.Path != "/api/session")
	}
	return s.sessions.find("")
}

// authenticate returns the session in which a request runs.
func (s *Server) authenticate(r *http.Request) (*session, error) {
	found, err := s.requireSession(r)
	if err != nil {
		return nil, err
	}
	return found, s.recheck(r.Context(), found)
}

// recheck fails if the user of a session could not log in any more.
func (s *Server) recheck(ctx context.Context, found *session) error {
	if err := s.requireToken(ctx, found); err != nil {
		return err
	}
	found.followGroups()
	credentials := s.o.Image().SCRAMUser(found.user)
	isRecent := time.Since(time.UnixMilli(found.verified.Load())) < httpauth.ReverifyAfter
	switch {
	case s.o.DependsOnHost(found.user, found.groups()):
		return errHostACLs
	case found.login == nil || (isRecent && reflect.DeepEqual(credentials, *found.credentials.Load())):
		return nil
	}
	if err := s.verify(ctx, found.login); err != nil {
		if errors.Is(err, errWrongLogin) {
			found.end()
		}
		return err
	}
	found.verified.Store(time.Now().UnixMilli())
	found.credentials.Store(&credentials)
	return nil
}

// requireSession opens the shared session of a console without a login when it is first needed.
func (s *Server) requireSession(r *http.Request) (*session, error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if found := s.sessionOf(r); found != nil {
		return found, nil
	}
	if s.HasLogin() {
		return nil, errNoSession
	}
	shared := &session{user: anonymous}
	return shared, s.open(shared)
}

// describeSession tells the page what to offer. Before a login it reveals only how to log in.
func (s *Server) describeSession(r *http.Request) ([]byte, error) {
	answer := object{"mechanisms": append([]string{}, s.o.Policy.mechanisms...)}
	if s.o.SignOn != nil {
		answer["signOn"] = s.o.SignOn.ConsoleURL()
	}
	if found, err := s.requireSession(r); err == nil && statusOf(s.recheck(r.Context(), found)) != http.StatusUnauthorized {
		answer["user"], answer["access"], answer["node"], answer["version"] = found.user, levelNames[s.o.Policy.level], s.o.NodeID, s.o.Version
		answer["schemas"] = s.hasRegistry()
		answer["principal"], answer["restricted"] = found.principal(), s.isRestricted(found)
		answer["groups"] = append([]string{}, found.groups().Names()...)
		answer["tiered"] = s.o.Tiered
		answer["mirrors"] = s.o.Image().MirrorCount() > 0
	}
	return json.Marshal(answer)
}
