package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// Options configures connections to other nodes. It must not change once it is in use.
type Options struct {
	// Dial opens a connection that is ready for requests.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Login authenticates every connection and renews its session. It is nil for a listener without SASL.
	Login sasl.Mechanism
	// ClientID names this node in the requests.
	ClientID string
	// MaxAnswerBytes bounds an answer. Default 128 MiB.
	MaxAnswerBytes int
	// Guard, if set, may refuse an answer before it is decoded. It gets what follows the correlation id.
	Guard func(key, version int16, frame []byte) error
	// DialTimeout bounds the opening of a connection, whatever the deadline of its request. Default 10 s.
	DialTimeout time.Duration
	// Retry and RetryMax are the first and the longest backoff after a failed connection attempt. Default 20 ms and 1 s.
	Retry, RetryMax time.Duration
	// Repeatable means that the requests of a Link are idempotent. A request that fails on a reused connection is then sent
	// once more, because the peer may simply have closed that connection.
	Repeatable bool
	// CallersRetry means that the callers of a Pool repeat each failed request and conclude nothing from it. That spares the Pool the
	// check of an idle connection (peer.P8).
	CallersRetry bool
	// Negotiate makes every connection ask for the peer's versions. The version of a request is then the highest that may be sent,
	// and a request must not be in two calls at once. Its tagged fields must exist in the lower versions too: kmsg writes them in all.
	Negotiate bool
	// NegotiateLogin asks for the versions before the login, which Apache Kafka needs before 2.5. It needs Negotiate.
	NegotiateLogin bool
	// ClusterID, if set, makes every connection check that the peer is the expected node of that cluster. It needs Negotiate, and
	// returns an empty string while the cluster is not known. NodeID is the node that connects.
	ClusterID func() string
	NodeID    int32
}

func (o Options) withDefaults() *Options {
	if o.MaxAnswerBytes == 0 {
		o.MaxAnswerBytes = 128 << 20
	}
	if o.DialTimeout == 0 {
		o.DialTimeout = 10 * time.Second
	}
	if o.Retry == 0 {
		o.Retry = 20 * time.Millisecond
	}
	if o.RetryMax == 0 {
		o.RetryMax = time.Second
	}
	return &o
}

// Address returns a node's host:port. It is called before every connection attempt.
type Address func() (string, error)

// Link is one caller's connection to a node. It is not safe for concurrent use.
type Link struct {
	o       *Options
	address Address
	node    int32
	conn    *conn
	opener  *opener
	// dialed is the address of the last attempt.
	dialed string
	// backoff is the pause after the last failed connection attempt, and retryAt its end.
	backoff time.Duration
	retryAt time.Time
}

// NewLink returns a Link that connects with its first request.
func NewLink(o Options, address Address) *Link {
	return &Link{o: o.withDefaults(), address: address, node: AnyNode, opener: newOpener()}
}

// Expect names the node that the following requests are for, and returns the Link. The default is AnyNode.
func (l *Link) Expect(node int32) *Link {
	l.node = node
	return l
}

// Do sends a request and waits for its answer or the end of ctx. The answer and its byte slices stay valid until the next Do
// or Close. If the connection was lost since the last request, Do retries on a new one, provided that the peer cannot have
// received the request or Repeatable is set.
func (l *Link) Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if l.conn != nil && time.Since(l.conn.used) > idleAge {
		l.disconnect()
	}
	old := l.conn != nil
	resp, sent, err := l.try(ctx, req)
	if err != nil && old && (!sent || l.o.Repeatable) && ctx.Err() == nil {
		resp, _, err = l.try(ctx, req)
	}
	return resp, err
}

func (l *Link) try(ctx context.Context, req kmsg.Request) (resp kmsg.Response, sent bool, err error) {
	if err := l.connect(ctx); err != nil {
		return nil, false, err
	}
	resp, sent, err = l.conn.do(ctx, req)
	if err != nil {
		// A stopping controller of Apache Kafka logs an error for every new connection, so a refusal keeps this one.
		if !errors.Is(err, ErrUnsupported) || !l.conn.versionsHold() {
			l.disconnect()
		}
		return nil, sent, err
	}
	l.backoff, l.retryAt = 0, time.Time{}
	return resp, true, nil
}

// connect leaves the Link with a usable connection to the expected node, or fails.
func (l *Link) connect(ctx context.Context) error {
	if l.conn == nil || l.conn.spent {
		if err := l.open(ctx); err != nil {
			return err
		}
	}
	if l.node == AnyNode || l.node == l.conn.node {
		return nil
	}
	err := l.conn.renewSession(ctx)
	if err == nil {
		err = l.conn.checkIdentity(ctx, l.node) // The connection was opened before Expect.
	}
	if err != nil {
		l.disconnect()
	}
	return err
}

func (l *Link) open(ctx context.Context) error {
	l.disconnect()
	if wait := time.Until(l.retryAt); wait > 0 && !loop.Sleep(ctx, wait, nil) {
		return fmt.Errorf("the node could not be reached a moment ago: %w", context.Cause(ctx))
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	address, err := l.address()
	if err == nil {
		if address != l.dialed {
			l.opener.abandon()
		}
		l.dialed = address
		l.conn, _, err = l.opener.open(ctx, l.o, l.node, address)
	}
	if err != nil {
		if !errors.Is(ctx.Err(), context.Canceled) {
			l.backoff = loop.Backoff(l.backoff, l.o.Retry, l.o.RetryMax)
			l.retryAt = time.Now().Add(l.backoff)
		}
		return err
	}
	l.opener.abandon() // A Link needs no second connection.
	return nil
}

// ReleaseAnswer makes the last answer invalid and frees its memory. It is for a caller that may not send another request for long.
func (l *Link) ReleaseAnswer() {
	if l.conn != nil {
		l.conn.releaseAnswer()
	}
}

// Close ends the connection, or the attempt to open one. The next Do opens another one.
func (l *Link) Close() {
	l.opener.abandon()
	l.disconnect()
}

func (l *Link) disconnect() {
	if l.conn != nil {
		l.conn.close()
		l.conn = nil
	}
}
