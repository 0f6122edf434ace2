package cluster

import (
	"crypto/tls"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/security/httpauth"
)

const withLocalRegistry = "schema.registry.listener=127.0.10.1:8081"

func (w *world) registryAs(user, password string) registryClient {
	return registryClient{T: w.T, url: w.node.SchemaRegistryURL(), dial: w.net.Host("client").Dial, user: user, password: password}
}

func TestSchemaRegistryAuthenticatesKafkaUsers(t *testing.T) {
	settings := []string{
		withLocalRegistry, "schema.registry.auth.listener.name=PLAINTEXT", "audit.log.level=denied",
		"authorizer.class.name=" + config.StandardAuthorizer, "super.users=User:admin;User:ANONYMOUS",
	}
	inSASLWorld(t, settings, func(w *world) {
		admin := w.client(plainAs("admin"))
		defer admin.Close()
		setPassword(w, admin, "carol", passwordOf("carol"))
		_, err := kadm.NewClient(admin).CreateACLs(w.Context(),
			kadm.NewACLs().Allow("User:carol").AllowHosts().Topics("orders").Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral))
		require.NoError(w, err)
		carol, bob := w.registryAs("carol", passwordOf("carol")), w.registryAs("bob", passwordOf("bob"))
		w.registryAs("", "").want(http.StatusUnauthorized, "GET /subjects", "")
		w.registryAs("carol", secretMark).want(http.StatusUnauthorized, "GET /subjects", "")
		require.Equal(w, 1, carol.register("orders-value", 1))
		carol.want(http.StatusForbidden, "DELETE /subjects/orders-value", "")
		bob.want(http.StatusForbidden, "GET /schemas/ids/1", "")
		require.Equal(w, "[]", bob.want(http.StatusOK, "GET /subjects", ""))

		for user, status := range map[string]int{"carol": http.StatusOK, "bob": http.StatusForbidden, "": http.StatusUnauthorized} {
			console := http.Client{Transport: w.node.Parts().SchemaListener.ForConsole("PLAINTEXT")(user, "", "127.0.20.1:1")}
			resp, err := console.Get("http://registry/schemas/ids/1")
			require.NoError(w, err)
			require.NoError(w, resp.Body.Close())
			require.Equal(w, status, resp.StatusCode, user)
		}

		setPassword(w, admin, "carol", "another")
		time.Sleep(httpauth.ReverifyAfter)
		carol.want(http.StatusUnauthorized, "GET /subjects", "")
		lines := w.auditLines()
		for _, want := range []string{
			"User:carol SchemaRegistryLogin() success", " SchemaRegistryLogin() failure", "User:bob SchemaRegistry(orders) denied",
			"User:carol RegisterSchema(orders-value) success", "User:carol DeleteSubject(orders-value) denied",
		} {
			require.Contains(w, lines, want)
		}
	})
}

func TestSchemaRegistryAuthenticatesCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPKI(t)
		w := newWorld(t, saslSettings(p.settings(withLocalRegistry, "schema.registry.ssl.enable=true", "listener.name.schemas.ssl.client.auth=requested",
			"authorizer.class.name="+config.StandardAuthorizer, "super.users=User:ANONYMOUS;User:CN=app")...)...)
		w.start()
		defer w.stop()
		require.Equal(t, "https://127.0.10.1:8081", w.node.SchemaRegistryURL())
		as := func(own ...tls.Certificate) registryClient {
			return registryClient{T: t, url: "http://127.0.10.1:8081", dial: p.dialer(w.net.Host("client").Dial, own...)}
		}
		as().want(http.StatusUnauthorized, "GET /subjects", "")
		require.Equal(t, 1, as(p.issue("app", filepath.Join(t.TempDir(), "app.pem"))).register("s", 1))
		as(p.issue("other", filepath.Join(t.TempDir(), "other.pem"))).want(http.StatusForbidden, "GET /schemas/ids/1", "")
	})
}

// The brokers have CLUSTER_ACTION alone, and a forwarded change is authorized for its client's address.
func TestSchemaRegistryForwardsTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &aclCluster{cluster: newCluster(t, []string{controllerOnly, brokerOnly, brokerOnly}, withRegistry,
			"authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true",
			"schema.registry.auth.listener.name=PLAINTEXT", "schema.registry.topic.replication.factor=2")}
		defer c.close()
		c.admin = c.clientAt("127.0.30.1")
		defer c.admin.Close()
		literal := kadm.ACLPatternLiteral
		c.grant(forApp(kadm.OpWrite).Topics("orders"))
		c.grant(kadm.NewACLs().Allow("User:*").AllowHosts("127.0.30.1").Topics("*").Groups("*").Operations(kadm.OpAll).ResourcePatternType(literal))
		c.grant(kadm.NewACLs().Allow("User:*").AllowHosts("127.0.10.0/24").Clusters().Operations(kadm.OpClusterAction).ResourcePatternType(literal))
		for n, node := range []*clusterNode{c.nodes[2], c.nodes[3]} {
			r := node.registry()
			r.want(http.StatusForbidden, "POST /subjects/orders-value/versions", schemaRequest(n))
			r.dial = c.net.Host(appHost).Dial
			require.Equal(t, n+1, r.register("orders-value", n))
			r.wantSchema(1, 0)
			r.want(http.StatusForbidden, "POST /subjects/other-value/versions", schemaRequest(n))
		}
	})
}

func TestSchemaRegistryServesReadsUnderKRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newKRaftCluster(t, []string{controllerOnly, brokerOnly, brokerOnly}, withRegistry)
		defer c.close()
		require.Equal(t, "[]", c.nodes[2].registry().want(http.StatusOK, "GET /subjects", ""))
		c.createCompactedSchemasTopic(2)
		old := c.client(kgo.DefaultProduceTopic(model.SchemasTopic))
		defer old.Close()
		record := kgo.KeyStringRecord(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`, strings.Replace(schemaRequest(1), "{", `{"id":5,`, 1))
		require.NoError(t, old.ProduceSync(t.Context(), record).FirstErr())
		for _, node := range c.running() {
			require.Equal(t, 5, node.registry().register("s", 1))
			require.Contains(t, node.registry().want(http.StatusUnprocessableEntity, "DELETE /subjects/s", ""), "Apache Kafka's controllers")
		}
	})
}
