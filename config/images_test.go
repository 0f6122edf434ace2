package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func mount(t *testing.T, files map[string]string) (dir string) {
	dir = t.TempDir()
	for name, content := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	return dir
}

func requireValues(t *testing.T, c *Config, want map[string]string) {
	t.Helper()
	for key, value := range want {
		require.Equal(t, value, orEmpty(c.Value(key)), key)
	}
}

func TestSecretsOfTheApacheAndConfluentImages(t *testing.T) {
	passwords := "../../.." + mount(t, map[string]string{"store": "one\n", "key": "two"})
	env := []string{
		"KAFKA_ADVERTISED_LISTENERS=SSL://a:9093", "KAFKA_INTER_BROKER_LISTENER_NAME=SSL", "KAFKA_SSL_KEYSTORE_FILENAME=a.jks",
		"KAFKA_SSL_KEYSTORE_CREDENTIALS=" + passwords + "/store", "KAFKA_SSL_KEY_CREDENTIALS=" + passwords + "/key",
		"KAFKA_SSL_TRUSTSTORE_FILENAME=b.jks", "KAFKA_LOG4J_LOGGERS=kafka.controller=debug,nonsense,",
	}
	c, report := load(t, Options{Env: env})
	require.Empty(t, report.Unknown)
	require.Equal(t, map[string]string{"kafka.controller": "DEBUG"}, c.LoggerLevels())
	requireValues(t, c, map[string]string{
		"ssl.keystore.location": "/etc/kafka/secrets/a.jks", "ssl.truststore.location": "/etc/kafka/secrets/b.jks",
		"ssl.keystore.password": "one", "ssl.key.password": "two",
	})
	_, _, err := Load(Options{Env: append(env, "KAFKA_SSL_TRUSTSTORE_CREDENTIALS="+passwords+"/missing")})
	require.ErrorContains(t, err, "KAFKA_SSL_TRUSTSTORE_CREDENTIALS: ")
}

func TestEnvironmentOfBitnami(t *testing.T) {
	dir := mount(t, map[string]string{
		"certs/kafka.keystore.pem": "chain", "certs/kafka.keystore.key": "key", "certs/kafka.truststore.pem": "", "secret": "a;b\"\n",
	})
	c, report := load(t, Options{Env: []string{
		"KAFKA_MOUNTED_CONF_DIR=" + dir, "KAFKA_CFG_NODE_ID=0", "KAFKA_CFG_PROCESS_ROLES=controller,broker",
		"KAFKA_CFG_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093", "KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://a:9092",
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
		"KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL",
		"KAFKA_INITIAL_CONTROLLERS=0@a:9093:bcdefghijklmnopqrstuvw,1@b:9093:cdefghijklmnopqrstuvwx",
		"KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv", "KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-512",
		"KAFKA_CLIENT_USERS=alice,bob", "KAFKA_CLIENT_PASSWORDS_FILE=" + dir + "/secret", "KAFKA_TLS_TYPE=PEM",
		"KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN", "KAFKA_CONTROLLER_PASSWORD=c",
		"KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512", "KAFKA_INTER_BROKER_PASSWORD=d",
		"KAFKA_TLS_SASL_SSL_CLIENT_AUTH=requested", "KAFKA_CFG_LISTENER_NAME_SASL_SSL_MAX_CONNECTIONS=7",
		"KAFKA_CFG_NUM_PARTITIONS=2", "KAFKA_NUM_PARTITIONS=3",
	}})
	require.Empty(t, report.Unknown)
	require.Equal(t, "abcdefghijklmnopqrstuv", c.Node.ClusterID)
	require.Equal(t, []Voter{{0, "a", 9093}, {1, "b", 9093}}, c.Node.Voters)
	require.Equal(t, []FirstUser{{"SCRAM-SHA-512", "alice", "a"}, {"SCRAM-SHA-512", "bob", `b"`}, {"SCRAM-SHA-512", "user", "d"}}, c.FirstUsers())
	const plain = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	requireValues(t, c, map[string]string{
		"num.partitions": "3", "ssl.client.auth": "required", "ssl.keystore.key": "key", "ssl.keystore.certificate.chain": "chain",
		"ssl.truststore.location":                dir + "/certs/kafka.truststore.pem",
		"listener.name.sasl_ssl.ssl.client.auth": "requested", "listener.name.sasl_ssl.max.connections": "7",
		"listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
		"listener.name.controller.plain.sasl.jaas.config":  plain + `"username"="controller_user" "password"="c" "user_controller_user"="c";`,
		"listener.name.sasl_ssl.plain.sasl.jaas.config":    plain + `"username"="user" "password"="d" "user_alice"="a" "user_bob"="b\"" "user_user"="d";`,
	})
}

