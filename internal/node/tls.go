package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
	"github.com/kbroker/kbroker/internal/server"
)

// certificateCheckInterval is how often a node rereads its key stores and trust stores.
const certificateCheckInterval = 10 * time.Second

// certificates holds the TLS endpoints of a node and keeps them current. It is safe for concurrent use.
type certificates struct {
	byListener map[string]*tlsconfig.Endpoint // immutable
	static     *config.Config
	log        *zap.Logger
	// stale has a problem for each listener that uses other stores than the configured ones.
	stale atomic.Pointer[[]model.Problem]

	mu struct {
		sync.Mutex
		// config returns the static configuration until adopt has run.
		config func() *config.Config
		// logged holds each listener's present warnings, so that each is logged once.
		logged map[string][]string
	}
}

// tlsRoles returns the listeners that use TLS, and whether this node accepts on them, dials them, or both.
func tlsRoles(c *config.Config) map[string]tlsconfig.Role {
	roles := map[string]tlsconfig.Role{}
	add := func(listener string, role tlsconfig.Role) {
		if config.UsesTLS(c.Node.Protocol(listener)) {
			roles[listener] |= role
		}
	}
	for _, l := range c.Node.Listeners {
		add(l.Name, tlsconfig.Accepts)
	}
	add(c.Node.ControllerListeners[0], tlsconfig.Dials)
	if c.Node.Broker {
		add(c.Node.InterBroker, tlsconfig.Dials)
	}
	if c.HTTP.TLS && c.HTTP.Listener != "" {
		roles[config.HTTPListener] |= tlsconfig.Accepts
	}
	return roles
}

// loadCertificates reads the stores of all listeners, and watches them until run ends.
func (n *Node) loadCertificates(run context.Context) error {
	c := &certificates{byListener: map[string]*tlsconfig.Endpoint{}, static: n.o.Config, log: n.log.Named("tls")}
	c.mu.logged = map[string][]string{}
	c.mu.config = func() *config.Config { return c.static }
	c.stale.Store(new([]model.Problem))
	for listener, role := range tlsRoles(n.o.Config) {
		e, err := tlsconfig.New(n.o.Config.TLSSettings(listener), role)
		if err != nil {
			return fmt.Errorf("listener %s: %w", listener, err)
		}
		c.byListener[listener] = e
	}
	n.certificates = c
	n.o.Registry.MustRegister(c)
	n.problems.add(func() []model.Problem { return *c.stale.Load() })
	if len(c.byListener) > 0 {
		n.run("certificate renewal", func() error { c.watch(run); return nil })
	}
	return nil
}

// server returns the TLS of a listener, or nil if it has none.
func (c *certificates) server(l config.Listener) server.TLS {
	if !config.UsesTLS(l.SecurityProtocol) {
		return nil
	}
	return c.byListener[l.Name]
}

// dialer adds TLS to dial if the listener uses it.
func (c *certificates) dialer(listener string, dial peer.DialFunc) peer.DialFunc {
	if !config.UsesTLS(c.static.Node.Protocol(listener)) {
		return dial
	}
	return peer.DialTLS(dial, c.byListener[listener].Config)
}

func (c *certificates) watch(ctx context.Context) {
	for ctx.Err() == nil {
		c.reload()
		select {
		case <-ctx.Done():
		case <-time.After(certificateCheckInterval):
		}
	}
}

// configWithDynamic returns the configuration with the dynamic configs of the newest image.
func (n *Node) configWithDynamic() *config.Config {
	img, id := n.metadata.Image(), strconv.Itoa(int(n.o.Config.Node.ID))
	cfg, _ := n.o.Config.WithDynamic( // the broker and the controller log what is left out
		img.Config(metadata.ResourceBroker, ""), img.Config(metadata.ResourceBroker, id))
	return cfg
}

// adoptStoresOnceCaughtUp gives a controller its dynamic stores. An older image may name stores that are long gone.
func (n *Node) adoptStoresOnceCaughtUp(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-n.quorum.CaughtUp():
		return n.certificates.adopt(n.configWithDynamic)
	}
}

// adopt switches a starting node from the stores of its file to those that its dynamic configs name, and follows source
// from then on. After an error the node must not serve, because the file may name an authority that has been retired.
func (c *certificates) adopt(source func() *config.Config) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	cfg := source()
	for _, listener := range slices.Sorted(maps.Keys(c.byListener)) {
		keys := cfg.DynamicStoreKeys(listener)
		if len(keys) == 0 {
			continue
		}
		if err := c.apply(cfg, listener, c.byListener[listener].Replace); err != nil {
			return fmt.Errorf("listener %s: the stores that the dynamic configs name do not open: %w; to go back to those of "+
				"the file, start with --override dynamic.config.ignore=%s", listener, err, strings.Join(keys, ","))
		}
	}
	c.mu.config = source
	return nil
}

// apply passes the settings of a listener to Reload or Replace of its endpoint.
func (c *certificates) apply(cfg *config.Config, listener string, load func(tlsconfig.Settings) (bool, error)) error {
	settings, err := cfg.ResolveTLSSettings(listener)
	if err != nil {
		return err
	}
	changed, err := load(settings)
	if changed {
		expires := c.byListener[listener].Expiry()
		c.log.Info("key store and trust store reloaded", zap.String("listener", listener), zap.Time("expires", expires))
	}
	return err
}

// reload applies changed files and dynamic configs. A listener whose new stores are unusable keeps the old ones.
func (c *certificates) reload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	cfg := c.mu.config()
	var stale []model.Problem
	for _, listener := range slices.Sorted(maps.Keys(c.byListener)) {
		e := c.byListener[listener]
		err := c.apply(cfg, listener, e.Reload)
		warnings := e.Warnings(advertisedHost(&cfg.Node, listener))
		if err != nil {
			warnings = append(warnings, "the previous certificates stay in use: "+err.Error())
			stale = append(stale, model.Problem{Check: "config", Message: fmt.Sprintf(
				"listener %s of node %d still uses its previous key store and trust store: %v", listener, cfg.Node.ID, err)})
		}
		for _, w := range warnings {
			if !slices.Contains(c.mu.logged[listener], w) {
				c.log.Warn(w, zap.String("listener", listener))
			}
		}
		c.mu.logged[listener] = warnings
	}
	c.stale.Store(&stale)
}

// check returns an error unless reload would succeed with cfg on the listeners that affected selects.
func (c *certificates) check(cfg *config.Config, affected func(listener string) bool) error {
	for listener, e := range c.byListener {
		if !affected(listener) {
			continue
		}
		settings, err := cfg.ResolveTLSSettings(listener)
		if err == nil {
			err = e.CheckReload(settings)
		}
		if err != nil {
			return fmt.Errorf("listener %s: %w", listener, err)
		}
	}
	return nil
}

func advertisedHost(n *config.Node, listener string) string {
	for _, l := range slices.Concat(n.Advertised, n.AdvertisedControllers) {
		if l.Name == listener {
			return l.Host
		}
	}
	return ""
}

var certificateExpiry = prometheus.NewDesc("kbroker_tls_certificate_expiry_timestamp_seconds",
	"Unix time at which the certificate of a listener expires.", []string{"listener"}, nil)

// Describe implements prometheus.Collector.
func (c *certificates) Describe(out chan<- *prometheus.Desc) { out <- certificateExpiry }

// Collect implements prometheus.Collector.
func (c *certificates) Collect(out chan<- prometheus.Metric) {
	for listener, e := range c.byListener {
		if expiry := e.Expiry(); !expiry.IsZero() {
			out <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, float64(expiry.Unix()), listener)
		}
	}
}
