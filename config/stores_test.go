package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const storePassword = "listener.name.a.ssl.truststore.password"

// withProviders returns a configuration whose providers may read dir/open and the variables that begin with OPEN_.
func withProviders(t *testing.T) (c *Config, dir string) {
	dir = t.TempDir()
	for _, sub := range []string{"open", "opened"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, sub), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, sub, "secrets"), []byte("pw=hush"), 0o600))
	}
	c, _ = load(t, Options{Env: []string{"OPEN_PW=hush", "NOT_OPEN_PW=hush"}, Overrides: []string{
		"config.providers=f,d,e", "config.providers.f.class=FileConfigProvider",
		"config.providers.d.class=DirectoryConfigProvider", "config.providers.e.class=EnvVarConfigProvider",
		"config.providers.f.param.allowed.paths=" + dir + "/open", "config.providers.d.param.allowed.paths=" + dir + "/open",
		"config.providers.e.param.allowlist.pattern=OPEN_.*",
	}})
	return c, dir
}

func TestReferencesInDynamicSecrets(t *testing.T) {
	c, dir := withProviders(t)
	require.NoError(t, syscall.Mkfifo(dir+"/open/pipe", 0o600))
	require.NoError(t, os.WriteFile(dir+"/open/broken", []byte(`hush=\u12`), 0o600))
	for ref, want := range map[string]string{
		"${f:DIR/open/secrets:pw}": "hush", "${d:DIR/open:secrets}": "pw=hush", "a${e:OPEN_PW}": "ahush", "${x:y}": "${x:y}",
		"${f:DIR/opened/secrets:pw}": "", "${f:DIR/open/../opened/secrets:pw}": "", "${d:DIR/opened:secrets}": "",
		"${e:NOT_OPEN_PW}": "", "${e:OPEN_NONE}": "", "${f:DIR/open/pipe:pw}": "", "${d:DIR/open:pipe}": "",
		"${f:DIR/open/broken:pw}": "", strings.Repeat("${e:OPEN_PW}", maxDynamicReferences+1): "",
	} {
		own := map[string]string{
			storePassword: strings.ReplaceAll(ref, "DIR", dir), "config.providers.e.param.allowlist.pattern": ".*",
		}
		require.NoError(t, c.ValidateBroker(own, true), "the controller does not have the broker's files")
		next, skipped := c.WithDynamic(nil, own)
		require.Empty(t, skipped)
		require.NotContains(t, *next.Value(storePassword), "hush")
		settings, err := next.ResolveTLSSettings("A")
		if want == "" {
			require.ErrorContains(t, err, storePassword, ref)
			require.NotRegexp(t, "hush|OPEN_|"+dir, err.Error())
			continue
		}
		require.NoError(t, err)
		got, _ := settings("ssl.truststore.password")
		require.Equal(t, want, got)
	}
}

func TestReferencesAreRefusedWhereAClientWouldSeeTheValue(t *testing.T) {
	c, _ := withProviders(t)
	for _, key := range []string{"listener.name.a.ssl.truststore.location", "log.retention.ms", "compression.type"} {
		err := c.ValidateBroker(map[string]string{key: "${e:OPEN_PW}"}, true)
		require.ErrorContains(t, err, key+" refers to a config provider")
		require.NotContains(t, err.Error(), "hush")
	}
	require.ErrorContains(t, c.ValidateBroker(map[string]string{"config.providers": "more"}, true), "only when it starts")
}

func TestDynamicStoresOutlastABrokenRuleBetweenOtherKeys(t *testing.T) {
	next, skipped := Default().WithDynamic(map[string]string{maxPerIP: "0"}, map[string]string{storePassword: "new"})
	require.NotEmpty(t, skipped)
	require.NotEqual(t, "0", *next.Value(maxPerIP))
	require.Equal(t, []string{storePassword}, next.DynamicStoreKeys("A"))
}

func TestDroppedProtections(t *testing.T) {
	security := fileWith(t, "networkaddress.cache.ttl=5\nsecurity.provider.1=a.Fips\n")
	const revocation = "KAFKA_OPTS=-Xmx1g -Dcom.sun.net.ssl.checkRevocation=true"
	for _, c := range []struct{ protocol, variable, want string }{
		{SSL, revocation, "admits revoked certificates"},
		{Plaintext, revocation, ""},
		{SSL, revocation + " -Dcom.sun.security.enableCRLDP=true", ""},
		{SSL, "KAFKA_OPTS=-Djdk.tls.server.protocols=TLSv1.3", "use ssl.enabled.protocols"},
		{SSL, "JAVA_TOOL_OPTIONS=-Dcom.sun.net.ssl.checkRevocation=false -Djdk.tls.ephemeralDHKeySize=2048", ""},
		{SSL, `JDK_JAVA_OPTIONS=-Djdk.tls.disabledAlgorithms="RSA keySize < 4096"`, "jdk.tls.disabledAlgorithms"},
		{SSL, "KAFKA_OPTS=-Djava.security.properties==" + security, "security.provider.1"},
		{SSL, "KAFKA_LISTENER_NAME_SSL_SSL_PROVIDER=BCJSSE", "ssl.provider=BCJSSE"},
		{SSL, "KAFKA_SSL_PROVIDER=SunJSSE", ""},
		{SSL, "KAFKA_SECURITY_PROVIDERS=a.B", "security.providers=a.B"},
		{Plaintext, "KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME=a.B", "create.topic.policy.class.name=a.B (use the topic.policy"},
		{Plaintext, "KAFKA_ALTER_CONFIG_POLICY_CLASS_NAME=a.B", "alter.config.policy.class.name=a.B"},
	} {
		cfg, _ := load(t, Options{Env: []string{c.variable}, Overrides: []string{
			"listeners=" + c.protocol + "://:9092", "inter.broker.listener.name=" + c.protocol,
		}})
		cfg = cfg.WithoutController()
		if c.want == "" {
			require.Empty(t, cfg.DroppedProtections(), c.variable)
			require.NoError(t, cfg.CheckTakeover())
			continue
		}
		require.Len(t, cfg.DroppedProtections(), 1, c.variable)
		require.Contains(t, fmt.Sprint(cfg.DroppedProtections()), c.want)
		require.ErrorContains(t, cfg.CheckTakeover(), c.want)
	}
}
