package mirror

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

const (
	user, password = "reader", "never-print-this"
	plainModule    = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule    = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

// create names each mistake on the way to a source with TLS, SASL and ACLs. Read permissions are enough for a whole migration, and
// the password appears nowhere.
func (c *trial) secureSource() {
	k, topic, group := c.kafka, c.topic("t", compacted), c.prefix+"group"
	k.put(topic, "a=1", "b=1")
	k.commit(group, topic, 1)
	if c.source.version != kafka24 {
		altered, err := k.admin.AlterUserSCRAMs(k.ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
		k.must(cmp.Or(err, altered.Error()))
	}
	ports, err := kafka.FreePorts(2)
	k.must(err)
	console, nobody := fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])
	g := startTarget(c.t, kafka.Options{}, "logging.level=debug", "http.listener="+console)
	create := fmt.Sprint(createMirror, " ", k.Nodes()[0].Listener(secureListener), " ", c.selection())
	stranger, err := pki.NewAuthority("stranger")
	k.must(err)
	const withFile = "--from-command-config"
	login := c.loginFile(c.source.authority, password)

	g.fails(nobody, createMirror, nobody, withFile, login)
	g.fails("TLS|SSL", create)
	g.fails("certificate", create, withFile, c.loginFile(stranger, password))
	g.fails("(?i)password|credentials", create, withFile, c.loginFile(c.source.authority, password+"-mistyped"))
	c.allow(kadm.NewACLs().Topics(c.prefix).Operations(kadm.OpDescribe))
	g.awaitOutput(`READ.*`+topic+"|"+topic+`.*READ`, create, withFile, login, "--dry-run")
	c.allow(kadm.NewACLs().Topics(c.prefix).Operations(kadm.OpRead))
	g.fails("DESCRIBE_CONFIGS", create, withFile, login)
	require.NotContains(c.t, g.run("mirror list"), "prod")

	c.allow(kadm.NewACLs().Groups(c.prefix).Operations(kadm.OpDescribe))
	c.allow(kadm.NewACLs().Topics(c.prefix).Operations(kadm.OpDescribeConfigs))
	g.run(create, withFile, login)
	g.whileAway(func() { k.must(os.RemoveAll(filepath.Dir(login))) }) // The broker must not need the command's files.
	g.requireCaughtUp(k, topic)
	require.EqualValues(c.t, 1, g.committed(group, topic))
	g.fails("again", "mirror alter prod --set source.bootstrap.servers="+nobody)
	if c.source.version == kafka.DefaultVersion && !testing.Short() {
		c.hiddenWriter(g, topic)
	}
	g.run(promote)
	g.requireNoSecret(console)
}

// loginFile writes the properties of a Java client, and the certificate that they name, into a new directory.
func (c *trial) loginFile(trusted pki.Authority, password string) string {
	const properties = "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=%s\n" +
		"sasl.mechanism=%s\nsasl.jaas.config=%s required username=%q password=%q;\n"
	mechanism, module := "SCRAM-SHA-512", scramModule
	if c.source.version == kafka24 {
		mechanism, module = "PLAIN", plainModule
	}
	dir := c.t.TempDir()
	certificate, file := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "client.properties")
	c.kafka.must(os.WriteFile(certificate, trusted.CertificatePEM, 0o600))
	c.kafka.must(os.WriteFile(file, fmt.Appendf(nil, properties, certificate, mechanism, module, user, password), 0o600))
	return file
}

// allow grants the user one permission on a prefix, and waits until the broker has it.
func (c *trial) allow(acl *kadm.ACLBuilder) {
	k := c.kafka
	acl.Allow("User:" + user).AllowHosts("*").ResourcePatternType(kadm.ACLPatternPrefixed)
	created, err := k.admin.CreateACLs(k.ctx, acl)
	k.must(err)
	k.must(created[0].Err)
	awaitValue(k, 1, func() int {
		found, err := k.admin.DescribeACLs(k.ctx, acl)
		k.must(err)
		return len(found[0].Described)
	})
}

func (g *target) requireNoSecret(console string) {
	for _, line := range []string{"mirror list", "mirror describe prod", "health"} {
		g.run(line)
		g.run(line, "--json")
	}
	g.run("export")
	resp, err := http.Get("http://" + console + "/metrics")
	g.must(err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	g.must(err)
	for name, text := range map[string]string{"commands": g.transcript.String(), "log": g.Nodes()[0].Output(), "metrics": string(metrics)} {
		require.Contains(g.t, text, "mirror", name)
		require.NotContains(g.t, text, password, name)
		require.NotContains(g.t, text, base64.RawStdEncoding.EncodeToString([]byte(password)), name)
	}
}
