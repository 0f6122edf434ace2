package localcluster

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth/pki"
)

// In a secured cluster, clients log in with SCRAM over TLS. Nodes show each other certificates, so no server.properties holds
// a password to log in with.
const (
	adminFile        = "admin.properties"
	authorityFile    = "ca.pem"
	authorityKeyFile = "ca.key"
	keyStoreFile     = "keystore.pem"

	adminUser      = "admin"
	nodeCommonName = "kbroker-node"
	scramModule    = "org.apache.kafka.common.security.scram.ScramLoginModule required"
)

func (n *plannedNode) securedProperties() [][2]string {
	listeners := func(host string) string {
		return fmt.Sprintf("CLIENT://%s,INTERNAL://%s,CONTROLLER://%s",
			hostPort(host, n.clientPort), hostPort(host, n.internalPort), hostPort(host, n.controllerPort))
	}
	return [][2]string{
		{"listeners", listeners(n.bind)}, {"advertised.listeners", listeners(n.host)}, {"inter.broker.listener.name", "INTERNAL"},
		{"listener.security.protocol.map", "CLIENT:SASL_SSL,INTERNAL:SSL,CONTROLLER:SSL"},
		{"ssl.keystore.type", "PEM"}, {"ssl.keystore.location", filepath.Join(n.home, keyStoreFile)},
		{"ssl.truststore.type", "PEM"}, {"ssl.truststore.location", filepath.Join(n.home, authorityFile)},
		{"listener.name.internal.ssl.client.auth", "required"}, {"listener.name.controller.ssl.client.auth", "required"},
		{"sasl.enabled.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256"},
		{"listener.name.client.scram-sha-512.sasl.jaas.config", scramModule + ";"},
		{"listener.name.client.scram-sha-256.sasl.jaas.config", scramModule + ";"},
		{"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
		{"super.users", "User:" + adminUser + ";User:CN=" + nodeCommonName},
	}
}

// writeSecrets creates a certificate authority, a key for each node, the super user with a random password, and the backup's secret.
func (p *clusterPlan) writeSecrets() error {
	ca, err := pki.NewAuthority("kbroker cluster CA")
	if err != nil {
		return err
	}
	password := rand.Text()
	p.backupSecret = rand.Text() + rand.Text()
	admin, err := scram.ParseUser(fmt.Sprintf("SCRAM-SHA-512=[name=%s,password=%s]", adminUser, password))
	if err != nil {
		return err
	}
	if err := writePrivateFiles(p.dir, map[string][]byte{
		authorityFile: ca.CertificatePEM, authorityKeyFile: ca.KeyPEM, adminFile: adminProperties(ca, password),
	}); err != nil {
		return err
	}
	for _, n := range p.nodes {
		hosts := []string{n.host}
		if n.host == "localhost" {
			hosts = append(hosts, "127.0.0.1", "::1")
		}
		key, err := ca.Issue(pki.Request{Name: nodeCommonName, Hosts: hosts})
		if err != nil {
			return err
		}
		if err := writePrivateFiles(n.dir,
			map[string][]byte{authorityFile: ca.CertificatePEM, keyStoreFile: key.KeyStorePEM()}); err != nil {
			return err
		}
		if err := quorum.WriteBootstrap(vfs.OS{}, filepath.Join(n.dir, dataDir, model.ClusterMetadataTopic+"-0"),
			metadata.SCRAMRecords([]scram.User{admin})); err != nil {
			return err
		}
	}
	return nil
}

// adminProperties holds the authority's certificate inline, so that the file works wherever it is copied.
func adminProperties(ca pki.Authority, password string) []byte {
	return formatProperties([][2]string{
		{"security.protocol", "SASL_SSL"}, {"sasl.mechanism", "SCRAM-SHA-512"},
		{"sasl.jaas.config", fmt.Sprintf("%s username=%q password=%q;", scramModule, adminUser, password)},
		{"ssl.truststore.type", "PEM"},
		{"ssl.truststore.certificates", strings.ReplaceAll(strings.TrimSpace(string(ca.CertificatePEM)), "\n", " \\\n  ")},
	})
}

// writePrivateFiles writes files that only their owner can read.
func writePrivateFiles(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}
