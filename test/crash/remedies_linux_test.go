package crash

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/healthreport"
	"github.com/kbroker/kbroker/test/long"
	"github.com/kbroker/kbroker/test/needs"
)

// fullNode is a process with the tier, compaction, transactions, the schema registry and an authorizer.
type fullNode struct {
	*process
	// id is the node's port, so that kafka-server-stop can tell it from all other nodes of the machine.
	id int
	// spare is a free address for a further listener.
	spare, file string
}

func newFullNode(t *testing.T) *fullNode {
	long.Test(t)
	ports, err := kafka.FreePorts(3)
	require.NoError(t, err)
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	n := &fullNode{process: &process{T: t, dir: t.TempDir(), addr: address(0)}, id: ports[0], spare: address(2)}
	n.file = filepath.Join(n.dir, "server.properties")
	n.args = []string{"--config", n.file}
	t.Cleanup(n.kill)
	require.NoError(t, os.Mkdir(n.dir+"/store", 0o755))
	require.NoError(t, os.WriteFile(n.file, nil, 0o644))
	n.configure(fmt.Sprint("node.id=", n.id), "listeners=PLAINTEXT://"+n.addr, "log.dirs="+n.dir+"/lib/data", "http.listener=",
		"remote.log.storage.system.enable=true", "remote.log.storage.url=file://"+n.dir+"/store", "log.retention.check.interval.ms=100",
		"log.initial.task.delay.ms=0", "schema.registry.listener="+address(1), "schema.registry.auth.listener.name=PLAINTEXT",
		"authorizer.class.name="+config.StandardAuthorizer, "super.users=User:ANONYMOUS",
		"transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1")
	return n
}

// configure appends to the node's file, in which the last value of a key counts.
func (n *fullNode) configure(settings ...string) {
	content, err := os.ReadFile(n.file)
	require.NoError(n, err)
	require.NoError(n, os.WriteFile(n.file, fmt.Appendln(content, strings.Join(settings, "\n")), 0o644))
}

// try runs a line of the shell in the node's directory.
func (n *fullNode) try(line string) (string, error) {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = n.dir, append(os.Environ(), "KBROKER="+kbroker(n.T), "KBROKER_BOOTSTRAP="+n.addr, "LOG_DIR=")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (n *fullNode) expect(succeeds bool, line, want string) string {
	n.Helper()
	out, err := n.try(line)
	require.Equal(n, succeeds, err == nil, "%s\n%s", line, out)
	require.Contains(n, out, want, line)
	return out
}

func (n *fullNode) skipUnless(line string) {
	if out, err := n.try(line); err != nil {
		needs.Skip(n, fmt.Sprintf("%s: %v: %s", line, err, out))
	}
}

// fill writes a schema, a committed and an aborted transaction, and waits until the records are only in the tier.
func (n *fullNode) fill() {
	n.expect(true, "$KBROKER topic create state --config cleanup.policy=compact --config remote.storage.enable=true "+
		"--config remote.upload.interval.ms=1000 --config local.retention.ms=1", "")
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.DefaultProduceTopic("state"), kgo.TransactionalID("state"))
	require.NoError(n, err)
	defer cl.Close()
	for _, value := range []string{"committed", "aborted"} {
		require.NoError(n, cl.BeginTransaction())
		require.NoError(n, cl.ProduceSync(n.Context(), kgo.KeyStringRecord("k", value)).FirstErr())
		require.NoError(n, cl.EndTransaction(n.Context(), value == "committed"))
	}
	n.expect(true, `echo '"long"' | $KBROKER schema register s - --type avro`, "")
	require.Eventually(n, func() bool {
		var d admin.TierDescription
		out, err := n.try("$KBROKER tier describe state --json")
		return err == nil && json.Unmarshal([]byte(out), &d) == nil && len(d.Partitions) == 1 && d.Partitions[0].LocalStart == 4
	}, waitTimeout, 100*time.Millisecond)
}

func (n *fullNode) check() {
	n.Helper()
	require.Equal(n, "k=committed,", n.expect(true, "$KBROKER consume state --table --format %k=%v,", ""))
	n.expect(true, "$KBROKER schema show s", "long")
}

// setpriv stands in for sudo, and for a container whose root may not give files away.
func TestRemediesForANodeOfAnotherUser(t *testing.T) {
	const asUser, withoutChown = "setpriv --reuid 65534 --regid 65534 --clear-groups ", "setpriv --inh-caps -chown --bounding-set -chown "
	const recovery = "$KBROKER recover --yes --config server.properties"

	needs.Root(t)
	t.Parallel()
	n := newFullNode(t)
	n.configure("listeners=PLAINTEXT://"+n.addr+",CONTROLLER://"+n.spare, "controller.listener.names=CONTROLLER")
	if *prebuilt == "" {
		require.NoError(t, os.Chmod(filepath.Dir(kbroker(t)), 0o755))
	}
	n.skipUnless("chmod 755 .. && chown -R 65534:65534 . && " + withoutChown + asUser + `sh -c '$KBROKER --help && cat "$0"' ` + n.file)
	// With this mask, the user cannot even enter the new parent of the log directory.
	warning := n.expect(true, "umask 077 && "+withoutChown+"$KBROKER format --standalone --config server.properties", "user 65534 cannot write the new files")
	n.expect(false, asUser+"$KBROKER --config server.properties", "permission denied")
	n.expect(true, regexp.MustCompile(`chown -R \S+ [^:]+`).FindString(warning), "")
	n.expect(true, asUser+"ls lib/data", "meta.properties")
	n.prefix = strings.Fields(asUser)
	n.start()
	n.fill()
	require.Zero(t, n.terminate())

	n.expect(false, recovery, "run the command with sudo -u '#65534'")
	n.expect(true, asUser+recovery, "is ready for the recovery")
	require.Empty(t, n.expect(true, "find . -uid 0", ""))
	n.start()
	n.check()
}

