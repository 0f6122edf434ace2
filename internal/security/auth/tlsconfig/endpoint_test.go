package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/security/auth/pki"
)

// settings reads key=value pairs without their "ssl." prefix. Later ones win.
func settings(pairs ...string) Settings {
	m := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		m["ssl."+key] = value
	}
	return func(key string) (string, bool) { v, ok := m[key]; return v, ok }
}

type authority struct {
	pki.Authority
	t     *testing.T
	trust string // the setting that trusts it
}

func newAuthority(t *testing.T, name string) authority {
	ca, err := pki.NewAuthority(name)
	require.NoError(t, err)
	return authority{ca, t, "truststore.certificates=" + string(ca.CertificatePEM)}
}

// issue returns the setting for a new key store.
func (a authority) issue(r pki.Request) string {
	c, err := a.Issue(r)
	require.NoError(a.t, err)
	path := filepath.Join(a.t.TempDir(), "keys.pem")
	require.NoError(a.t, os.WriteFile(path, c.KeyStorePEM(), 0o600))
	return "keystore.location=" + path
}

func (a authority) keys(name string, hosts ...string) string {
	return a.issue(pki.Request{Name: name, Hosts: hosts})
}

// connect returns the TLS version and the principal that the server sees, or the first error.
func connect(t *testing.T, server *Endpoint, client *tls.Config) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	dialed := make(chan error, 1)
	go func() {
		c, err := tls.Dial("tcp", l.Addr().String(), client)
		dialed <- err
		if err == nil {
			_, _ = io.Copy(io.Discard, c)
			c.Close()
		}
	}()
	socket, err := l.Accept()
	require.NoError(t, err)
	defer socket.Close()
	c := tls.Server(socket, server.ServerConfig())
	accepted := c.Handshake()
	if err := cmp.Or(<-dialed, accepted); err != nil {
		return err.Error()
	}
	state := c.ConnectionState()
	p, err := server.Principal(&state)
	if err != nil {
		return err.Error()
	}
	return tls.VersionName(state.Version) + " " + p.String()
}

func TestHandshakes(t *testing.T) {
	ca, impostor := newAuthority(t, "ca"), newAuthority(t, "ca")
	const required, requested, noHostCheck = "client.auth=required", "client.auth=requested", "endpoint.identification.algorithm="
	type set = []string
	for name, c := range map[string]struct {
		server, client set
		want           string
	}{
		"default":                   {nil, set{ca.keys("alice")}, "TLS 1.3 User:ANONYMOUS"},
		"required":                  {set{required}, set{ca.keys("alice")}, "TLS 1.3 User:CN=alice"},
		"required, none shown":      {set{required}, nil, "didn't provide a certificate"},
		"requested, none shown":     {set{requested}, nil, "User:ANONYMOUS"},
		"requested, foreign":        {set{requested}, set{impostor.keys("alice")}, "unknown authority"},
		"mapped":                    {set{required, "principal.mapping.rules=RULE:CN=(.+)/$1/U"}, set{ca.keys("alice")}, "User:ALICE"},
		"no rule applies":           {set{required, "principal.mapping.rules=RULE:x/y/"}, set{ca.keys("alice")}, "no rule applies"},
		"old list of versions":      {set{"enabled.protocols=TLSv1.2,TLSv1.1,TLSv1"}, nil, "TLS 1.2 User"},
		"no common version":         {set{"enabled.protocols=TLSv1.3"}, set{"enabled.protocols=TLSv1.2"}, "protocol version"},
		"only suites of 1.2":        {set{"cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384, TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"}, nil, "TLS 1.2 User"},
		"wrong host":                {set{ca.keys("node.test", "other.test")}, nil, `is for "other.test", not for node.test`},
		"host in the common name":   {set{ca.keys("node.test")}, nil, "User:ANONYMOUS"},
		"wrong common name":         {set{ca.keys("other.test")}, nil, "not for node.test"},
		"host unchecked":            {set{ca.keys("other.test")}, set{noHostCheck}, "User:ANONYMOUS"},
		"host unchecked, untrusted": {set{impostor.keys("node.test")}, set{noHostCheck}, "ssl.truststore.certificates rejects"}, // tlsconfig.T4
	} {
		server, err := New(settings(append(set{ca.trust, ca.keys("node", "node.test")}, c.server...)...), Accepts)
		require.NoError(t, err, name)
		client, err := Client(settings(append(set{ca.trust}, c.client...)...))
		require.NoError(t, err, name)
		require.Contains(t, connect(t, server, client.Config("node.test")), c.want, name)
	}
}

