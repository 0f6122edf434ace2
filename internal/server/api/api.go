package api

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/compute"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/server/clienttable"
	"github.com/kbroker/kbroker/internal/server/fetchsession"
	"github.com/kbroker/kbroker/protocol/private"
)

// Peer is what the handlers know of a connection. Its exported fields never change: a login replaces the whole Peer.
type Peer struct {
	// Listener names the listener that accepted the connection.
	Listener string
	// Host is the client's IP address, without a port.
	Host string
	// Port is the client's port.
	Port      string
	Principal identity.Principal
	// ByToken is set when the peer logged in with a delegation token.
	ByToken bool
	// Groups come from the OAuth token of the latest authentication.
	Groups *identity.Groups
	// Fetches finds the connection's implicit fetch session. It may be nil.
	Fetches *fetchsession.Connection

	software atomic.Pointer[Software]
}

// forwardedPeer returns the client for which another node has sent a request to a listener.
func forwardedPeer(listener string, client Caller) *Peer {
	return &Peer{Listener: listener, Host: client.Host, Principal: client.Principal, ByToken: client.ByToken, Groups: client.Groups}
}

// WithPrincipal returns the same peer under another identity.
func (p *Peer) WithPrincipal(principal identity.Principal, byToken bool, groups *identity.Groups) *Peer {
	next := &Peer{Listener: p.Listener, Host: p.Host, Port: p.Port, Principal: principal, ByToken: byToken, Groups: groups, Fetches: p.Fetches}
	next.software.Store(p.software.Load())
	return next
}

// Software is the name and version that a client reports (KIP-511).
type Software struct{ Name, Version string }

// Software returns what the peer has reported. It is empty before the first ApiVersions request.
func (p *Peer) Software() Software {
	if s := p.software.Load(); s != nil {
		return *s
	}
	return Software{}
}

// Request is one decoded request.
type Request struct {
	Peer *Peer
	// ClientID is nil when the client gave none.
	ClientID *string
	// Version is one that the API serves.
	Version int16
	// Body has the API's request type. The records of a Produce request point into the frame and become invalid when Serve returns.
	// Everything else may be kept.
	Body kmsg.Request
	// Size is the length of the request's frame in bytes.
	Size int
	// Cost is the result of API.Cost. Memory has reserved that much already.
	Cost int
	// Memory may be nil.
	Memory Memory
	// Turn is taken before heavy computing. The server releases it when the handler waits or replies. It is nil for another node.
	Turn *compute.Turn
	// Activity counts the connection's writes for the list of clients. It may be nil.
	Activity *clienttable.Meter

	// responseBytes counts the entries that withinLimit has built. tooLarge is set once the response may not grow.
	responseBytes int
	tooLarge      error
	// envelope is set if a broker forwarded the request to this controller.
	envelope *envelopeState
	// meter is nil unless a quota applies.
	meter *meter
}

// Caller returns the identity of the request's sender.
func (r *Request) Caller() Caller {
	c := Caller{Principal: r.Peer.Principal, ByToken: r.Peer.ByToken, Groups: r.Peer.Groups, Host: r.Peer.Host, Listener: r.Peer.Listener, Broker: -1}
	if r.envelope != nil {
		c.Broker = r.envelope.broker
	}
	if r.ClientID != nil {
		c.ClientID = *r.ClientID
	}
	return c
}

// Reply is the answer to one request. The zero Reply sends nothing.
type Reply struct {
	// Message is sent in its own version.
	Message kmsg.Response
	// EncodedBytes is about the size of the encoded Message, or 0 if that is not known.
	EncodedBytes int
	// Fetch is sent instead of a Message. The receiver of the Reply must call Release on it.
	Fetch *FetchAnswer
	// Background lets the records of Fetch give way to small writes. A follower's must not, because writes wait for them.
	Background bool
	// Direct lets the server write the answer before the reply function returns. The calling goroutine must hold no lock and
	// have nothing else to do. That saves starting a writer.
	Direct bool
	// Close ends the connection once the earlier answers and Message, if there is one, are sent.
	Close bool
	// Throttle is how long the client must wait because it has exceeded a quota. The server writes it into the answer,
	// sends the answer at once, and serves no further request of the connection for that long (KIP-219).
	Throttle time.Duration
}

