package sasl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// minReauthInterval is the shortest time between two re-authentications of a connection, as in Kafka.
const minReauthInterval = time.Second

// ErrExpired is in the chain of Admit's error for a request that arrives after the end of the session.
var ErrExpired = errors.New("the SASL session has expired")

type state uint8

const (
	initial state = iota
	versioned
	exchanging
	authenticated
	failed
)

// Verdict tells the server what to do with a request.
type Verdict uint8

const (
	// Close ends the connection without an answer.
	Close Verdict = iota
	// Reject answers ILLEGAL_SASL_STATE and then ends the connection.
	Reject
	// Negotiate marks a step of the login: ApiVersions, SaslHandshake or SaslAuthenticate.
	Negotiate
	// Serve hands the request to its handler.
	Serve
)

// Session is the SASL state of one connection. One goroutine uses it.
type Session struct {
	offered   []Mechanism
	state     state
	mechanism *Mechanism
	exchange  Exchange
	bare      bool
	identity  *Identity // nil before the first login
	// began and expires span the current session. expires is zero for a session without an end.
	began, expires time.Time
	lastReauth     time.Time
}

// NewSession returns the session of a new connection to a listener that offers these mechanisms.
func NewSession(offered []Mechanism) *Session { return &Session{offered: offered} }

// Authenticated reports whether the latest exchange has succeeded.
func (s *Session) Authenticated() bool { return s.state == authenticated }

// Identity returns the client's identity, or nil before the first login.
func (s *Session) Identity() *Identity { return s.identity }

// Expiring reports whether the session has an end.
func (s *Session) Expiring() bool { return !s.expires.IsZero() }

// BareTokens reports whether the next frame is a token without a request header, as after SaslHandshake v0.
func (s *Session) BareTokens() bool { return s.state == exchanging && s.bare }

// Mechanism returns the name of the chosen mechanism, or "" before a successful handshake.
func (s *Session) Mechanism() string {
	if s.mechanism == nil {
		return ""
	}
	return s.mechanism.Name
}

// Admit decides about a request by its API key alone, so that a refused request is never decoded. Close and Reject come
// with the reason.
func (s *Session) Admit(key kmsg.Key, now time.Time) (Verdict, error) {
	switch {
	case s.state == authenticated:
		return s.admitAuthenticated(key, now)
	case s.state == initial && key == kmsg.ApiVersions,
		(s.state == initial || s.state == versioned) && key == kmsg.SASLHandshake,
		s.state == exchanging && key == kmsg.SASLAuthenticate:
		return Negotiate, nil
	case s.state == exchanging:
		return Reject, s.fail(fmt.Errorf("a %s request arrived in the middle of the SASL exchange", key.Name()))
	}
	return Close, s.fail(fmt.Errorf("a %s request arrived before the SASL handshake: the client's security.protocol must begin with SASL_", key.Name()))
}

func (s *Session) admitAuthenticated(key kmsg.Key, now time.Time) (Verdict, error) {
	if s.identity.Revoked != nil {
		if err := s.identity.Revoked(); err != nil {
			return Close, s.fail(fmt.Errorf("%w: %w", ErrExpired, err))
		}
	}
	switch {
	case !s.Expiring():
		return Serve, nil
	case key == kmsg.SASLHandshake && now.Sub(s.lastReauth) >= minReauthInterval:
		return Negotiate, nil
	case now.Before(s.expires):
		return Serve, nil
	case !s.expires.After(s.began):
		return Close, s.fail(fmt.Errorf("%w: the token of user %q had ended %v before the login: renew it, or check the clocks",
			ErrExpired, s.identity.User, s.began.Sub(s.expires).Round(time.Second)))
	}
	return Close, s.fail(fmt.Errorf("%w: user %q did not re-authenticate within %v", ErrExpired, s.identity.User, s.expires.Sub(s.began).Round(time.Millisecond)))
}

func (s *Session) fail(err error) error {
	s.state, s.exchange = failed, nil
	return err
}

// VersionsAnswered records an ApiVersions answer without an error. A client gets only one before the login.
func (s *Session) VersionsAnswered() {
	if s.state == initial {
		s.state = versioned
	}
}

// gssTokenTag is the first byte of an initial GSS-API token (RFC 2743, section 3.1). No API key starts with it.
const gssTokenTag = 0x60

// BeginWithoutHandshake reports whether a frame that starts with the given byte opens a Kerberos login, as clients of Kafka 0.9
// do. If so, that frame and the following ones are bare tokens.
func (s *Session) BeginWithoutHandshake(first byte) bool {
	chosen := slices.IndexFunc(s.offered, func(m Mechanism) bool { return m.Name == "GSSAPI" })
	if s.state != initial || first != gssTokenTag || chosen < 0 {
		return false
	}
	s.begin(chosen, true)
	return true
}

func (s *Session) begin(mechanism int, bare bool) {
	s.mechanism = &s.offered[mechanism]
	s.state, s.bare, s.exchange = exchanging, bare, s.mechanism.Begin()
}

// Handshake answers a SaslHandshake that Admit has accepted. After an error the server sends the answer and closes.
func (s *Session) Handshake(req *kmsg.SASLHandshakeRequest, now time.Time) (*kmsg.SASLHandshakeResponse, error) {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.Version = req.Version
	for i := range s.offered {
		resp.SupportedMechanisms = append(resp.SupportedMechanisms, s.offered[i].Name)
	}
	chosen := slices.Index(resp.SupportedMechanisms, req.Mechanism)
	if chosen < 0 {
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return resp, s.fail(fmt.Errorf("the client asks for mechanism %.20q, and sasl.enabled.mechanisms is %s",
			req.Mechanism, strings.Join(resp.SupportedMechanisms, ",")))
	}
	if s.identity != nil {
		if req.Mechanism != s.mechanism.Name {
			resp.ErrorCode = kerr.IllegalSaslState.Code
			return resp, s.fail(fmt.Errorf("the client changes its mechanism to %s during re-authentication", req.Mechanism))
		}
		s.lastReauth = now
	}
	s.begin(chosen, req.Version == 0)
	return resp, nil
}

// Authenticate answers a bare token, or the token of a SaslAuthenticate that Admit has accepted. The caller sets the version
// of the answer. After an error the server sends the answer, unless tokens are bare, and closes.
func (s *Session) Authenticate(ctx context.Context, token []byte, now time.Time) (*kmsg.SASLAuthenticateResponse, error) {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	answer, id, err := s.exchange.Step(ctx, token, now)
	if err == nil && id != nil && s.identity != nil && id.User != s.identity.User {
		err = &Failure{Message: fmt.Sprintf("Cannot change principals during re-authentication from User.%s: User.%s", s.identity.User, id.User)}
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(s.clientMessage(err))
		return resp, s.fail(err)
	}
	resp.SASLAuthBytes, resp.ErrorMessage = answer, new("")
	if id == nil {
		return resp, nil
	}
	s.state, s.exchange, s.identity, s.began, s.expires = authenticated, nil, id, now, id.Expires
	if limit := s.mechanism.MaxLifetime; limit > 0 && (!s.Expiring() || s.expires.Sub(now) > limit) {
		s.expires = now.Add(limit)
	}
	if s.Expiring() {
		resp.SessionLifetimeMillis = max(0, s.expires.Sub(now).Milliseconds())
	}
	return resp, nil
}

func (s *Session) clientMessage(err error) string {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Message
	}
	phase := "authentication"
	if s.identity != nil {
		phase = "re-authentication"
	}
	return "Authentication failed during " + phase + " due to invalid credentials with SASL mechanism " + s.mechanism.Name
}
