package web

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// With single sign-on, the brokers share one address, and a load balancer may send each request to another one. A session stays on
// the broker that has opened it, and the others relay its requests there (web.W8). So a refresh token has one user, a logout takes
// effect everywhere at once, and a browser finds the searches that it has started.

// sessionHandler is a handler that needs no connection to the browser.
type sessionHandler func(*http.Request) ([]byte, error)

// relayedRoute is a route that other brokers may ask for.
type relayedRoute struct {
	level level
	serve sessionHandler
}

// handleAtSession registers a route that is served by the broker that holds the request's session.
func (s *Server) handleAtSession(pattern string, needed level, serve sessionHandler) {
	s.relayed[pattern] = relayedRoute{needed, serve}
	s.handle(pattern, needed, func(w http.ResponseWriter, r *http.Request) ([]byte, error) {
		body, err := s.relay(r)
		if errors.Is(err, errNotElsewhere) {
			body, err = serve(r)
		}
		if pattern == logoutRoute && err == nil {
			s.expireCookie(w, r)
		}
		return body, err
	})
}

var errNotElsewhere = errors.New("no other broker holds the session")

// holderOf returns the other running broker that a request's cookie names, or nil.
func (s *Server) holderOf(r *http.Request) (holder *metadata.Broker, token string) {
	cookie, err := r.Cookie(s.cookieName())
	if err != nil || s.o.SignOn == nil {
		return nil, ""
	}
	prefix, _, _ := strings.Cut(cookie.Value, ".")
	id, err := strconv.ParseInt(prefix, 10, 32)
	if err != nil || int32(id) == s.o.NodeID {
		return nil, ""
	}
	if holder = s.o.Image().Broker(int32(id)); holder == nil || holder.Fenced {
		return nil, ""
	}
	return holder, cookie.Value
}

func (s *Server) relay(r *http.Request) ([]byte, error) {
	holder, token := s.holderOf(r)
	if holder == nil {
		return nil, errNotElsewhere
	}
	if err := s.o.Image().Policy().RequireOwnControllers("console sessions that span brokers"); err != nil {
		return nil, failf(http.StatusServiceUnavailable, "the proxy has to send this browser's requests to broker %d: %v", holder.ID, err)
	}
	// The cookie is not checked yet. So strangers must neither fill the memory with large bodies, nor occupy the relays with slow ones.
	if r.ContentLength < 0 || r.ContentLength > maxLoginBytes {
		release, err := takeTurn(r.Context(), s.uploads, r.RemoteAddr)
		if err != nil {
			return nil, err
		}
		defer release()
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, failf(http.StatusBadRequest, "the request is not valid: %v", err)
	}
	release, err := takeTurn(r.Context(), s.relays, r.RemoteAddr)
	if err != nil {
		return nil, err
	}
	defer release()
	answer, err := s.o.AskBroker(r.Context(), holder.ID, &private.ConsoleRequest{
		Session: token, RemoteAddr: r.RemoteAddr, Method: r.Method, Path: r.URL.Path, Query: r.URL.RawQuery, Body: body,
	})
	if err != nil {
		return nil, failf(http.StatusBadGateway, "broker %d holds your session and does not answer", holder.ID)
	}
	switch resp := answer.(*private.ConsoleResponse); {
	case resp.ErrorCode == kerr.ResourceNotFound.Code:
		return nil, errNotElsewhere
	case resp.ErrorCode != 0:
		return nil, failf(http.StatusBadGateway, "broker %d holds your session and refuses broker %d: %v", holder.ID, s.o.NodeID, kerr.ErrorForCode(resp.ErrorCode))
	case resp.Status != http.StatusOK:
		return nil, failf(int(resp.Status), "%s", resp.Body)
	default:
		return resp.Body, nil
	}
}

// ServeRelayed answers a request that another broker has received for a session of this one.
func (s *Server) ServeRelayed(ctx context.Context, q *private.ConsoleRequest) *private.ConsoleResponse {
	if s.o.SignOn == nil || !s.HasLogin() || s.sessions.lookUp(q.Session, false) == nil {
		return &private.ConsoleResponse{ErrorCode: kerr.ResourceNotFound.Code}
	}
	body, err := s.serveRelayed(ctx, q)
	if err != nil {
		return &private.ConsoleResponse{Status: int16(statusOf(err)), Body: []byte(explain(err))}
	}
	return &private.ConsoleResponse{Status: http.StatusOK, Body: body}
}

func (s *Server) serveRelayed(ctx context.Context, q *private.ConsoleRequest) ([]byte, error) {
	rt, ok := s.relayed[q.Method+" "+q.Path]
	switch {
	case !ok:
		return nil, failf(http.StatusNotFound, "broker %d holds your session and does not know this request", s.o.NodeID)
	case rt.level > s.o.Policy.level:
		return nil, failf(http.StatusForbidden, "this needs http.console.access=%s on broker %d", levelNames[rt.level], s.o.NodeID)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	r := &http.Request{
		Method: q.Method, URL: &url.URL{Path: q.Path, RawQuery: q.Query}, RemoteAddr: q.RemoteAddr,
		Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(q.Body)),
	}
	r.AddCookie(s.cookie(r, q.Session))
	return rt.serve(r.WithContext(ctx))
}
