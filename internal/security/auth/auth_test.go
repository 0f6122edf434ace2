package auth

import (
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

const (
	plainKey = "listener.name.ext.plain.sasl.jaas.config="
	oauthKey = "listener.name.ext.oauthbearer.sasl.jaas.config="
)

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "a file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func newAcceptor(t *testing.T, enabled string, settings ...string) (*Acceptor, *observer.ObservedLogs) {
	cfg, report, err := config.Load(config.Options{Overrides: append([]string{
		"listeners=EXT://127.0.0.1:0", "listener.security.protocol.map=EXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=EXT",
		"sasl.enabled.mechanisms=" + enabled,
	}, settings...)})
	require.NoError(t, err)
	require.Empty(t, append(report.Unknown, report.WithoutEffect...))
	core, logs := observer.New(zap.WarnLevel)
	return &Acceptor{Config: cfg, Logger: zap.New(core)}, logs
}

func offer(t *testing.T, enabled string, settings ...string) ([]sasl.Mechanism, *observer.ObservedLogs) {
	a, logs := newAcceptor(t, enabled, settings...)
	offered, err := a.Mechanisms("EXT")
	require.NoError(t, err)
	stopped := make(chan struct{})
	go func() { defer close(stopped); a.Run(t.Context()) }()
	t.Cleanup(func() { <-stopped })
	return offered, logs
}

// userOf returns the user that a client's first message proves, or "" if it proves none.
func userOf(t *testing.T, m sasl.Mechanism, properties map[string]string) string {
	properties["sasl.mechanism"] = m.Name
	login, err := ClientLogin(config.SASLPlaintext, properties)
	require.NoError(t, err)
	_, message, err := login.Authenticate(t.Context(), "broker.invalid:9092")
	require.NoError(t, err)
	if _, id, _ := m.Begin().Step(t.Context(), message, time.Now()); id != nil {
		return id.User
	}
	return ""
}

func TestNarrowestKeyWins(t *testing.T) {
	offered, logs := offer(t, "GSSAPI", "listener.name.ext.sasl.enabled.mechanisms=scram-sha-256, SCRAM-SHA-512", "connections.max.reauth.ms=1000",
		"listener.name.ext.connections.max.reauth.ms=2000", "listener.name.ext.scram-sha-512.connections.max.reauth.ms=3000", "sasl.jaas.config=x")
	require.Equal(t, "SCRAM-SHA-256", offered[0].Name)
	require.Equal(t, 2*time.Second, offered[0].MaxLifetime)
	require.Equal(t, 3*time.Second, offered[1].MaxLifetime)
	require.NotZero(t, logs.FilterMessageSnippet("JAAS value is ignored").Len())
}

func TestJAASFileOfKafkaOpts(t *testing.T) {
	general := "\ufeffKafkaServer {\r\n" + scramModule + " required;\r\n" + plainModule + " required user_alice=\"${pw}\";\r\n};\r\n" +
		"KafkaClient { " + plainModule + " required username=alice password=hush; };"
	use := func(text, options string) {
		t.Setenv("KAFKA_OPTS", `-Xmx1G -Djava.security.auth.login.config="`+writeFile(t, text)+`" `+options)
	}
	loggedIn := func(settings ...string) string {
		offered, _ := offer(t, "PLAIN", settings...)
		return userOf(t, offered[0], map[string]string{})
	}
	use(general, "-Dpw=hush")
	require.Equal(t, "alice", loggedIn())
	require.Empty(t, loggedIn(plainKey+plainModule+" required;"), "the key precedes the file")
	use(general+"ext.KafkaServer { "+plainModule+" required; };", "-Dpw=hush")
	require.Empty(t, loggedIn(), "the listener's section precedes the general one")

	for text, want := range map[string]string{general: "option user_alice refers to a ${property}", general + `"`: "in KAFKA_OPTS): line 5,"} {
		use(text, "")
		a, _ := newAcceptor(t, "PLAIN")
		_, err := a.Mechanisms("EXT")
		require.ErrorContains(t, err, want)
	}
}

