package nodeauth

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/security/auth/tlsconfig"
)

// CertificateCheckInterval is how often a node rereads its key stores and trust stores.
const CertificateCheckInterval = 10 * time.Second

// Certificates holds the TLS endpoints of a node and keeps them current. It is safe for concurrent use.
type Certificates struct {
	byListener map[string]*tlsconfig.Endpoint // immutable
	static     *config.Config
	log        *zap.Logger
	// stale has a problem for each listener that uses other stores than the configured ones.
	stale atomic.Pointer[[]model.Problem]
	// revoked has a problem for each own certificate that is revoked. Only Run changes it.
	revoked atomic.Pointer[[]model.Problem]

	mu struct {
		sync.Mutex
		// config returns the static configuration until Adopt has run.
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
	if c.SchemaRegistry.TLS && c.ServesSchemaRegistry() {
		roles[config.SchemaRegistryListener] |= tlsconfig.Accepts
	}
	return roles
}

// LoadCertificates reads the stores of all listeners.
func LoadCertificates(cfg *config.Config, log *zap.Logger) (*Certificates, error) {
	c := &Certificates{byListener: map[string]*tlsconfig.Endpoint{}, static: cfg, log: log}
	c.mu.logged = map[string][]string{}
	c.mu.config = func() *config.Config { return c.static }
	c.stale.Store(new([]model.Problem))
	c.revoked.Store(new([]model.Problem))
	for listener, role := range tlsRoles(cfg) {
		e, err := tlsconfig.New(cfg.TLSSettings(listener), role)
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", listener, err)
		}
		c.byListener[listener] = e
	}
	return c, nil
}

// Endpoint returns the TLS of a listener, or nil if it has none.
func (c *Certificates) Endpoint(listener string) *tlsconfig.Endpoint { return c.byListener[listener] }

// Problems names the listeners that use other stores than the configured ones, cannot check for revocation, or have
// a certificate that is revoked or expires.
func (c *Certificates) Problems() []model.Problem {
	return slices.Concat(*c.revoked.Load(), *c.stale.Load(), c.expiryProblems())
}

// Run rereads the stores regularly, until ctx ends.
func (c *Certificates) Run(ctx context.Context) {
	for alive := len(c.byListener) > 0; alive; alive = loop.Sleep(ctx, CertificateCheckInterval, nil) {
		c.Reload()
		for listener, e := range c.byListener {
			if n := e.CloseRevoked(ctx); n > 0 {
				c.log.Warn("connections with revoked certificates are closed", zap.String("listener", listener), zap.Int("connections", n))
			}
		}
		c.checkOwnRevocation(ctx)
	}
}

// checkOwnRevocation reports the node's own revoked certificates. Otherwise only the logs of its peers would tell why they
// refuse it.
func (c *Certificates) checkOwnRevocation(ctx context.Context) {
	found := listenersByText{}
	for _, listener := range lists.SortedKeys(c.byListener) {
		if err := c.byListener[listener].CheckOwnRevocation(ctx); err != nil {
			found.add(listener, "peers refuse the node's own key store: "+err.Error()+"; replace the key store")
		}
	}
	problems := found.problems("certificate-revoked", c.static.Node.ID)
	for _, p := range problems {
		if !slices.Contains(*c.revoked.Load(), p) {
			c.log.Error(p.Message)
		}
	}
	c.revoked.Store(&problems)
}

// listenersByText sums up what is wrong, because listeners usually share their files.
type listenersByText map[string][]string

func (l listenersByText) add(listener, text string) { l[text] = append(l[text], listener) }

func (l listenersByText) problems(code model.FindingCode, node int32) (problems []model.Problem) {
	for _, text := range lists.SortedKeys(l) {
		noun := "listener"
		if len(l[text]) > 1 {
			noun = "listeners"
		}
		message := fmt.Sprintf("%s %s of node %d: %s", noun, strings.Join(l[text], ", "), node, text)
		problems = append(problems, model.Problem{Code: code, Check: "config", Message: message})
	}
	return problems
}

