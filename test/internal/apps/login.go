package apps

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

// The programs in the folder clients have the same user and password.
const (
	secureListener = "SECURE"
	user, password = "app", "app-secret"
)

// Login is a listener with TLS and SASL, which only the applications use.
type Login struct {
	authorityFile string
	authority     *x509.CertPool
}

// AddLogin adds such a listener to the options of a cluster, whose Config must not be nil.
func AddLogin(t *testing.T, o *kafka.Options) *Login {
	authority, err := pki.NewAuthority("applications")
	require.NoError(t, err)
	broker, err := authority.Issue(pki.Request{Name: "broker", Hosts: []string{"127.0.0.1"}})
	require.NoError(t, err)
	dir := t.TempDir()
	l := &Login{authorityFile: filepath.Join(dir, "ca.pem"), authority: x509.NewCertPool()}
	l.authority.AppendCertsFromPEM(authority.CertificatePEM)
	keyStore := filepath.Join(dir, "broker.pem")
	require.NoError(t, os.WriteFile(l.authorityFile, authority.CertificatePEM, 0o600))
	require.NoError(t, os.WriteFile(keyStore, broker.KeyStorePEM(), 0o600))

	o.Listeners = []string{"PLAINTEXT", secureListener}
	o.Config["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT"
	o.Config["ssl.keystore.type"] = "PEM"
	o.Config["ssl.keystore.location"] = keyStore
	o.Config["sasl.enabled.mechanisms"] = "PLAIN"
	o.Config["listener.name.secure.plain.sasl.jaas.config"] = `org.apache.kafka.common.security.plain.PlainLoginModule required user_` +
		user + `="` + password + `";`
	return l
}

// address returns where an application reaches a node. l may be nil.
func (l *Login) address(n *kafka.Node) string {
	if l == nil {
		return n.Addr
	}
	return n.Listener(secureListener)
}

// options returns what franz-go needs to log in. l may be nil.
func (l *Login) options() []kgo.Opt {
	if l == nil {
		return nil
	}
	return []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: l.authority}), kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())}
}
