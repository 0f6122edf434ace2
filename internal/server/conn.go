package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/netio"
	"github.com/kbroker/kbroker/internal/base/throttle"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
	"github.com/kbroker/kbroker/internal/server/api"
	"github.com/kbroker/kbroker/internal/server/clienttable"
	"github.com/kbroker/kbroker/internal/server/fetchsession"
)

// drainTimeout bounds how long a connection stays open for pending answers after its peer has stopped sending.
const drainTimeout = 10 * time.Second

// lastWriteTimeout is how long a stopping server reads the body of a write that has waited for its turn.
const lastWriteTimeout = time.Second

// errDraining ends the reader of a connection when the server stops.
var errDraining = errors.New("the server is stopping")

// conn is one connection. The reader owns it, and cleans up when it ends.
type conn struct {
	s         *Server
	listener  *Listener
	socket    net.Conn
	host      string
	encrypted *netio.TLSConn // runs over socket; nil without TLS
	peer      *api.Peer      // only the reader uses this field
	clientID  *string        // of the newest request; only the reader uses this field
	fromNode  bool           // the peer is another node; only the reader uses this field
	session   session        // nil on a listener without SASL
	frames    *frameReader
	in        *netio.Receiver
	out       *netio.Sender
	q         *queue
	outbox    outbox
	meter     clienttable.Meter
	fetches   fetchsession.Connection
	writers   sync.WaitGroup
	aside     sync.WaitGroup // the goroutine of serveAside

	// verifiesPeer is set if the TLS handshake asks for a certificate.
	verifiesPeer bool

	// waiting ends when requests should stop waiting, because the peer has stopped sending or the server is stopping. alive
	// ends when the connection is closed.
	waiting, alive   context.Context
	endWait, endLife context.CancelFunc
	draining         atomic.Bool
	// current is the context that interruptible returns.
	current    context.Context
	endCurrent context.CancelFunc

	// deferred counts the bytes of served requests whose answers the reader has not sent yet (server.S7). Only the reader uses it.
	deferred int

	// written counts the bytes of responses. Only the holder of the write token uses it.
	written int64

	// used is when bytes last moved in either direction, as time since the server's start.
	used atomic.Int64
	// affinity has the api.Affinity of all requests so far.
	affinity atomic.Uint32
	// askingSince is when the client began to ask a broker that is cut off for leaders or for new records, or zero. It belongs
	// to the reader.
	askingSince time.Time
	// fetchedNothing is set if such a broker's last answer to a consumer's fetch had no records.
	fetchedNothing atomic.Bool
	// mutedUntil is the end of the current throttle, as time since the server's start. It is 0 without a throttle.
	mutedUntil atomic.Int64
	// background is the account of giveWay.
	background throttle.Stream
	// served is set once the peer has received an answer other than ApiVersions.
	served atomic.Bool
	// fromClient is set while the newest request is neither from another node nor from one of kbroker's own programs.
	fromClient atomic.Bool
	// newestIsWrite is set while the newest request is a Produce, even if that has not had its turn yet.
	newestIsWrite atomic.Bool
	// cause is the first reason for closing. closeOnce guards it.
	closeOnce sync.Once
	cause     error
}

func (s *Server) newConn(l *Listener, socket net.Conn, host string) *conn {
	c := &conn{
		s: s, listener: l, socket: socket, host: host,
		peer: &api.Peer{Listener: l.Name, Host: host, Principal: identity.Anonymous()},
	}
	_, c.peer.Port, _ = net.SplitHostPort(socket.RemoteAddr().String()) // an address without a port leaves it empty
	c.peer.Fetches = &c.fetches
	c.q, c.outbox.socket = newQueue(c.startWriter), socket
	if l.TLS != nil {
		config := l.TLS.ServerConfig()
		c.encrypted = netio.NewTLS(socket, tls.Server, config)
		c.verifiesPeer = config.ClientAuth != tls.NoClientCert
	}
	c.in, c.out = netio.NewReceiver(c.stream()), netio.NewSender(c.stream())
	c.frames = newFrameReader(activeReader{c}, s.pool)
	c.alive, c.endLife = context.WithCancel(context.Background())
	c.waiting, c.endWait = context.WithCancel(c.alive)
	if len(l.SASL) > 0 {
		c.session = &saslSession{c, sasl.NewSession(l.SASL)}
	}
	c.touch()
	return c
}

// stream returns the connection that carries the frames.
func (c *conn) stream() net.Conn {
	if c.encrypted != nil {
		return c.encrypted
	}
	return c.socket
}

// activeReader reads from the socket and records the activity. It sends deferred answers before it blocks.
type activeReader struct{ c *conn }

func (a activeReader) Read(p, next []byte) (n int, err error) {
	c := a.c
	// A Produce with acks=all has no answer yet. With no write to save, looking for more requests would only cost a system call.
	if c.deferred > 0 && !c.q.isHeadAnswered() {
		c.sendDeferred()
	}
	if c.deferred > 0 {
		n, err = c.in.TryRead(p, next)
	}
	if c.deferred == 0 || errors.Is(err, netio.ErrNothingYet) {
		c.sendDeferred()
		if next != nil { // p is the rest of a frame
			c.in.Expect(len(p))
			defer c.in.Expect(0)
		}
		n, err = c.in.Read(p, next)
	}
	if n > 0 {
		c.touch()
		c.s.metrics.received.Add(float64(n))
	}
	return n, err
}

func (c *conn) touch() { c.used.Store(int64(time.Since(c.s.started))) }