// reloadRevocationLists returns what keeps a listener's revocation checks from being complete.
func (c *Certificates) reloadRevocationLists(listener string) []string {
	e := c.byListener[listener]
	changed, err := e.ReloadRevocationLists()
	if changed {
		c.log.Info("revocation lists reloaded", zap.String("listener", listener))
	}
	if err != nil {
		return append(e.RevocationWarnings(), "the previous revocation lists stay in use: "+err.Error())
	}
	return e.RevocationWarnings()
}

// Adopt switches a starting node from the stores of its file to those that its dynamic configs name, and follows source
// from then on. After an error the node must not serve, because the file may name an authority that has been retired.
func (c *Certificates) Adopt(source func() *config.Config) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	cfg := source()
	for _, listener := range lists.SortedKeys(c.byListener) {
		keys := cfg.DynamicStoreKeys(listener)
		if len(keys) == 0 {
			continue
		}
		if err := c.apply(cfg, listener, c.byListener[listener].Replace); err != nil {
			return fmt.Errorf("listener %s: the stores that the dynamic configs name do not open: %w; to go back to "+
				"those of the file, start with --override dynamic.config.ignore=%s", listener, err, strings.Join(keys, ","))
		}
	}
	c.mu.config = source
	return nil
}

// apply passes the settings of a listener to Reload or Replace of its endpoint.
func (c *Certificates) apply(cfg *config.Config, listener string, load func(tlsconfig.Settings) (bool, error)) error {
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

// Reload applies changed files and dynamic configs. A listener whose new stores are unusable keeps the old ones.
func (c *Certificates) Reload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	cfg := c.mu.config()
	var stale []model.Problem
	incomplete := listenersByText{}
	for _, listener := range lists.SortedKeys(c.byListener) {
		e := c.byListener[listener]
		err := c.apply(cfg, listener, e.Reload)
		warnings := e.Warnings(advertisedHost(&c.static.Node, listener))
		if err != nil {
			warnings = append(warnings, "the previous certificates stay in use: "+err.Error())
			stale = append(stale, model.Problem{Code: "certificate-reload-failed", Check: "config", Message: fmt.Sprintf(
				"listener %s of node %d still uses its previous key store and trust store: %v", listener, cfg.Node.ID,
				err)})
		}
		for _, w := range c.reloadRevocationLists(listener) {
			warnings = append(warnings, w)
			incomplete.add(listener, w)
		}
		for _, w := range warnings {
			if !slices.Contains(c.mu.logged[listener], w) {
				c.log.Warn(w, zap.String("listener", listener))
			}
		}
		c.mu.logged[listener] = warnings
	}
	stale = append(stale, incomplete.problems("revocation-check-incomplete", cfg.Node.ID)...)
	c.stale.Store(&stale)
}

// CheckStores returns an error unless Reload would succeed with cfg on the listeners that affected selects.
func (c *Certificates) CheckStores(cfg *config.Config, affected func(listener string) bool) error {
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
		if l.Name != listener {
			continue
		}
		// In a static quorum, the other nodes dial the address in controller.quorum.voters.
		own := slices.IndexFunc(n.Voters, func(v config.Voter) bool { return v.ID == n.ID })
		if own >= 0 && listener == n.ControllerListeners[0] {
			return n.Voters[own].Host
		}
		return l.Host
	}
	return ""
}

var certificateExpiry = prometheus.NewDesc("kbroker_tls_certificate_expiry_timestamp_seconds",
	"Unix time at which the first certificate expires that the handshakes of a listener need, authorities included.", []string{"listener"}, nil)

// Describe implements prometheus.Collector.
func (c *Certificates) Describe(out chan<- *prometheus.Desc) { out <- certificateExpiry }

// Collect implements prometheus.Collector.
func (c *Certificates) Collect(out chan<- prometheus.Metric) {
	for listener, e := range c.byListener {
		if expiry := e.Expiry(); !expiry.IsZero() {
			out <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, float64(expiry.Unix()), listener)
		}
	}
}
