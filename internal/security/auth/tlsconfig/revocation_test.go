package tlsconfig

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ocsp"

	"github.com/kbroker/kbroker/internal/security/auth/keystore"
	"github.com/kbroker/kbroker/internal/security/auth/revocation"
)

// holder has a certificate, and may issue others.
type holder struct {
	t     *testing.T
	key   crypto.Signer
	chain []*x509.Certificate
}

// issue returns a certificate that names url as its distribution point and responder. Without a key, h makes a root.
func (h holder) issue(name string, isCA bool, url ...string) holder {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(h.t, err)
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IsCA: isCA, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature, CRLDistributionPoints: url, OCSPServer: url,
	}
	parent, signer := c, crypto.Signer(key)
	if h.key != nil {
		parent, signer = h.chain[0], h.key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer)
	require.NoError(h.t, err)
	c, err = x509.ParseCertificate(der)
	require.NoError(h.t, err)
	return holder{h.t, key, append([]*x509.Certificate{c}, h.chain...)}
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// endpoint trusts the root of h's chain.
func (h holder) endpoint(role Role, more ...string) *Endpoint {
	key, err := x509.MarshalPKCS8PrivateKey(h.key)
	require.NoError(h.t, err)
	var chain string
	for _, c := range h.chain {
		chain += encodePEM("CERTIFICATE", c.Raw)
	}
	e, err := New(settings(append(more, "client.auth=required", "endpoint.identification.algorithm=",
		"keystore.key="+encodePEM("PRIVATE KEY", key), "keystore.certificate.chain="+chain,
		"truststore.certificates="+encodePEM("CERTIFICATE", h.chain[len(h.chain)-1].Raw))...), role)
	require.NoError(h.t, err)
	return e
}

func (h holder) client() *tls.Config { return h.endpoint(Dials).Config("node") }

func (h holder) list(validFor time.Duration, revoked ...holder) string {
	l := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-2 * time.Hour), NextUpdate: time.Now().Add(validFor)}
	for _, r := range revoked {
		entry := x509.RevocationListEntry{SerialNumber: r.chain[0].SerialNumber, RevocationTime: l.ThisUpdate}
		l.RevokedCertificateEntries = append(l.RevokedCertificateEntries, entry)
	}
	der, err := x509.CreateRevocationList(rand.Reader, l, h.chain[0], h.key)
	require.NoError(h.t, err)
	return encodePEM("X509 CRL", der)
}

const admitted, revoked, unknown = "User:CN=", "it is revoked", "is unknown"

func TestRevocationListsFromFiles(t *testing.T) {
	root := holder{t: t}.issue("root", true)
	middle, impostor := root.issue("middle", true), root.issue("middle", true)
	node, alice := root.issue("node", false), middle.issue("alice", false)
	path := filepath.Join(t.TempDir(), "lists.pem")
	write := func(lists string) { require.NoError(t, os.WriteFile(path, []byte(lists), 0o600)) }
	const strict, lenient = "revocation.strict=true", "revocation.strict=false"
	for name, c := range map[string]struct{ lists, setting, want string }{
		"good":                 {root.list(time.Hour) + middle.list(time.Hour), strict, admitted},
		"revoked":              {middle.list(time.Hour, alice), lenient, revoked},
		"revoked, expired":     {middle.list(-time.Hour, alice), lenient, revoked}, // revocation.V2
		"revoked issuer":       {root.list(time.Hour, middle), lenient, revoked},
		"issuers are exempt":   {root.list(time.Hour, middle), "revocation.leaf.only=true", admitted},
		"forged list":          {impostor.list(time.Hour, alice), lenient, admitted}, // revocation.V1
		"expired":              {root.list(time.Hour) + middle.list(-time.Hour), lenient, admitted},
		"expired, strict":      {root.list(time.Hour) + middle.list(-time.Hour), strict, unknown},
		"list missing, strict": {middle.list(time.Hour), strict, unknown},
	} {
		write(c.lists)
		server := node.endpoint(Accepts, "crl.location="+filepath.Dir(path), c.setting)
		require.Contains(t, connect(t, server, alice.client()), c.want, name)
		require.True(t, name == "good" || c.want == revoked || len(server.RevocationWarnings()) > 0, "revocation.V4: %s", name)
	}

	write(root.list(time.Hour, node))
	require.Contains(t, connect(t, node.endpoint(Accepts), alice.endpoint(Dials, "crl.location="+path).Config("node")), revoked)

	// A reload reaches resumed sessions (tlsconfig.T6) and open connections, and a damaged file changes nothing.
	server, client := node.endpoint(Accepts, "crl.location="+path), alice.client()
	client.MaxVersion, client.ClientSessionCache = tls.VersionTLS12, tls.NewLRUClientSessionCache(1)
	require.Contains(t, connect(t, server, client), admitted)
	var ended error
	server.Watch(&tls.ConnectionState{PeerCertificates: alice.chain}, func(err error) { ended = err })
	server.Watch(&tls.ConnectionState{PeerCertificates: alice.chain}, nil)()
	require.Zero(t, server.CloseRevoked(t.Context()))
	for _, content := range []string{middle.list(time.Hour, alice), root.list(time.Hour) + middle.list(time.Hour)[:99]} {
		write(content)
		changed, err := server.ReloadRevocationLists()
		require.Equal(t, changed, err == nil)
		require.NotContains(t, connect(t, server, client), admitted)
	}
	require.Equal(t, 1, server.CloseRevoked(t.Context()))
	require.ErrorIs(t, ended, revocation.ErrRevoked)

	require.NotEmpty(t, node.endpoint(Accepts, strict).RevocationWarnings(), "nothing to check against")
	_, err := New(settings("crl.location="+path+".missing"), Dials)
	require.ErrorContains(t, err, "ssl.crl.location")
}

