package cluster

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/security/nodeauth"
)

// revoke writes the authority's revocation list.
func (p *testPKI) revoke(path string, revoked ...tls.Certificate) {
	p.revokeAt(time.Now(), path, revoked...)
}

func (p *testPKI) revokeAt(issued time.Time, path string, revoked ...tls.Certificate) {
	ca, err := tls.X509KeyPair(p.ca.CertificatePEM, p.ca.KeyPEM)
	require.NoError(p.t, err)
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: issued, NextUpdate: issued.Add(time.Hour)}
	for _, c := range revoked {
		entry := x509.RevocationListEntry{SerialNumber: c.Leaf.SerialNumber, RevocationTime: time.Now()}
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, entry)
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Leaf, ca.PrivateKey.(crypto.Signer))
	require.NoError(p.t, err)
	require.NoError(p.t, os.WriteFile(path, der, 0o600))
}

func TestRevocationProblemsAreReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, list := newTestPKI(t), filepath.Join(t.TempDir(), "crl")
		own := p.issue("node", p.keyStore)
		p.revoke(list)
		w := newWorld(t, p.settings("ssl.crl.location="+list,
			"listeners=PLAINTEXT://"+address+",A://"+hostOf(1)+":9094,B://"+hostOf(1)+":9095",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,A:SSL,B:SSL")...)
		w.start()
		defer w.stop()
		time.Sleep(time.Second) // A file that changes at the moment of a check may reach only one of the listeners.
		expect := func(pattern string) {
			time.Sleep(3 * nodeauth.CertificateCheckInterval)
			problems := w.node.Parts().Problems.Problems()
			require.Len(t, problems, 1)
			require.Regexp(t, "^listeners A, B of node 1: "+pattern, problems[0].Message)
		}
		require.NoError(t, os.WriteFile(list, nil, 0o600))
		expect("the previous revocation lists stay in use")
		p.revoke(list, own)
		expect("peers refuse the node's own key store: .* it is revoked")
		require.Equal(t, 1, w.logs.FilterLevelExact(zap.ErrorLevel).FilterMessageSnippet("it is revoked").Len())
		p.issue("node", p.keyStore)
		time.Sleep(2 * nodeauth.CertificateCheckInterval)
		require.Empty(t, w.node.Parts().Problems.Problems())
	})
}
