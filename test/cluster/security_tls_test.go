package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/peer"
	"github.com/kbroker/kbroker/internal/node"
	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/internal/security/nodeauth"
)

// testPKI is an authority and the key store that all nodes of a test share.
type testPKI struct {
	t        *testing.T
	ca       pki.Authority
	keyStore string
}

func newTestPKI(t *testing.T) *testPKI {
	ca, err := pki.NewAuthority("ca")
	require.NoError(t, err)
	p := &testPKI{t: t, ca: ca, keyStore: filepath.Join(t.TempDir(), "node.pem")}
	p.issue("node", p.keyStore)
	return p
}

// issue writes a key store for all hosts of a test.
func (p *testPKI) issue(name, path string) tls.Certificate {
	c, err := p.ca.Issue(pki.Request{Name: name, Hosts: []string{hostOf(1), hostOf(2), hostOf(3), hostOf(4)}})
	require.NoError(p.t, err)
	require.NoError(p.t, os.WriteFile(path, c.KeyStorePEM(), 0o600))
	pair, err := tls.X509KeyPair(c.CertificatePEM, c.KeyPEM)
	require.NoError(p.t, err)
	return pair
}

func (p *testPKI) settings(more ...string) []string {
	return append([]string{"ssl.keystore.location=" + p.keyStore, "ssl.truststore.certificates=" + string(p.ca.CertificatePEM)}, more...)
}

func (p *testPKI) dialer(dial peer.DialFunc, own ...tls.Certificate) peer.DialFunc {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(p.ca.CertificatePEM)
	return peer.DialTLS(dial, func(host string) *tls.Config { return &tls.Config{ServerName: host, RootCAs: roots, Certificates: own} })
}

// setBrokerConfig changes a dynamic config of broker 1. An empty value deletes it.
func setBrokerConfig(t *testing.T, cl *kgo.Client, key, value string) error {
	change := kadm.AlterConfig{Name: key, Value: &value}
	if value == "" {
		change.Op = kadm.DeleteConfig
	}
	resp, err := kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{change}, 1)
	require.NoError(t, err)
	if resp[0].Err != nil {
		return fmt.Errorf("%s: %w", resp[0].ErrMessage, resp[0].Err)
	}
	return nil
}

func TestCertificateRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const key = "listener.name.ssl.ssl.keystore.location"
		p := newTestPKI(t)
		w := newWorld(t, p.settings("listeners=SSL://"+address, "inter.broker.listener.name=SSL")...)
		w.start()
		defer w.stop()
		dial := p.dialer(w.net.Host("client").Dial)
		cl := w.client(kgo.Dialer(dial))
		defer cl.Close()
		requireServes := func(want tls.Certificate, why string) {
			c, err := dial(t.Context(), "tcp", address)
			require.NoError(t, err)
			defer c.Close()
			require.True(t, want.Leaf.Equal(c.(interface{ ConnectionState() tls.ConnectionState }).ConnectionState().PeerCertificates[0]), why)
		}

		current := p.issue("node", p.keyStore)
		time.Sleep(nodeauth.CertificateCheckInterval + time.Second)
		requireServes(current, "the file has changed")
		for range 2 { // the second time the value stays the same
			current = p.issue("node", p.keyStore)
			require.NoError(t, setBrokerConfig(t, cl, key, p.keyStore))
			requireServes(current, "on command")
		}

		p.issue("other", p.keyStore)
		for _, c := range [][3]string{
			{key, p.keyStore, "Keystore DistinguishedName does not match"},
			{key, "missing.jks", "no such file"},
			{"ssl.keystore.location", p.keyStore, "only per-listener using the listener prefix: [ssl.keystore.location]"},
			{"listener.name.ssl.ssl.client.auth", "required", "only when it starts"},
		} {
			err := setBrokerConfig(t, cl, c[0], c[1])
			require.ErrorIs(t, err, kerr.InvalidRequest)
			require.ErrorContains(t, err, c[2])
		}
		require.NoError(t, setBrokerConfig(t, cl, "listener.name.ssl.max.connections", "100"), "a bad file blocks no other change")
		time.Sleep(3 * nodeauth.CertificateCheckInterval)
		requireServes(current, "after refusals")
		require.Equal(t, 1, w.logs.FilterMessageSnippet("the previous certificates stay in use").Len())

		inFile, moved := p.issue("node", p.keyStore), p.issue("node", p.keyStore+".new")
		require.NoError(t, setBrokerConfig(t, cl, key, p.keyStore+".new"))
		w.restart()
		requireServes(moved, "the dynamic config outlasts a restart")
		require.NoError(t, os.Remove(p.keyStore+".new"))
		require.NoError(t, w.node.Stop())
		_, err := node.Start(t.Context(), w.options())
		require.ErrorContains(t, err, "dynamic.config.ignore="+key, "an older store never stands in for a lost one")
		w.settings = append(w.settings, "dynamic.config.ignore="+key)
		w.start()
		requireServes(inFile, "the remedy works")
	})
}

func TestConsoleOverTLSWithALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, at := newTestPKI(t), hostOf(1)+":9644"
		w := newWorld(t, p.settings("http.listener="+at, "http.ssl.enable=true", "http.auth.username=u", "http.auth.password=hush", "ssl.client.auth=required")...)
		w.start()
		defer w.stop()
		require.Contains(t, w.banner.String(), "https://"+at)
		client := http.Client{Transport: &http.Transport{DialTLSContext: p.dialer(w.net.Host("client").Dial), DisableKeepAlives: true}}
		for url, want := range map[string]int{at + "/readyz": 200, at + "/metrics": 401, "u:hush@" + at + "/metrics": 200} {
			req, err := http.NewRequestWithContext(context.Background(), http.MethodGet, "https://"+url, nil)
			require.NoError(t, err)
			resp, err := client.Do(req)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, want, resp.StatusCode, url)
		}
	})
}

// Dynamic keys: ssl.key.password, ssl.keystore.certificate.chain, ssl.keystore.key, ssl.keystore.location, ssl.keystore.password
// Dynamic keys: ssl.keystore.type, ssl.truststore.certificates, ssl.truststore.location, ssl.truststore.password, ssl.truststore.type
func TestDynamicStoresOfEveryFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(50 * 365 * 24 * time.Hour) // virtual time begins before the files below were made
		const stores = "../../internal/security/auth/keystore/testdata/"
		p, at := newTestPKI(t), hostOf(1)+":9094"
		w := newWorld(t, p.settings("listeners=PLAINTEXT://"+address+",SSL://"+at, "ssl.client.auth=required", "ssl.allow.san.changes=true")...)
		w.start()
		defer w.stop()
		cl := w.client()
		defer cl.Close()
		replace := func(pairs ...string) error {
			var configs []kadm.AlterConfig
			for pair := range slices.Chunk(pairs, 2) {
				configs = append(configs, kadm.AlterConfig{Name: "listener.name.ssl.ssl." + pair[0], Value: &pair[1]})
			}
			resp, err := kadm.NewClient(cl).AlterBrokerConfigsState(t.Context(), configs, 1)
			require.NoError(t, err)
			return resp[0].Err
		}
		// observe returns the issuer of the listener's certificate and the authority that it trusts.
		observe := func() (seen [2]string) {
			client := &tls.Config{InsecureSkipVerify: true}
			client.VerifyConnection = func(cs tls.ConnectionState) error { seen[0] = cs.PeerCertificates[0].Issuer.String(); return nil }
			client.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
				var name pkix.RDNSequence
				_, err := asn1.Unmarshal(r.AcceptableCAs[0], &name)
				seen[1] = name.String()
				return &tls.Certificate{}, err
			}
			c, err := w.net.Host("client").Dial(t.Context(), "tcp", at)
			require.NoError(t, err)
			defer c.Close()
			require.NoError(t, tls.Client(c, client).Handshake())
			return seen
		}

		files := []string{
			"keystore.type", "JKS", "keystore.location", stores + "keytool.jks", "keystore.password", "store-secret", "key.password", "key-secret",
			"truststore.type", "PKCS12", "truststore.location", stores + "trust.p12", "truststore.password", "store-secret", "truststore.certificates", "",
		}
		for i := 1; i < len(files); i += 2 {
			require.ErrorIs(t, replace(slices.Replace(slices.Clone(files), i, i+1, "wrong")...), kerr.InvalidRequest, files[i-1])
		}
		require.NoError(t, replace(files...))
		require.Equal(t, [2]string{"CN=middle", "CN=root"}, observe())

		next, err := pki.NewAuthority("node")
		require.NoError(t, err)
		key, cert := string(next.KeyPEM), string(next.CertificatePEM)
		require.NoError(t, replace("keystore.location", "", "keystore.key", key, "keystore.certificate.chain", cert, "truststore.certificates", cert))
		require.Equal(t, [2]string{"CN=node", "CN=node"}, observe())
		described, err := kadm.NewClient(cl).DescribeBrokerConfigs(t.Context(), 1)
		require.NoError(t, err)
		shown, err := json.Marshal(described)
		require.NoError(t, err)
		require.NotRegexp(t, "PRIVATE KEY|(store|key)-secret", fmt.Sprint(string(shown), w.logs.All()))

		require.NoError(t, replace())
		require.Equal(t, [2]string{"CN=ca", "CN=ca"}, observe())
	})
}