func TestRemediesForTheScriptsThatStartAndStop(t *testing.T) {
	const start, elsewhere = "$KBROKER kafka-server-start -daemon server.properties", "LOG_DIR names another directory"

	t.Parallel()
	n := newFullNode(t)
	stop := fmt.Sprint("$KBROKER kafka-server-stop --node-id ", n.id)
	t.Cleanup(func() { n.try("SIGNAL=KILL " + stop) })
	n.expect(false, "$KBROKER kafka-server-begin", "see kbroker kafka-scripts")
	n.expect(true, "$KBROKER kafka-scripts", "kafka-server-start")
	n.expect(false, "$KBROKER zookeeper-server-start zookeeper.properties", "run kafka-server-start alone")
	n.expect(false, "touch logs && "+start, elsewhere)
	n.expect(false, "rm logs && mkdir -p logs/kafkaServer.out && "+start, elsewhere)
	n.expect(true, "LOG_DIR=other "+start, "")
	n.awaitAnswer()
	n.fill()
	n.expect(false, "$KBROKER zookeeper-server-stop", "run kafka-server-stop alone")
	n.expect(true, stop, "")
	require.Eventually(t, func() bool {
		_, err := n.try(`grep -iE 'info(\W+|.*"msg":")stopped\W*$' other/kafkaServer.out`)
		return err == nil
	}, waitTimeout, 50*time.Millisecond)
	n.start()
	n.check()
}

func TestRemedyForAStopWithoutAListOfProcesses(t *testing.T) {
	t.Parallel()
	n := newFullNode(t)
	n.skipUnless("mkdir jail && cp $KBROKER jail/kbroker && chroot jail /kbroker --help") // It takes root and a static binary.
	n.start()
	n.fill()
	n.expect(false, fmt.Sprint("chroot jail /kbroker kafka-server-stop --node-id ", n.id), "send SIGTERM to the node yourself")
	require.Zero(t, n.terminate())
	n.start()
	n.check()
}

// FIPS 140-3 does not allow ChaCha20, so a handshake shows whether the mode is on.
func TestRemedyForAProviderOfFIPS(t *testing.T) {
	const advice = "set the variable GODEBUG=fips140=on instead); remove them"

	t.Parallel()
	n := newFullNode(t)
	ca, err := pki.NewAuthority("ca")
	require.NoError(t, err)
	own, err := ca.Issue(pki.Request{Name: "node", Hosts: []string{"127.0.0.1"}})
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.CertificatePEM)
	handshake := func() error {
		conn, err := tls.Dial("tcp", n.spare, &tls.Config{RootCAs: roots, MaxVersion: tls.VersionTLS12,
			CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256}})
		if err != nil {
			return err
		}
		return conn.Close()
	}
	const client = "security.protocol=SASL_SSL\nssl.truststore.location=ca.pem\nsasl.mechanism=SCRAM-SHA-512\n" +
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=ann password=hush;"
	for name, content := range map[string][]byte{"node.pem": own.KeyStorePEM(), "ca.pem": ca.CertificatePEM, "client": []byte(client)} {
		require.NoError(t, os.WriteFile(filepath.Join(n.dir, name), content, 0o600))
	}
	n.configure("listeners=PLAINTEXT://"+n.addr+",SASL_SSL://"+n.spare, "ssl.keystore.location="+n.dir+"/node.pem",
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "super.users=User:ANONYMOUS;User:ann")
	n.env = []string{"KAFKA_SSL_PROVIDER=BCJSSE"}
	n.start()
	n.expect(true, "$KBROKER user set ann --password hush", "")
	n.fill()
	require.NoError(t, healthreport.Parse(n.expect(false, "$KBROKER health --json", "")).Check("protection-not-applied", advice))
	require.NoError(t, handshake())
	require.Zero(t, n.terminate())

	n.env = []string{"GODEBUG=fips140=on"}
	n.start()
	require.ErrorContains(t, handshake(), "handshake failure")
	n.check()
	n.expect(true, "$KBROKER key get state k --command-config client --bootstrap "+n.spare, "committed")
	require.NoError(t, healthreport.Parse(n.expect(true, "$KBROKER health --wait 1m --json", "")).CheckWithout("protection-not-applied"))
}

// The flag has a fixed port, so the broker gets a loopback address of its own.
func TestRemedyForARegistryOnAController(t *testing.T) {
	t.Parallel()
	controller, broker := newFullNode(t), newFullNode(t)
	host := fmt.Sprintf("127.81.%d.%d", broker.id>>8, broker.id&0xff)
	broker.addr = fmt.Sprint(host, ":", broker.id)
	for _, n := range []*fullNode{controller, broker} {
		n.configure(fmt.Sprint("controller.quorum.voters=", controller.id, "@", controller.addr), "controller.listener.names=CONTROLLER",
			"schema.registry.listener=", "schema.registry.topic.replication.factor=1", "remote.log.storage.url=file://"+broker.dir+"/store",
			"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
	}
	controller.configure("process.roles=controller", "listeners=CONTROLLER://"+controller.addr)
	broker.configure("process.roles=broker", "listeners=PLAINTEXT://"+broker.addr)
	controller.expect(false, "$KBROKER --config server.properties --schema-registry", "give the flag to the brokers")
	controller.launch()
	broker.args = append(broker.args, "--schema-registry")
	broker.start()
	broker.fill()
	broker.check()
	broker.expect(true, "$KBROKER schema show s --registry http://"+host+":8081", "long")
}
