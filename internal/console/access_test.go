package console

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// boundTo is a listener that has only an address.
type boundTo struct {
	net.Listener
	ip string
}

func (b boundTo) Addr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(b.ip)} }

func TestAccess(t *testing.T) { // console.H1, console.H2
	secured, login := Access{Secured: true}, Access{Secured: true, Username: "u", Password: "p:ä"}
	verified := &tls.ConnectionState{PeerCertificates: make([]*x509.Certificate, 1)}
	for name, c := range map[string]struct {
		access       Access
		ip, password string
		tls          *tls.ConnectionState
		want         int
	}{
		"unsecured":            {Access{}, "::", "", nil, 200},
		"secured":              {secured, "::", "", nil, 403},
		"secured, loopback":    {secured, "127.0.0.1", "", nil, 403},
		"secured, TLS":         {secured, "::", "", &tls.ConnectionState{}, 403},
		"secured, certificate": {secured, "::", "", verified, 200},
		"right password":       {login, "::", "p:ä", nil, 200},
		"wrong password":       {login, "::", "p", verified, 401},
		"no password":          {login, "127.0.0.1", "", nil, 401},
	} {
		h := handler(Options{Listener: boundTo{ip: c.ip}, Access: c.access, Profiles: true, Gatherer: prometheus.NewRegistry(), Ready: func() error { return nil }})
		for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/": c.want, "/metrics": c.want, "/debug/pprof/cmdline": c.want} {
			r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
			if r.TLS = c.tls; c.password != "" {
				r.SetBasicAuth("u", c.password)
			}
			h.ServeHTTP(w, r)
			require.Equal(t, want, w.Code, "%s: %s", name, path)
		}
	}
}

func TestOnlyBrowsersNeedAKnownName(t *testing.T) { // console.H4
	browser := http.Header{"User-Agent": {"Mozilla/5.0"}, "Accept-Language": {"en"}}
	for name, c := range map[string]struct {
		ip, url, user string
		header        http.Header
		want          int
	}{
		"foreign name":          {"127.0.0.1", "http://other.invalid:9644", "", browser, 403},
		"replaced headers":      {"127.0.0.1", "http://other.invalid", "", http.Header{"Accept-Language": {""}}, 403},
		"known name":            {"127.0.0.1", "http://LocalHost:9644", "", browser, 200},
		"address":               {"::1", "http://[::1]:9644", "", browser, 200},
		"scraper with any name": {"127.0.0.1", "http://other.invalid", "", http.Header{"User-Agent": {"Prometheus/3.5.0"}}, 200},
		"HTTPS":                 {"127.0.0.1", "https://other.invalid", "", browser, 200},
		"password":              {"127.0.0.1", "http://other.invalid", "u", browser, 200},
		"open to the network":   {"::", "http://other.invalid", "", browser, 200},
	} {
		h := handler(Options{
			Listener: boundTo{ip: c.ip}, Access: Access{Username: c.user, Hosts: []string{"localhost"}},
			Profiles: true, Gatherer: prometheus.NewRegistry(),
		})
		for path, want := range map[string]int{"/healthz": 200, "/metrics": c.want, "/debug/pprof/cmdline": c.want} {
			r, w := httptest.NewRequest(http.MethodGet, c.url+path, nil), httptest.NewRecorder()
			r.Header = c.header.Clone()
			r.SetBasicAuth(c.user, "")
			h.ServeHTTP(w, r)
			require.Equal(t, want, w.Code, "%s: %s", name, path)
		}
	}
}

func TestCommandLineHidesSecrets(t *testing.T) { // console.H3
	got := withoutSecrets([]string{"--override=ssl.key.password=hush", "ssl.keystore.key=a\nhush", `x.sasl.jaas.config=M user_a="hush";`, "node.id=1"})
	require.Equal(t, "--override=ssl.key.password=[hidden]\x00ssl.keystore.key=[hidden]\x00x.sasl.jaas.config=[hidden]\x00node.id=1", got)
}
