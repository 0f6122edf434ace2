package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/bufpool"
	"github.com/kbroker/kbroker/internal/base/compute"
	"github.com/kbroker/kbroker/internal/base/fair"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/netio"
)

// errIdle ends a connection that had no traffic for connections.max.idle.ms.
var errIdle = errors.New("idle for too long")

// errEvicted ends a connection to make room for one between brokers.
var errEvicted = errors.New("closed to make room for a connection between brokers")

const (
	// acceptRetry and acceptRetryMax space attempts to accept after an error such as too many open files.
	acceptRetry    = 5 * time.Millisecond
	acceptRetryMax = time.Second
	// limitRecheck is how soon a waiting connection notices that max.connections was raised.
	limitRecheck = time.Second
	// sweepPause is the longest time between two checks for idle connections.
	sweepPause = 30 * time.Second
	// badPeerPeriod and badPeerBurst bound the log lines about peers that misbehave.
	badPeerPeriod = 10 * time.Second
	badPeerBurst  = 5
)

// lockoutHint tells an operator whom a dynamic limit keeps out how to get back in.
var lockoutHint = zap.String("hint", "if a dynamic config keeps you out, restart with --override dynamic.config.ignore=KEY")

// Server accepts connections and serves the requests on them.
type Server struct {
	o          Options
	log        *zap.Logger
	badPeer    *zap.Logger // rate-limited
	requestLog *zap.Logger
	pool       *bufpool.Pool
	limits     *limiter
	pace       pacer
	paces      map[string]*pacer // by listener
	metrics    *metrics
	started    time.Time
	names      atomic.Pointer[overrideNames]
	// loginBytes bounds the large SASL tokens in memory.
	loginBytes *fair.Semaphore
	// clients and nodes bound the memory of requests.
	clients, nodes *budgets
	// responses and codecs bound the computing for clients' requests.
	responses, codecs *compute.Budget
	nodeHosts         *nodeHosts

	group    sync.WaitGroup
	stopping context.Context
	stop     context.CancelFunc

	mu struct {
		sync.Mutex
		conns   map[*conn]struct{}
		stopped bool
	}
}

// New returns a server on sockets that are open already. It does not serve before Start.
func New(o Options) (*Server, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("server: %w", err)
	}
	s := &Server{
		o: o, log: o.Logger, badPeer: logging.Limit(o.Logger, badPeerPeriod, badPeerBurst), pool: bufpool.New(),
		clients: newBudgets(o.Config().Sockets.QueuedRequestBytes), nodes: newBudgets(0), loginBytes: newLoginLimit(largeLoginBytes),
		limits: newLimiter(), started: time.Now(), requestLog: newRequestLog(o.Logger),
		paces: map[string]*pacer{}, nodeHosts: &nodeHosts{},
		responses: compute.NewBudget(compute.LongTurn), codecs: compute.NewBudget(compute.ShortTurn),
	}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.mu.conns = map[*conn]struct{}{}
	if o.Beside != nil {
		s.nodeHosts = o.Beside.nodeHosts
		s.pool, s.metrics = o.Beside.pool, o.Beside.metrics.forServer(o.Service.Table(), o.Listeners)
		return s, nil
	}
	s.metrics = newMetrics().forServer(o.Service.Table(), o.Listeners)
	if o.Registerer != nil {
		if err := s.metrics.register(s, o.Registerer); err != nil {
			return nil, fmt.Errorf("server: %w", err)
		}
	}
	return s, nil
}

func (s *Server) cfg() *config.Config { return s.o.Config() }

// Start accepts connections in the background until Shutdown.
func (s *Server) Start() {
	for i := range s.o.Listeners {
		l := &s.o.Listeners[i]
		s.paces[l.Name] = &pacer{}
		l.logins, l.nodeLogins = newLoginQueue(), newLoginQueue()
		if s.cfg().Sockets.Backlog == kafkaBacklog {
			continue
		}
		if err := netio.SetBacklog(l.Socket, s.cfg().Sockets.Backlog); err != nil {
			s.log.Warn("socket.listen.backlog.size cannot be set; the system's own holds", zap.String("listener", l.Name), zap.Error(err))
		}
	}
	for i := range s.o.Listeners {
		l := &s.o.Listeners[i]
		s.group.Go(func() { s.acceptLoop(l) })
	}
	s.group.Go(s.sweepLoop)
	if s.o.Clients != nil {
		s.group.Go(s.advanceClientsLoop)
	}
}

// HasClients reports whether an application is connected. Other nodes do not count.
func (s *Server) HasClients() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if c.isClient() {
			return true
		}
	}
	return false
}

// Shutdown stops accepting, lets every connection answer what it has received (server.S16), closes them and waits for all goroutines.
// When ctx ends first, the connections are closed at once and its error is returned.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop()
	var errs []error
	for i := range s.o.Listeners {
		if err := s.o.Listeners[i].Socket.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	for _, c := range s.stopAll() {
		c.stop()
	}
	stopWaiting := context.AfterFunc(ctx, func() {
		for _, c := range s.stopAll() {
			c.close(errDraining)
		}
	})
	s.group.Wait()
	if !stopWaiting() {
		errs = append(errs, fmt.Errorf("connections were closed with requests in flight: %w", ctx.Err()))
	}
	return errors.Join(errs...)
}

// stopAll makes the server refuse new connections, and returns the open ones.
func (s *Server) stopAll() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.stopped = true
	var all []*conn
	for c := range s.mu.conns {
		all = append(all, c)
	}
	return all
}

