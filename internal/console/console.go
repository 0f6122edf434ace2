package console

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/console/web"
	"github.com/kbroker/kbroker/internal/security/httpserver"
	"github.com/kbroker/kbroker/protocol/private"
)

// Options configures a Console.
type Options struct {
	// Listener is closed by Close.
	Listener net.Listener
	// Gatherer holds the metrics.
	Gatherer prometheus.Gatherer
	// Ready returns nil while the broker serves clients, and otherwise the reason. It is called concurrently.
	Ready func() error
	// InSync is the further condition of /readyz?insync. It is called concurrently, after Ready has succeeded.
	InSync func() error
	// Serving replaces Ready for /readyz?serving. It is called concurrently.
	Serving func() error
	// Profiles switches /debug/pprof on.
	Profiles bool
	// TLS returns the configuration for a new connection. Nil serves plain HTTP.
	TLS    func() *tls.Config
	Access Access
	// Web is the web console, or nil. Close closes it.
	Web    *web.Server
	Logger *zap.Logger
}

// Console serves HTTP from New to Close.
type Console struct {
	server *httpserver.Server
	web    *web.Server
}

const (
	maxConnections = 512
	maxHeaderBytes = 8 << 10
)

// New starts to serve.
func New(o Options) *Console {
	return &Console{web: o.Web, server: httpserver.Start(httpserver.Options{
		Listener: o.Listener, Handler: handler(o), TLS: o.TLS, MaxConnections: maxConnections, MaxHeaderBytes: maxHeaderBytes, Logger: o.Logger,
	})}
}

// Summary tells in a few words what the web console offers. Options.Web must have been set.
func (c *Console) Summary() string { return c.web.Summary() }

// ServeRelayed answers the web console of another broker. A nil Console has no sessions.
func (c *Console) ServeRelayed(ctx context.Context, q *private.ConsoleRequest) *private.ConsoleResponse {
	if c == nil || c.web == nil {
		return &private.ConsoleResponse{ErrorCode: kerr.ResourceNotFound.Code}
	}
	return c.web.ServeRelayed(ctx, q)
}

// Close stops serving; requests under way have until ctx ends.
func (c *Console) Close(ctx context.Context) error {
	if c.web != nil {
		c.web.Close()
	}
	return c.server.Close(ctx)
}

func handler(o Options) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		check := o.Ready
		if r.URL.Query().Has("serving") {
			check = o.Serving
		}
		err := check()
		if err == nil && r.URL.Query().Has("insync") {
			err = o.InSync()
		}
		if err != nil {
			answer(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		answer(w, http.StatusOK, "ready")
	})
	mux.Handle("/", withWeb(o, o.Access.protect(o.Access.refuseRebinding(o.Listener.Addr(), protectedHandler(o)))))
	return mux
}

// withWeb sends the requests of the web console to it, and all others to rest.
func withWeb(o Options, rest http.Handler) http.Handler {
	if o.Web == nil {
		return rest
	}
	var pages http.Handler = o.Web
	if !o.Web.HasLogin() {
		pages = o.Access.protect(pages)
	}
	mux := http.NewServeMux()
	mux.Handle("/", rest)
	mux.Handle("/api/", pages)
	mux.Handle("/assets/", pages)
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept")
		if strings.Contains(r.Header.Get("Accept"), "text/html") {
			pages.ServeHTTP(w, r)
		} else {
			rest.ServeHTTP(w, r)
		}
	})
	return mux
}

func protectedHandler(o Options) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.Gatherer, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: 4}))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, "kbroker: /healthz /readyz /metrics")
	})
	if o.Profiles {
		mux.HandleFunc("/debug/pprof/", pprof.Index)
		mux.HandleFunc("/debug/pprof/cmdline", commandLine)
		mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	}
	return mux
}

func answer(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = io.WriteString(w, fmt.Sprintln(text)) // a peer that went away needs no answer
}
