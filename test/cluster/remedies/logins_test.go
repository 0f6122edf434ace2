package remedies

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRemediesForLogins(t *testing.T) {
	// The provider runs outside of virtual time. It grants a token that is valid for the first century of that time.
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if id, secret, _ := r.BasicAuth(); id != "app" || secret != "hush" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, `{"access_token":%q}`, signedLoginToken(t, "sub", time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)))
	}))
	defer provider.Close()
	harness.FollowEach(t, map[string]func(*harness.Story){
		"of clients": withSecuredListener("SASL_PLAINTEXT", correctClientProperties, correctLoginModules, correctAuthorizers, actAsAnotherUser,
			func(b *securedStory) { correctOAuth(b, provider.URL) }),
		"of nodes": withSecuredListener("SSL", secureTheControllers),
	})
}

const (
	oauthLoginModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
	securedByOAuth   = "sasl.enabled.mechanisms=OAUTHBEARER | client:sasl.mechanism=OAUTHBEARER | client:sasl.jaas.config=" + oauthLoginModule + ";"
	unsignedTokens   = "listener.name.secure.oauthbearer.sasl.jaas.config=" + oauthLoginModule + ";"
	tokenFromFile    = "client:sasl.oauthbearer.token.endpoint.url=file:$DIR/token"
	providerKeys     = "sasl.oauthbearer.jwks.endpoint.url=file:$DIR/keys"
	expectedAudience = " | sasl.oauthbearer.expected.audience=kafka"
	expectedIssuer   = " | sasl.oauthbearer.expected.issuer=provider"
	signedTokens     = providerKeys + expectedAudience + expectedIssuer
)

func loginTokenKey() jose.JSONWebKey {
	return jose.JSONWebKey{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), KeyID: "k", Algorithm: string(jose.EdDSA)}
}

func signedLoginToken(t *testing.T, userClaim string, expires time.Time) []byte {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: loginTokenKey()}, nil)
	require.NoError(t, err)
	token, err := jwt.Signed(signer).Claims(map[string]any{userClaim: "admin", "aud": "kafka", "iss": "provider", "iat": 1, "exp": expires.Unix()}).Serialize()
	require.NoError(t, err)
	return []byte(token)
}

// issueToken writes the files of tokenFromFile and signedTokens.
func (b *securedStory) issueToken(userClaim string, lifetime time.Duration) {
	key := loginTokenKey()
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
	require.NoError(b, err)
	b.put("keys", keys)
	b.put("token", signedLoginToken(b.T, userClaim, time.Now().Add(lifetime)))
}

func correctClientProperties(b *securedStory) {
	const check, openPort = "check the user, password and sasl.mechanism in --command-config", "client:bootstrap.servers=$HOST:9092"
	const withSCRAM = "sasl.enabled.mechanisms=SCRAM-SHA-512 | client:sasl.mechanism=SCRAM-SHA-512"

	b.correct(openPort, "take sasl.mechanism out of --command-config, and SASL_ out of its security.protocol",
		openPort+" | client:sasl.mechanism | client:security.protocol=PLAINTEXT")
	b.correct("client:security.protocol=PLAINTEXT", "With TLS or SASL it needs --command-config", "")
	b.correct("client:sasl.jaas.config="+harness.PlainJAAS+"username=admin password=wrong;", check, "")
	b.correct("client:sasl.mechanism=SCRAM-SHA-512", check, "")
	b.correct("client:sasl.mechanism=GSSAPI", "choose another mechanism", "")
	b.correct("client:sasl.username=admin", "want the keys of Kafka's Java client, such as sasl.jaas.config", "")
	b.correctBy(withSCRAM, "add one with 'kbroker user set'", func() { b.MustRun("user set admin --password hush") }, withSCRAM)
	b.correct("sasl.enabled.mechanisms=", "name at least one mechanism, such as SCRAM-SHA-512", withSCRAM)
}