// revocation.V5
func TestWronglySignedListUndoesNoRevocation(t *testing.T) {
	root := holder{t: t}.issue("root", true)
	middle := root.issue("middle", true)
	path := filepath.Join(t.TempDir(), "lists.pem")
	write := func(lists string) { require.NoError(t, os.WriteFile(path, []byte(lists), 0o600)) }
	for _, c := range []struct {
		issuer   holder
		impostor string
	}{{root, "root"}, {root, "other"}, {middle, "middle"}} {
		alice, forged := c.issuer.issue("alice", false), holder{t: t}.issue(c.impostor, true).list(time.Hour)
		write(c.issuer.list(time.Hour, alice))
		server := root.issue("node", false).endpoint(Accepts, "crl.location="+path)
		if c.impostor == "middle" { // only a peer shows an intermediate authority
			require.Contains(t, connect(t, server, alice.client()), revoked)
		}
		write(forged)
		changed, err := server.ReloadRevocationLists()
		require.ErrorContains(t, err, "no trusted authority has signed", c.impostor)
		require.False(t, changed)
		require.Contains(t, connect(t, server, alice.client()), revoked)

		write(forged + c.issuer.list(time.Hour))
		_, err = server.ReloadRevocationLists()
		require.NoError(t, err)
		require.Contains(t, connect(t, server, alice.client()), admitted, "the issuer may take a revocation back")
	}
}

func TestDistributionPointsAndOCSP(t *testing.T) {
	var requests atomic.Int32
	var respond atomic.Pointer[[]byte]
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		_, _ = w.Write(*respond.Load())
	}))
	defer web.Close()
	root := holder{t: t}.issue("root", true)
	node, alice, mallory := root.issue("node", false), root.issue("alice", false, web.URL), root.issue("mallory", false, web.URL)
	list := root.list(time.Hour, mallory)
	respond.Store(new([]byte(list)))
	const points, strict = "crl.distribution.points.enable=true", "revocation.strict=true"

	server := node.endpoint(Accepts, points, strict)
	stranger := alice.client()
	stranger.Certificates = holder{t: t}.issue("root", true).issue("stranger", false, web.URL).client().Certificates
	require.Contains(t, connect(t, server, stranger), "unknown authority")
	require.Zero(t, requests.Load(), "revocation.V3")
	require.Contains(t, connect(t, server, alice.client()), admitted)
	require.Contains(t, connect(t, server, mallory.client()), revoked)
	require.EqualValues(t, 1, requests.Load(), "the list is cached")
	require.Contains(t, connect(t, server, node.client()), unknown)
	between := node.endpoint(BetweenNodes, points, strict)
	require.Contains(t, connect(t, between, node.client()), admitted, "nodes never lock each other out")
	require.NotEmpty(t, between.RevocationWarnings())

	for _, c := range []struct {
		signer holder
		status int
		want   string
	}{{root, ocsp.Good, admitted}, {root, ocsp.Revoked, revoked}, {root, ocsp.Unknown, unknown}, {mallory, ocsp.Good, "not for signing"}} {
		answer, err := ocsp.CreateResponse(root.chain[0], c.signer.chain[0], ocsp.Response{
			Status: c.status, SerialNumber: mallory.chain[0].SerialNumber, ThisUpdate: time.Now(), Certificate: c.signer.chain[0],
		}, c.signer.key)
		require.NoError(t, err)
		respond.Store(&answer)
		require.Contains(t, connect(t, node.endpoint(Accepts, "ocsp.enable=true", strict), mallory.client()), c.want)
	}
}

// OpenSSL has made pss.pem with `req -x509 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:max`: a leaf, then its root.
func TestLongestPSSSalt(t *testing.T) {
	content, err := os.ReadFile("testdata/pss.pem")
	require.NoError(t, err)
	certs, err := keystore.DecodeTrusted(content, "")
	require.NoError(t, err)
	require.True(t, hasUnknownSignature(certs[0]))
	st := &stores{roots: poolOf(certs[1:]), trusted: certs[1:]}
	chains, err := st.chains(certs[:1], x509.ExtKeyUsageClientAuth)
	require.NoError(t, err)
	require.Equal(t, [][]*x509.Certificate{certs}, chains)

	other := holder{t: t}.issue("root", true).chain
	require.Error(t, (&stores{roots: poolOf(other), trusted: other}).verifyChain(certs, x509.ExtKeyUsageClientAuth))
	certs[0].Signature[9]++
	require.Error(t, st.verifyChain(certs, x509.ExtKeyUsageClientAuth))
}
