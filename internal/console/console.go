package console

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/console/web"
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
	server http.Server
	web    *web.Server
	done   chan struct{}
}

// These bounds keep a client that never finishes its request from holding resources. readTimeout also covers the TLS
// handshake and the time between requests.
const (
	readTimeout    = 5 * time.Second
	writeTimeout   = time.Minute // a profile adds its own duration
	maxHeaderBytes = 8 << 10
	// maxConnections are served at a time, and as many wait. From unfairAge on, one gives way to an address that has fewer.
	maxConnections = 512
	unfairAge      = 250 * time.Millisecond
)

// New starts to serve.
func New(o Options) *Console {
	c := &Console{web: o.Web, done: make(chan struct{})}
	c.server = http.Server{Handler: handler(o), ReadHeaderTimeout: readTimeout, ReadTimeout: readTimeout, MaxHeaderBytes: maxHeaderBytes,
		WriteTimeout: writeTimeout, ErrorLog: zap.NewStdLog(rateLimited(o.Logger))}
	o.Listener = newFairListener(o.Listener)
	if o.TLS != nil {
		o.Listener = tlsListener{o.Listener, o.TLS}
	}
	go func() {
		defer close(c.done)
		if err := c.server.Serve(o.Listener); !errors.Is(err, http.ErrServerClosed) {
			o.Logger.Error("console stopped", zap.Error(err))
		}
	}()
	return c
}

// Summary tells in a few words what the web console offers. Options.Web must have been set.
func (c *Console) Summary() string { return c.web.Summary() }

// Close stops serving; requests under way have until ctx ends.
func (c *Console) Close(ctx context.Context) error {
	if c.web != nil {
		c.web.Close()
	}
	err := c.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, c.server.Close())
	}
	<-c.done
	return err
}

func handler(o Options) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		err := o.Ready()
		if err == nil && r.URL.Query().Has("insync") {
			err = o.InSync()
		}
		if err != nil {
			answer(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		answer(w, http.StatusOK, "ready")
	})
	at := o.Listener.Addr()
	mux.Handle("/", withWeb(o, o.Access.protect(at, o.Access.refuseRebinding(at, protectedHandler(o)))))
	return mux
}

// withWeb sends the requests of the web console to it, and all others to rest.
func withWeb(o Options, rest http.Handler) http.Handler {
	if o.Web == nil {
		return rest
	}
	var pages http.Handler = o.Web
	if !o.Web.HasLogin() {
		pages = o.Access.protect(o.Listener.Addr(), pages)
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