func (s *Server) acceptLoop(l *Listener) {
	delay := acceptRetry
	for {
		socket, err := l.Socket.Accept()
		if err == nil {
			delay = acceptRetry
			s.admit(l, socket)
			continue
		}
		if s.stopping.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		s.badPeer.Error("cannot accept connections", zap.String("listener", l.Name), zap.Duration("retry after", delay), zap.Error(err))
		if !loop.Sleep(s.stopping, delay, nil) {
			return
		}
		delay = loop.Backoff(delay, acceptRetry, acceptRetryMax)
	}
}

// admit applies the connection limits and serves or closes a new connection. While it waits, further clients stay in the
// kernel's backlog.
func (s *Server) admit(l *Listener, socket net.Conn) {
	host := hostOf(socket.RemoteAddr())
	if !loop.Sleep(s.stopping, s.creationDelay(l, time.Now()), nil) {
		resetSocket(socket) // the server is stopping
		return
	}
	for {
		cfg := s.cfg()
		names := s.overrideNames(cfg.Sockets.MaxPerIPOverrides)
		v, over, freed := s.limits.admit(l.Name, host, boundsOf(cfg, names, l.Name, host), l.Protected)
		switch v {
		case admitted:
			if over {
				s.evictIdlest(l)
			}
			s.serve(l, socket, host)
			return
		case tooMany:
			s.metrics.refused.WithLabelValues("too many").Inc()
			s.badPeer.Warn("connection refused: its address has as many as it may have (max.connections.per.ip)", zap.String("peer", host), lockoutHint)
			resetSocket(socket)
			return
		case full:
			s.badPeer.Warn("new connections wait because max.connections is reached", zap.String("listener", l.Name), lockoutHint)
			select {
			case <-time.After(limitRecheck):
			case <-freed:
			case <-s.stopping.Done():
				resetSocket(socket) // the server is stopping
				return
			}
		}
	}
}

// creationDelay returns how long a new connection must wait for the broker's and the listener's max.connection.creation.rate.
func (s *Server) creationDelay(l *Listener, now time.Time) time.Duration {
	cfg := s.cfg()
	own := s.paces[l.Name].wait(now, cfg.ListenerLimit(l.Name, config.MaxCreationRate))
	if l.Protected { // as in Kafka, clients do not use up the rate of other brokers
		return own
	}
	return max(own, s.pace.wait(now, cfg.Sockets.MaxCreationRate))
}

// serve starts the reader of an admitted connection.
func (s *Server) serve(l *Listener, socket net.Conn, host string) {
	sockets := &s.cfg().Sockets
	if err := netio.SetBuffers(socket, chosenBuffer(sockets.SendBuffer), chosenBuffer(sockets.ReceiveBuffer)); err != nil {
		s.log.Debug("socket buffers cannot be set", zap.String("peer", host), zap.Error(err))
	}
	c := s.newConn(l, socket, host)
	s.metrics.opened.WithLabelValues(l.Name).Inc()
	s.metrics.connections.WithLabelValues(l.Name).Inc()
	s.mu.Lock()
	stopped := s.mu.stopped
	s.mu.conns[c] = struct{}{}
	s.mu.Unlock()
	if stopped {
		c.stop()
	}
	s.group.Go(c.run)
}

// kafkaBacklog is Kafka's default for socket.listen.backlog.size. The system's maximum is used in its place: a burst of
// clients overflows 50, and each dropped connection waits a second for its retry.
const kafkaBacklog = 50

// kafkaBuffer is Kafka's default for the buffers of sockets, in bytes.
const kafkaBuffer = 102400

// chosenBuffer turns Kafka's default into -1, which leaves the size to the kernel. A fixed size disables the kernel's
// autotuning, and Kafka's default costs a third of the throughput of large batches even on loopback.
func chosenBuffer(size int32) int32 {
	if size == kafkaBuffer {
		return -1
	}
	return size
}

// unregister removes an ended connection from the counts.
func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	delete(s.mu.conns, c)
	s.mu.Unlock()
	s.limits.release(c.listener.Name, c.peer.Host)
	s.metrics.connections.WithLabelValues(c.listener.Name).Dec()
}

// evictIdlest closes the least recently used connection of the unprotected listeners.
func (s *Server) evictIdlest(l *Listener) {
	var oldest *conn
	s.mu.Lock()
	for c := range s.mu.conns {
		if c.listener != l && !c.listener.Protected && (oldest == nil || c.used.Load() < oldest.used.Load()) {
			oldest = c
		}
	}
	s.mu.Unlock()
	if oldest != nil {
		s.metrics.refused.WithLabelValues("pushed out").Inc()
		oldest.close(errEvicted)
	}
}

// sweepLoop closes idle connections.
func (s *Server) sweepLoop() {
	for {
		idle := s.cfg().Sockets.MaxIdle
		pause := sweepPause
		if idle > 0 {
			pause = min(pause, max(idle/4, time.Millisecond))
		}
		if !loop.Sleep(s.stopping, pause, nil) {
			return
		}
		if idle > 0 {
			s.sweep(idle)
		}
	}
}

func (s *Server) sweep(idle time.Duration) {
	limit := int64(time.Since(s.started) - idle)
	var old []*conn
	s.mu.Lock()
	for c := range s.mu.conns {
		if c.used.Load() < limit {
			old = append(old, c)
		}
	}
	s.mu.Unlock()
	for _, c := range old {
		if c.q.isIdle() {
			s.metrics.refused.WithLabelValues("idle").Inc()
			c.close(errIdle)
		}
	}
}