func correctLoginModules(b *securedStory) {
	const module, handler = harness.PlainJAAS + "user_admin=hush;", "listener.name.secure.plain.sasl.server.callback.handler.class="

	b.correct(securedPlainKey, `want `+harness.PlainJAAS+`user_NAME="PASSWORD";`, securedPlainKey+harness.PlainJAAS+`user_admin="hush";`)
	b.correct(securedPlainKey+"KafkaServer { "+module+" };", "give only what stands between the braces", securedPlainKey+module)
	b.correct(securedPlainKey+module+module, "give one login module only", securedPlainKey+module)
	b.correct(securedPlainKey+"/* users "+module, "end it with */", securedPlainKey+"/* users */ "+module)
	for wrong, advice := range map[string]string{`two words`: "put a value with blanks in quotes", `"two words`: "add the missing one"} {
		b.correct(securedPlainKey+harness.PlainJAAS+"user_admin=hush user_bob="+wrong+";", advice, securedPlainKey+harness.PlainJAAS+`user_admin=hush user_bob="two words";`)
	}
	b.correct(securedPlainKey+"a.B required user_admin=hush;", "PLAIN uses "+strings.Fields(module)[0], securedPlainKey+module)
	b.correct(handler+"a.B", "remove the key or name one of Kafka's PlainServerCallbackHandler", "", handler+"PlainServerCallbackHandler")
	b.correct("sasl.enabled.mechanisms=PLAIN,GSSAPI", "enable other mechanisms", "")

	inFile := "-Djava.security.auth.login.config=" + b.dir + "/jaas"
	b.put("jaas", []byte("KafkaServer { "+harness.PlainJAAS+`user_admin="${secret}"; };`))
	b.Setenv("KAFKA_OPTS", inFile)
	b.correctBy(securedPlainKey, "add -Dproperty=value to KAFKA_OPTS", func() { b.Setenv("KAFKA_OPTS", inFile+" -Dsecret=hush") }, securedPlainKey)
	b.Setenv("KAFKA_OPTS", "")
}

func correctAuthorizers(b *securedStory) {
	const standard, onlyNodes = "authorizer.class.name=" + config.StandardAuthorizer, "super.users=User:ANONYMOUS"

	b.correct("authorizer.class.name=", "every client may do everything: set "+standard, standard)
	b.correct(onlyNodes+";admin", "write User:admin", onlyNodes+";User:admin")
	b.correct(onlyNodes+";User:bob,User:admin", "separate principals with semicolons", onlyNodes+";User:bob;User:admin")
	b.provoke(onlyNodes+" | authorizer.class.name=a.B", "use "+config.StandardAuthorizer+" and ACLs")
	b.correctBy(onlyNodes, "TOPIC_AUTHORIZATION_FAILED", func() { b.MustRun("acl create --allow-principal User:admin --topic state --operation read") }, onlyNodes)
}

func correctOAuth(b *securedStory, provider string) {
	const unsignedLogin = unsignedTokens + " | client:sasl.jaas.config=" + oauthLoginModule + " unsecuredLoginStringClaim_sub=admin;"
	const signed = signedTokens + " | " + tokenFromFile

	b.usual += " | " + securedByOAuth
	b.issueToken("sub", time.Hour)
	b.correct("", "needs sasl.oauthbearer.jwks.endpoint.url; to accept unsigned tokens in a test, put '"+oauthLoginModule+";' into "+
		"listener.name.secure.oauthbearer.sasl.jaas.config", unsignedLogin, signed)
	b.correct(unsignedLogin, "use this only in tests map[set:listener.name.secure.sasl.oauthbearer.jwks.endpoint.url]",
		unsignedTokens+" | listener.name.secure."+signed)
	b.correct(unsignedTokens+" | "+tokenFromFile, "set sasl.oauthbearer.jwks.endpoint.url for signed ones", unsignedTokens+" | "+signed)
	const anyAudience, anyIssuer = providerKeys + expectedIssuer + " | " + tokenFromFile, providerKeys + expectedAudience + " | " + tokenFromFile
	b.correct(anyAudience, "set sasl.oauthbearer.expected.audience, or sasl.oauthbearer.allow.unverified.audience=true", signed,
		anyAudience+" | sasl.oauthbearer.allow.unverified.audience=true")
	b.correct(anyIssuer, "set sasl.oauthbearer.expected.issuer", signed, anyIssuer+" | sasl.oauthbearer.allow.unverified.issuer=true")
	granted := signedTokens + " | client:sasl.oauthbearer.token.endpoint.url=" + provider +
		" | client:sasl.oauthbearer.client.credentials.client.id=app | client:sasl.oauthbearer.client.credentials.client.secret="
	b.correct(granted+"wrong", "check the client id, secret and scope", granted+"hush")
	b.issueToken("email", time.Hour)
	b.correct(signed, "check sasl.oauthbearer.sub.claim.name", signed+" | sasl.oauthbearer.sub.claim.name=email")

	const tolerant = signed + " | connections.max.reauth.ms=60000 | sasl.oauthbearer.clock.skew.seconds=600"
	b.issueToken("sub", -time.Minute)
	b.correctBy(tolerant, "renew it, or check the clocks", func() { b.issueToken("sub", time.Hour) }, tolerant)
}