func TestBadSettingsGetOneLine(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Djava.security.krb5.conf="+os.DevNull)
	for _, tc := range []struct{ enabled, setting, want string }{
		{"", "node.id=1", "sasl.enabled.mechanisms is empty"},
		{"SCRAM", "node.id=1", `sasl.enabled.mechanisms names "SCRAM": want one of PLAIN,`},
		{"PLAIN", "node.id=1", "listener.name.ext.plain.sasl.jaas.config is not set"},
		{"PLAIN", plainKey + plainModule + " required user_a=hush", "want ';'"},
		{"PLAIN", plainKey + "com.example.Ldap required p=hush;", "cannot run the login module com.example.Ldap"},
		{"PLAIN", "listener.name.ext.plain." + serverHandlerKey + "=com.example.PlainServerCallbackHandler", "cannot run the Java class"},
		{"OAUTHBEARER", "node.id=1", "OAUTHBEARER needs " + keySetKey},
		{"OAUTHBEARER", serverHandlerKey + "=" + oauthPackage + "secured." + securedValidator, keySetKey + ": want a URL"},
		{"OAUTHBEARER", keySetKey + "=file:" + writeFile(t, "hush"), "not a JSON web key set"},
		{"GSSAPI", "node.id=1", "sasl.enabled.mechanisms includes GSSAPI"},
		{"GSSAPI", "listener.name.ext.gssapi.sasl.jaas.config=" + kerberosModule + " required keyTab=/none principal=a;", "cannot read the keytab: open /none"},
		{"SCRAM-SHA-256", "node.id=1", "sasl.mechanism.inter.broker.protocol is GSSAPI: it must be included in sasl.enabled.mechanisms"},
	} {
		a, _ := newAcceptor(t, tc.enabled, tc.setting)
		_, err := a.Mechanisms("EXT")
		if err == nil {
			_, err = NodeLogin(a.Config, "EXT")
		}
		require.ErrorContains(t, err, tc.want)
		require.NotRegexp(t, "hush|\n", err.Error())
	}
}

func unsignedClient() map[string]string {
	return map[string]string{jaasKey: oauthModule + ` required unsecuredLoginStringClaim_sub=alice unsecuredLoginListClaim_scope="|a|b"`}
}

func TestUnsignedTokensComeWithAWarning(t *testing.T) {
	offered, logs := offer(t, "OAUTHBEARER", oauthKey+oauthModule+" required unsecuredValidatorRequiredScope=b;")
	require.Equal(t, "alice", userOf(t, offered[0], unsignedClient()))
	require.Equal(t, 1, logs.FilterMessageSnippet("ANY CLIENT CAN LOG IN AS ANY USER").Len())
}

func TestOAuthWithAProviderOverHTTPSAndFromFiles(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil)
	require.NoError(t, err)
	token, err := jwt.Signed(signer).Claims(map[string]any{"name": "alice", "aud": "kafka", "iss": "i", "iat": 1, "exp": time.Now().Unix() + 3600}).Serialize()
	require.NoError(t, err)
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if id, secret, _ := r.BasicAuth(); strings.Join([]string{id, secret, r.FormValue("grant_type"), r.FormValue("scope")}, " ") == "app hush client_credentials s" {
			json.NewEncoder(w).Encode(map[string]string{"access_token": token})
			return
		}
		w.Write(keys)
	}))
	defer provider.Close()
	trusted := writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})))
	module := oauthModule + ` required ssl.truststore.type=PEM ssl.truststore.location="` + trusted + `" clientId=app clientSecret=hush scope=s;`

	for keysURL, tokenURL := range map[string]string{provider.URL: provider.URL, "file://" + writeFile(t, string(keys)): "file:" + writeFile(t, token+"\r\n")} {
		for expected, want := range map[string]string{"audience=x, kafka": "alice", "audience=x": "", "issuer=x": ""} {
			settings := []string{oauthKey + module, keySetKey + "=" + keysURL, oauthPrefix + "sub.claim.name=name", oauthPrefix + "expected." + expected}
			missing := "issuer"
			if strings.HasPrefix(expected, missing) {
				missing = "audience"
			}
			a, _ := newAcceptor(t, "OAUTHBEARER", settings...)
			_, err := a.Mechanisms("EXT")
			require.ErrorContains(t, err, "set "+oauthPrefix+"expected."+missing)
			offered, _ := offer(t, "OAUTHBEARER", append(settings, oauthPrefix+"allow.unverified."+missing+"=true")...)
			require.Equal(t, want, userOf(t, offered[0], map[string]string{jaasKey: module, tokenURLKey: tokenURL}))
			require.Empty(t, userOf(t, offered[0], unsignedClient()))
		}
	}
}