func TestBadSettingsGetOneLine(t *testing.T) { // tlsconfig.T5
	ca := newAuthority(t, "ca")
	const stores = "../keystore/testdata/"
	for setting, want := range map[string]string{
		"keystore.location=":                          "no certificate is configured: set ssl.keystore.location",
		"keystore.location=missing.jks":               "ssl.keystore.location missing.jks: no such file or directory",
		"keystore.location=testdata":                  "not a regular file",
		"keystore.location=-----BEGIN hush":           "holds PEM text",
		"keystore.location=" + stores + "keytool.jks": "password is wrong or missing: check ssl.keystore.password",
		"keystore.location=" + stores + "pbes2.pem":   "check ssl.key.password",
		"keystore.key=hush":                           "set both",
		"keystore.type=PKCS11":                        "ssl.keystore.type PKCS11 is not supported",
		"truststore.location=x":                       "both ssl.truststore.location and ssl.truststore.certificates",
		"truststore.certificates=hush":                "ssl.truststore.certificates: it is not in PEM",
		"cipher.suites=FAST":                          `unknown suite "FAST"`,
		"enabled.protocols=TLSv1":                     "only obsolete versions",
		"engine.factory.class=a.B":                    "cannot run the Java class a.B",
		"endpoint.identification.algorithm=false":     "use https",

		newAuthority(t, "other").trust:                                "nodes could not connect to each other",
		ca.issue(pki.Request{NotAfter: time.Now().Add(-time.Minute)}): "renew it",
		ca.issue(pki.Request{NotBefore: time.Now().Add(time.Hour)}):   "correct this machine's clock",
	} {
		_, err := New(settings(ca.trust, ca.keys("node"), "keystore.password=hush", setting), BetweenNodes)
		require.ErrorContains(t, err, want)
		require.NotRegexp(t, "hush|\n", err.Error())
	}
}

func TestReload(t *testing.T) {
	ca, nextCA := newAuthority(t, "ca"), newAuthority(t, "next")
	first, both := ca.keys("node", "a"), ca.trust+string(nextCA.CertificatePEM)
	e, err := New(settings(ca.trust, first), BetweenNodes)
	require.NoError(t, err)
	changed, err := e.Reload(settings(ca.trust, first))
	require.NoError(t, err)
	require.False(t, changed)
	for i, step := range []struct{ trust, keys, refusal string }{
		{ca.trust, ca.keys("other", "a"), "Keystore DistinguishedName does not match"}, // tlsconfig.T2
		{ca.trust, ca.keys("node", "b"), `lacks ["a"]`},
		{ca.trust, "keystore.location=missing", "no such file"},
		{ca.trust, ca.keys("node", "a", "b"), ""},
		{both, nextCA.keys("node", "a", "b"), "nodes could not connect"}, // tlsconfig.T3
		{both, ca.keys("node", "a", "b"), ""},
		{nextCA.trust, nextCA.keys("node", "a", "b"), "nodes could not connect"},
		{both, nextCA.keys("node", "a", "b"), ""},
		{nextCA.trust, nextCA.keys("node", "a", "b"), ""},
	} {
		s, before := settings(step.trust, step.keys), e.ServerConfig()
		checked := e.CheckReload(s)
		require.Same(t, before, e.ServerConfig())
		changed, err := e.Reload(s)
		require.Equal(t, step.refusal == "", changed, "step %d: %v", i, err)
		require.Equal(t, changed, before != e.ServerConfig(), "tlsconfig.T1")
		require.Equal(t, changed, checked == nil)
		if !changed {
			require.ErrorContains(t, err, step.refusal)
		}
	}
	e, err = New(settings(first, "allow.dn.changes=true", "allow.san.changes=TRUE"), Accepts)
	require.NoError(t, err)
	require.NoError(t, e.CheckReload(settings(ca.keys("other", "b"))))
}

func TestExpiredCertificateIsReportedAndCanBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newAuthority(t, "ca")
		e, err := New(settings(ca.trust, ca.keys("node", "a")), BetweenNodes)
		require.NoError(t, err)
		require.Empty(t, e.Warnings("a"))
		require.Contains(t, e.Warnings("b")[0], "not for b")
		time.Sleep(time.Until(e.Expiry()) - time.Hour)
		require.Contains(t, e.Warnings("a")[0], "expires at")
		time.Sleep(2 * time.Hour)
		require.Contains(t, e.Warnings("a")[0], "expired at")
		_, err = e.Reload(settings(ca.trust, ca.keys("node", "a")))
		require.NoError(t, err)
		require.Empty(t, e.Warnings("a"))
	})
}
