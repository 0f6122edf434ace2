package api

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/detached"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/server/clientmetrics"
	"github.com/kbroker/kbroker/internal/server/fetchsession"
	"github.com/kbroker/kbroker/internal/server/legacy"
)

// Service answers requests. It is safe for concurrent use. Only automatic topic creations outlast their requests, and Run ends them.
type Service struct {
	Backends
	// ClientMetrics holds what clients have pushed.
	ClientMetrics *clientmetrics.Receiver

	at       Listeners
	table    *Table
	sessions *fetchsession.Cache
	legacy   *legacy.Converter
	log      *zap.Logger
	// limitedLog is rate-limited by message, because clients repeat what has failed.
	limitedLog *zap.Logger
	// refusedWrites has its own limit, because its messages differ by topic.
	refusedWrites *zap.Logger
	creations     creations
	// refusedTopic is the last internal topic that could not be created, or nil.
	refusedTopic atomic.Pointer[refusedTopic]
	// levels are those of Logger and of all loggers that share its root.
	levels *logging.Levels
	// compactions are the forced compactions that the audit log has.
	compactions polledRequests
}

// NewService returns a service for one kind of listener, AtBrokers or AtControllers. The service takes ownership of random,
// which generates fetch session ids.
func NewService(at Listeners, b Backends, random *rand.Rand) *Service {
	log, levels := logging.WithLevels(cmp.Or(b.Logger, zap.NewNop()))
	s := &Service{
		Backends:      b,
		log:           log,
		limitedLog:    logging.Limit(log, time.Minute, 3),
		refusedWrites: logging.Limit(log, time.Minute, 1),
		levels:        levels,
		at:            at,
		creations:     creations{tasks: detached.New(b.Scheduler), byName: map[string]*creation{}},
		table:         NewTable(at),
		sessions:      fetchsession.NewCache(b.Cluster.Config().MaxFetchSessions(), random),
	}
	s.legacy = legacy.New(func() *config.Config { return s.Cluster.Config() }, s.limitedLog)
	s.ClientMetrics = clientmetrics.NewReceiver(b.Cluster.Config().Telemetry, s.limitedLog)
	s.sessions.MaxPartitions = b.Cluster.Config().Sockets.MaxSessionPartitions()
	s.sessions.AllowImplicit()
	s.sessions.Refused = func() {
		s.limitedLog.Warn("a client gets no fetch session and sends full requests: raise max.incremental.fetch.session.cache.slots " +
			"or max.incremental.fetch.session.cache.partitions")
	}
	return s
}

// Run waits until ctx ends, and then cancels the automatic topic creations. The listeners of controllers do not need it.
func (s *Service) Run(ctx context.Context) error {
	defer s.creations.tasks.Close()
	waits := loop.Group{Scheduler: s.Scheduler}
	for ctx.Err() == nil {
		waits.Sleep(ctx, loop.Forever, nil)
	}
	return nil
}

// FetchSessions returns the sessions of all connections.
func (s *Service) FetchSessions() *fetchsession.Cache { return s.sessions }

// Table returns the APIs that the service serves.
func (s *Service) Table() *Table { return s.table }

// Serve calls reply exactly once, before it returns or later on any goroutine. The API must serve the request's version. ctx
// ends when the connection does, and no earlier: a share session lasts as long.
func (s *Service) Serve(ctx context.Context, a *API, r *Request, reply func(Reply)) {
	if s.at == AtControllers && s.playsDead(a, r) {
		reply(Reply{Close: true})
		return
	}
	if s.at == AtControllers && a.Key != int16(kmsg.ApiVersions) && !s.Authorizer.Ready(r.Caller()) {
		reply(Reply{Close: true}) // every client retries after a closed connection; a broker's listeners open only once it is ready
		return
	}
	if r.Version < a.Min && !s.admitLegacy(a, r) {
		reply(Reply{Close: true})
		return
	}
	if s.Quotas != nil && s.Cluster.Image().Quotas().Len() > 0 {
		s.serveWithQuotas(ctx, a, r, reply)
		return
	}
	a.serve(s, ctx, r, reply)
}

// RefuseVersion returns the reply to an unsupported version. Only ApiVersions has one, because clients negotiate with it. For
// any other API it returns false, and the connection must be closed.
func (s *Service) RefuseVersion(key int16) (Reply, bool) {
	if key != int16(kmsg.ApiVersions) {
		return Reply{}, false
	}
	return Reply{Message: s.unsupportedApiVersions()}, true
}