// silence returns how long no bytes have moved.
func (c *conn) silence() time.Duration { return time.Since(c.s.started) - time.Duration(c.used.Load()) }

// run serves the connection until it ends, and cleans up.
func (c *conn) run() {
	c.openMeter()
	err := c.readLoop()
	c.aside.Wait()
	c.sendDeferred()
	c.endWait()
	if errors.Is(err, io.EOF) || errors.Is(err, errDraining) {
		c.drain()
	}
	c.close(err)
	c.writers.Wait()
	c.fetches.Close()
	c.logClose(c.cause)
	c.s.unregister(c)
	c.closeMeter()
}

// close ends the connection now and releases the queued answers. Requests that a backend is still serving are released when it
// answers them.
func (c *conn) close(cause error) {
	c.closeOnce.Do(func() {
		c.cause = cause
		// A waiting fetch is answered when its context ends. The queue is closed first, so that this answer is not sent (server.S16).
		unsent := c.q.close()
		c.endLife()
		c.closeSocket(cause)
		for _, p := range unsent {
			c.countRequest(p, clienttable.Counts{})
			p.discard()
			c.s.metrics.ended(p)
		}
		wake(c.q.changed)
	})
}

// closeSocket resets a connection that was accepted just before the server stopped. franz-go takes an
// orderly close before its first answer for a refused login and gives up. After a reset it tries the next broker.
//
// It also resets one with undelivered records. After an orderly close, the kernel would go on sending them unseen (server.S14).
func (c *conn) closeSocket(cause error) {
	_, undelivered := c.outbox.counts()
	if errors.Is(cause, errRecords) {
		undelivered-- // No client can use the response that was broken off.
	}
	if undelivered > 0 || errors.Is(cause, errSentAway) || (errors.Is(cause, errDraining) && !c.served.Load()) {
		resetSocket(c.socket)
		return
	}
	_ = c.stream().Close() // nothing more can be done about it
}

// resetSocket closes a connection that was not served, in a way that makes every client retry.
func resetSocket(socket net.Conn) {
	_ = netio.Abort(socket) // nothing more can be done about it
}

// discard releases what an unsent answer holds.
func (p *pending) discard() {
	if p.answered {
		p.share.release()
	}
	if p.answered && p.reply.Fetch != nil {
		p.reply.Fetch.Release()
		p.reply = api.Reply{}
	}
}

// stop makes the connection end once all received requests are answered. An application's fetch that waits gets no answer, as on Kafka.
//
// If KafkaJS reads an answer together with the end of the stream, it queues its next fetch on the closing connection, where no timeout
// covers it. That consumer then hangs for ever and reports nothing. A pause between the answer and the close is no remedy, because a
// request that is sent meanwhile would get no answer. aiokafka ends a transactional producer if that happens to FindCoordinator.
//
// A client that also produces on the connection, as Sarama can, may have sent a write behind the fetch. That write would be lost with
// acks=0, so the fetch is answered and the write gets its turn.
func (c *conn) stop() {
	if c.fromClient.Load() && !c.newestIsWrite.Load() && c.q.isWaitingFor(kmsg.Fetch) { // mutant: ports/close-with-last-answer
		c.close(errDraining)
	}
	// A reader that sees this flag ends the wait of its fetch, which is then answered. So the flag is set after the close.
	c.draining.Store(true)
	// This wakes the reader. It comes before the fetch ends, because the reader may then extend the deadline for a large write.
	_ = c.socket.SetReadDeadline(time.Unix(1, 0)) // a closed socket needs no waking
	c.endWait()
}

// drain waits until all requests are answered and sent, the connection is closed, or drainTimeout is over.
func (c *conn) drain() {
	t := time.NewTimer(drainTimeout)
	defer t.Stop()
	for !c.q.isEmpty() {
		select {
		case <-c.q.changed:
		case <-c.alive.Done():
			return
		case <-t.C:
			return
		}
	}
	c.awaitDelivery()
}

// isClient reports whether an application uses the connection. A check of the port, as load balancers make it, does not count.
func (c *conn) isClient() bool { return c.served.Load() && c.fromClient.Load() }

// logClose logs why a connection ended. Routine reasons are logged at debug level.
func (c *conn) logClose(err error) {
	fields := []zap.Field{zap.String("peer", c.socket.RemoteAddr().String()), zap.String("listener", c.listener.Name), zap.Error(err)}
	switch {
	case errors.Is(err, errAuthentication):
		c.s.metrics.refused.WithLabelValues("authentication").Inc()
		c.s.badPeer.Info("Failed authentication", fields...)
	case errors.Is(err, errNotKafka):
		c.s.metrics.refused.WithLabelValues("not kafka").Inc()
		c.s.badPeer.Warn("a peer does not speak Kafka's protocol to this listener", fields...)
	case errors.Is(err, errRefused):
		c.s.metrics.refused.WithLabelValues("bad request").Inc()
		if sw := c.peer.Software(); sw.Name != "" {
			fields = append(fields, zap.String("client", sw.Name+" "+sw.Version))
		}
		c.s.badPeer.Warn("a peer sent a request that cannot be served", fields...)
	case errors.Is(err, errRecords):
		c.s.badPeer.Warn("a response was broken off, and its files were examined", fields...)
	case isRoutine(err):
		c.s.log.Debug("connection ended", fields...)
	default:
		c.s.badPeer.Info("connection ended", fields...)
	}
}

// isRoutine reports whether an error is a normal end of a connection.
func isRoutine(err error) bool {
	return err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errDraining) ||
		errors.Is(err, errIdle) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) ||
		errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, errSentAway) || isReset(err)
}