// Each remedy is a list of changes: NAME=VALUE sets a variable, and NAME alone removes it.
func TestSecurityNeverFallsBackToPlaintext(t *testing.T) {
	const (
		sasl                   = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092 KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT "
		ssl                    = "KAFKA_CFG_LISTENERS=SSL://:9092 KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SSL "
		authorizer             = "KAFKA_CFG_AUTHORIZER_CLASS_NAME"
		listeners, interBroker = "KAFKA_LISTENERS=SASL_SSL://:9092", "KAFKA_INTER_BROKER_LISTENER_NAME=SASL_SSL"
		plaintext              = "the default listener is PLAINTEXT: set listeners, such as " + listeners + " with " + interBroker
	)
	jaas, trust := mount(t, map[string]string{"kafka_jaas.conf": ""}), mount(t, map[string]string{"certs/kafka.truststore.jks": ""})
	for _, c := range []struct {
		env, want string
		remedies  []string
	}{
		{"KAFKA_CLIENT_USERS=a KAFKA_CLIENT_PASSWORDS=b KAFKA_TLS_CLIENT_AUTH=none", plaintext, []string{listeners + " " + interBroker}},
		{"KAFKA_SSL_KEYSTORE_FILENAME=a.jks", plaintext, []string{listeners + " " + interBroker}},
		{"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,A:SSL KAFKA_TLS_CLIENT_AUTH=none", plaintext, []string{"KAFKA_LISTENERS=PLAINTEXT://:9092,A://:9094"}},
		{sasl + "KAFKA_LISTENERS=PLAINTEXT://:9092", "KAFKA_LISTENERS overrules it", []string{"KAFKA_LISTENERS"}},
		{authorizer + "=" + StandardAuthorizer + " KAFKA_AUTHORIZER_CLASS_NAME=", "remove one of the two", []string{authorizer, "KAFKA_AUTHORIZER_CLASS_NAME"}},
		{authorizer + "=a.B", "cannot run the authorizer", []string{authorizer + "=" + StandardAuthorizer}},
		{sasl + "KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=c", "one password for each name", []string{"KAFKA_CLIENT_PASSWORDS=c,d"}},
		{sasl + "KAFKA_CLIENT_PASSWORDS_FILE=" + trust + "/missing", "mount the file", []string{"KAFKA_CLIENT_PASSWORDS_FILE=" + fileWith(t, "a")}},
		{sasl + "KAFKA_MOUNTED_CONF_DIR=" + jaas, "add -Djava.security.auth.login.config=" + jaas + "/kafka_jaas.conf, or remove that file",
			[]string{"KAFKA_OPTS=-Djava.security.auth.login.config=" + jaas + "/kafka_jaas.conf", "KAFKA_MOUNTED_CONF_DIR=" + t.TempDir()}},
		{ssl, "client certificates need a trust store", []string{"KAFKA_MOUNTED_CONF_DIR=" + trust, "KAFKA_TLS_CLIENT_AUTH=none"}},
		{"KAFKA_NODE_ID_COMMAND=hostname", "set KAFKA_NODE_ID to the result", []string{"KAFKA_NODE_ID=3"}},
	} {
		_, _, err := Load(Options{Env: strings.Fields(c.env)})
		require.ErrorContains(t, err, c.want, c.env)
		for _, remedy := range c.remedies {
			env := strings.Fields(c.env)
			for change := range strings.FieldsSeq(remedy) {
				name, _, sets := strings.Cut(change, "=")
				if env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") }); sets {
					env = append(env, change)
				}
			}
			_, _, err = Load(Options{Env: env})
			assert.NoError(t, err, env)
		}
	}
	_, report := load(t, Options{Env: []string{"KAFKA_CLIENT_USERS=a", "KAFKA_CFG_LISTENERS=PLAINTEXT://:9092"}})
	require.Contains(t, report.Warnings[0], "KAFKA_CLIENT_USERS protects nothing")
}

func TestBitnamiVariablesLeaveNoDataBehind(t *testing.T) {
	t.Chdir(mount(t, map[string]string{"kbroker-data/meta.properties": ""}))
	_, _, err := Load(Options{Env: []string{"KAFKA_CFG_LOG_DIRS=elsewhere"}})
	require.ErrorContains(t, err, "this node's data is in ./kbroker-data")
}

func TestJavaOptionsTurnOnRevocationChecks(t *testing.T) {
	security := fileWith(t, "ocsp.enable=true\nocsp.responderURL=http://localhost/\n")
	options := "KAFKA_OPTS=-Dcom.sun.security.enableCRLDP=true -Djava.security.properties=" + security
	listeners := []string{"listeners=SSL://:9092", "inter.broker.listener.name=SSL"}
	c, _ := load(t, Options{Env: []string{options}, Overrides: listeners})
	require.False(t, c.checksRevocation(SSL), "Java checks nothing without checkRevocation")
	c, _ = load(t, Options{Env: []string{options, "JAVA_TOOL_OPTIONS=-Dcom.sun.net.ssl.checkRevocation=true"}, Overrides: listeners})
	requireValues(t, c, map[string]string{
		"ssl.revocation.strict": "true", "ssl.crl.distribution.points.enable": "true", "ssl.ocsp.enable": "true",
		"ssl.ocsp.responder.url": "http://localhost/", "ssl.revocation.leaf.only": "false",
	})
}