// topicChangeWeight is the API.Weight of a request that makes every replica's broker create or remove files and sync them.
const topicChangeWeight = 2 << 20

// serveFunc answers a request by calling reply exactly once, before it returns or later.
type serveFunc func(s *Service, ctx context.Context, r *Request, reply func(Reply))

// Listeners is the kind of listener that serves an API.
type Listeners uint8

const (
	// AtBrokers is every listener except the controller listeners.
	AtBrokers Listeners = iota
	// AtControllers is the listeners of controller.listener.names.
	AtControllers
	// AtAll is both.
	AtAll
)

// includes reports whether an API registered for a is served on a listener of kind b.
func (a Listeners) includes(b Listeners) bool { return a == AtAll || a == b }

// API is the registration of one key.
type API struct {
	// Key is Kafka's API key, or a key of package private.
	Key int16
	// At selects the listeners that serve the API.
	At Listeners
	// Min and Max are the versions served.
	Min, Max int16
	// Legacy counts the versions below Min that are served while legacy.clients.enable is set.
	Legacy int16
	// Overlaps lets the connection's next request be served before this one has its reply.
	Overlaps bool
	// Weight makes a series of these requests give way to small writes. Each counts like a transfer of so many bytes.
	Weight int
	// LongPoll is set if a request may wait for as long as its client or its group wants.
	LongPoll bool
	// EntryBytes is the memory that serving one element of a request's arrays takes, if that differs from defaultEntryBytes.
	EntryBytes int
	// Since lists what each version added, for docs/reference/apis.md.
	Since []string
	// Deviations lists the differences from Apache Kafka, for docs/reference/apis.md.
	Deviations []string

	serve serveFunc
}

// Name is Kafka's name of the API, or that of a private message.
func (a *API) Name() string {
	if a.isPrivate() {
		return private.Name(a.Key)
	}
	return kmsg.NameForKey(a.Key)
}

// isPrivate reports whether only nodes of kbroker know the API.
func (a *API) isPrivate() bool { return a.Key >= private.FirstKey }

// newRequest returns an empty request of a key, nil when the key is unknown.
func newRequest(key int16) kmsg.Request {
	if key >= private.FirstKey {
		return private.New(key)
	}
	return kmsg.RequestForKey(key)
}

// Decode reads a body that has passed Cost. It never panics, and it allocates in proportion to len(body).
func (a *API) Decode(version int16, body []byte) (req kmsg.Request, err error) {
	defer func() {
		if r := recover(); r != nil { // a panic in kmsg must not end the process
			req, err = nil, fmt.Errorf("%s version %d: the decoder failed: %v", a.Name(), version, r)
		}
	}()
	req = newRequest(a.Key)
	req.SetVersion(version)
	if err := req.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("%s version %d: %w", a.Name(), version, err)
	}
	return req, nil
}

// Lowest is the lowest version, including the legacy ones.
func (a *API) Lowest() int16 { return a.Min - a.Legacy }

// Serves reports whether a version may be passed to Service.Serve.
func (a *API) Serves(version int16) bool { return a.Lowest() <= version && version <= a.Max }

// answer adapts a handler that returns its response to a serveFunc. The response is sent in the request's version.
//
//go:noinline
func answer[Q kmsg.Request, R kmsg.Response](handle func(s *Service, ctx context.Context, r *Request, q Q) R) serveFunc {
	return func(s *Service, ctx context.Context, r *Request, reply func(Reply)) {
		resp := handle(s, ctx, r, r.Body.(Q))
		resp.SetVersion(r.Version)
		reply(s.finish(r, resp))
	}
}