// The nodes get another principal when they log in at the controllers, which must be among the super users too.
func secureTheControllers(b *securedStory) {
	const protocols = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SSL,CONTROLLER:"
	const scramLogin = protocols + "SASL_PLAINTEXT | sasl.enabled.mechanisms=SCRAM-SHA-512 | sasl.mechanism.controller.protocol=SCRAM-SHA-512 | " +
		"listener.name.controller.scram-sha-512.sasl.jaas.config=" + harness.ScramJAAS + "username=admin password=hush;"
	const open, notLoaded = "use SASL, or SSL with ssl.client.auth=required", "add its principal to super.users, and the listener to early.start.listeners"

	b.restarted = []int32{1, 2, 3, 4}
	b.usual += " | " + withClientCertificate
	b.correct("", open, protocols+"SSL")
	b.correct(protocols+"SSL | super.users=User:ANONYMOUS", notLoaded, protocols+"SSL")
	b.correct("early.start.listeners=SECURE", notLoaded, "early.start.listeners=SECURE,CONTROLLER")
	b.correct("super.users=", "name the principals of the nodes and of an administrator", "")
	b.correctBy(scramLogin, "set it with 'kbroker user set'; if the nodes already refuse each other, first start them with their previous settings", func() {
		b.attempt("")
		b.MustRun("user set admin --password hush")
	}, scramLogin)

	const betweenBrokers = "inter.broker.listener.name=SECURE | ssl.crl.distribution.points.enable=true"
	b.pki.Revoke(b.dir + "/crl")
	b.correct(betweenBrokers, "name no distribution point or responder: set ssl.crl.location", betweenBrokers+" | ssl.crl.location=$DIR/crl")
}

// The user ann gets all rights on the cluster, but none on topics.
func actAsAnotherUser(b *securedStory) {
	b.restarted = []int32{1, 2, 3, 4}
	b.attempt(securedPlainKey + harness.PlainJAAS + "user_admin=hush user_ann=hush;")
	as := func(user, line string, succeeds bool, says string) {
		b.Helper()
		output, ok := b.commandAs(map[string]string{"bootstrap.servers": harness.HostOf(4) + ":9094", "security.protocol": "SASL_PLAINTEXT",
			"sasl.mechanism": "PLAIN", "sasl.jaas.config": harness.PlainJAAS + "username=" + user + " password=hush;"}, line)
		require.Equal(b, succeeds, ok, output)
		require.Contains(b, output, says)
	}
	const grant = "acl create --allow-principal User:ann --cluster --operation all"
	as("ann", grant, false, "authenticate as another user with --command-config")
	as("admin", grant, true, "User:ann")
	as("ann", "broker drain 4", false, "drain again with the permission to describe all topics")
	as("admin", "broker drain 4", true, "broker 4 is empty")
	b.MustRun("broker uncordon 4")
	b.AssignTo("4")
	for user, flag := range map[string]string{"admin": "", "ann": " --force"} {
		empty := &harness.Node{Cluster: b.Cluster, ID: 5, Roles: harness.BrokerOnly, Disk: memfs.New()}
		require.NoError(b, empty.Start("listeners=PLAINTEXT://"+harness.HostOf(5)+":9092,SECURE://"+harness.HostOf(5)+":9094",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:PLAINTEXT"))
		require.NoError(b, empty.Stop())
		time.Sleep(time.Second)
		as("ann", "broker remove 5", false, "authenticate as a user who may, or --force")
		as(user, "broker remove 5"+flag, true, "removed")
	}
}
