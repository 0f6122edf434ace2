package remedies

import (
	"crypto/ecdh"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/security/auth/pki"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/needs"
)

func TestRemediesForTLS(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){
		"settings": withSecuredListener("SSL", correctTLSSettings, correctKeyStores, trustTheIssuerOfTheNodes),
		"changes":  withSecuredListener("SSL", renewCertificates, changeTheIdentityOfAListener, correctDynamicStores, keepRevocationListsCurrent),
	})
}

func TestRemediesThatConvertKeyStores(t *testing.T) {
	needs.Programs(t, "keytool", "openssl")
	harness.FollowEach(t, map[string]func(*harness.Story){"tools": withSecuredListener("SSL", convertKeyStores)})
}

const withClientCertificate = "ssl.client.auth=required | client:ssl.keystore.location=$DIR/node.pem"

// certificate writes a key store for broker 4, unless the request names other hosts.
func (b *securedStory) certificate(file string, r pki.Request) *pki.Credential {
	if r.Hosts == nil {
		r.Hosts = []string{harness.HostOf(4)}
	}
	c, err := b.pki.CA.Issue(r)
	require.NoError(b, err)
	b.put(file, c.KeyStorePEM())
	return c
}

func correctTLSSettings(b *securedStory) {
	const protocols, suites, hostCheck = "ssl.enabled.protocols=", "ssl.cipher.suites=", "ssl.endpoint.identification.algorithm="
	const rules = withClientCertificate + " | ssl.principal.mapping.rules="

	b.correct("client:security.protocol=PLAINTEXT", "With TLS or SASL it needs --command-config", "")
	const checkStores = "check the trust store and the key store in --command-config"
	b.put("stranger.pem", harness.NewPKI(b.T).CA.CertificatePEM)
	b.correct("client:ssl.truststore.location=$DIR/stranger.pem", checkStores, "")
	b.correct("ssl.client.auth=required", checkStores, withClientCertificate)
	b.correct(protocols+"TLS", "use TLSv1.2 and TLSv1.3", protocols+"TLSv1.2,TLSv1.3")
	b.correct(protocols+"TLSv1", "add TLSv1.2 or TLSv1.3", protocols+"TLSv1,TLSv1.2", protocols+"TLSv1,TLSv1.3")
	b.correct(suites+"AES256", "use standard names such as TLS_AES_256_GCM_SHA384", suites+"TLS_AES_256_GCM_SHA384")
	b.correct(suites+"TLS_DHE_RSA_WITH_AES_256_GCM_SHA384", "remove the setting to get safe defaults", "")
	b.correct("listener.name.secure.ssl.client.auth=yes", "required, requested", withClientCertificate, "ssl.client.auth=requested", "ssl.client.auth=none")
	b.correct("client:ssl.client.auth=yes", "use required, requested or none", "client:ssl.client.auth=none")
	b.correct(hostCheck+"dns", "use https, or an empty value", hostCheck+"https", hostCheck)
	b.correct("ssl.engine.factory.class=a.B", "remove the setting and configure a key store", "")
	b.correct(withClientCertificate+" | ssl.truststore.location=", "every public authority: set ssl.truststore.location", withClientCertificate)
	b.correct("principal.builder.class=a.B", "remove it and use ssl.principal.mapping.rules", rules+"RULE:CN=node/admin/")
	b.correct(rules+"CN=node/admin", "write DEFAULT or RULE:pattern/replacement/ with an optional L or U", rules+"DEFAULT", rules+"RULE:CN=node/ADMIN/L")
	b.correct(rules+"RULE:CN=[a-z&&[^x]]+/admin/", "list the characters", rules+"RULE:CN=[a-wyz]+/admin/")
	b.correct(rules+"RULE:OU=.*/x/", "add one, or end the list with DEFAULT", rules+"RULE:OU=.*/x/,RULE:CN=.*/admin/", rules+"RULE:OU=.*/x/,DEFAULT")
	b.Setenv("KAFKA_OPTS", "-Djdk.tls.server.protocols=TLSv1.3")
	b.correctBy("", "use ssl.enabled.protocols and ssl.cipher.suites instead", func() { b.Setenv("KAFKA_OPTS", "") }, protocols+"TLSv1.3")
	b.usual += " | " + securedListenerIs("SASL_SSL")
	b.correct(withClientCertificate, "set listener.name.secure.ssl.client.auth to ask", "listener.name.secure."+withClientCertificate)
	_, complete := b.attempt("listener.name.secure.ssl.client.auth=required")
	require.False(b, complete, "a client without a certificate is admitted")
}

func correctKeyStores(b *securedStory) {
	const location, noFile = "ssl.keystore.location=$DIR/", "ssl.keystore.location= | "

	own, other := b.certificate("node.pem", pki.Request{Name: "node"}), b.certificate("other.pem", pki.Request{Name: "node"})
	key := "ssl.keystore.key=" + string(own.KeyPEM)
	inline := key + " | ssl.keystore.certificate.chain=" + string(own.CertificatePEM)
	b.correct(noFile, "set ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain", "", noFile+inline)
	b.correct(noFile+key, "is set: set both", noFile+inline)
	b.correct(inline, "remove one, or give it an empty value", "", noFile+inline)
	b.correct("ssl.keystore.location="+string(own.KeyStorePEM()), "move the text to ssl.keystore.key and ssl.keystore.certificate.chain", noFile+inline)
	b.correct(location+"missing.pem", "check the path and the file's permissions", "")

	agreeing, err := ecdh.X25519().GenerateKey(rand.Reader)
	require.NoError(b, err)
	der, err := x509.MarshalPKCS8PrivateKey(agreeing)
	require.NoError(b, err)
	asPEM := func(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}) }
	for _, c := range []struct {
		key, certificate []byte
		advice           string
	}{
		{own.KeyPEM, nil, "add the certificates to it"},
		{own.KeyPEM, other.CertificatePEM, "use the certificate that was issued for this key"},
		{asPEM(der), own.CertificatePEM, "use an RSA, ECDSA or Ed25519 key"},
		{asPEM(der[:20]), own.CertificatePEM, "create another"},
	} {
		b.put("wrong.pem", c.key, c.certificate)
		b.correctBy(location+"wrong.pem", c.advice, func() { b.put("wrong.pem", own.KeyStorePEM()) }, location+"wrong.pem")
		b.inForce = ""
	}
}

func convertKeyStores(b *securedStory) {
	run := func(line string) func() {
		return func() {
			words := strings.Fields(line)
			cmd := exec.Command(words[0], words[1:]...)
			cmd.Dir, cmd.Env = b.dir, append(os.Environ(), "LC_ALL=C.UTF-8")
			output, err := cmd.CombinedOutput()
			require.NoError(b, err, "%s: %s", line, output)
		}
	}
	store := func(file string) string { return "ssl.keystore.password=secret | ssl.keystore.location=$DIR/" + file }
	const keytool = "keytool -importkeystore -srcstorepass secret -deststorepass secret -srcalias node -srckeystore "

	own := b.certificate("node.pem", pki.Request{Name: "node"})
	run("openssl pkcs12 -export -in node.pem -name node -passout pass:secret -out node.p12")()
	b.correct(store("node.p12")+" | ssl.keystore.password=wrong", "check ssl.keystore.password", store("node.p12"))

	run("openssl pkcs8 -topk8 -scrypt -in node.pem -passout pass:secret -out scrypt.key")()
	inline := func(file string) string {
		key, err := os.ReadFile(b.dir + "/" + file)
		require.NoError(b, err)
		return "ssl.keystore.location= | ssl.keystore.certificate.chain=" + string(own.CertificatePEM) + " | ssl.keystore.key=" + string(key)
	}
	b.provoke(inline("scrypt.key")+" | ssl.key.password=secret", "convert it with openssl pkcs8 -topk8 -v2 aes256")
	run("openssl pkcs8 -topk8 -v2 aes256 -in scrypt.key -passin pass:secret -passout pass:secret -out aes.key")()
	b.correct(inline("aes.key"), "check ssl.key.password", inline("aes.key")+" | ssl.key.password=secret")

	run("openssl pkcs12 -export -in node.pem -name second -passout pass:secret -out two.p12")()
	run(keytool + "node.p12 -destkeystore two.p12")()
	b.correctBy(store("two.p12"), "export one with keytool -importkeystore -srcalias NAME", run(keytool+"two.p12 -destkeystore one.p12"), store("one.p12"))

	const trusting = withClientCertificate + " | ssl.truststore.password=secret | ssl.truststore.location=$DIR/"
	run("openssl pkcs12 -export -legacy -nokeys -in ca.pem -passout pass:secret -out trust.p12")()
	b.correctBy(trusting+"trust.p12", "convert it to PEM with openssl pkcs12 -legacy -nokeys",
		run("openssl pkcs12 -legacy -nokeys -in trust.p12 -passin pass:secret -out trust.pem"), trusting+"trust.pem")

	run(keytool + "node.p12 -destkeystore node.jceks -deststoretype JCEKS")()
	b.provoke(store("node.jceks")+" | ssl.keystore.type=JCEKS", "convert the store to PEM, PKCS12 or JKS")
	b.correctBy(store("node.jceks"), "convert it with keytool -importkeystore -deststoretype PKCS12",
		run(keytool+"node.jceks -destkeystore converted.p12 -deststoretype PKCS12"), store("converted.p12"))

	run(keytool + "node.p12 -destkeystore node.jks -deststoretype JKS -deststorepass пароль -destkeypass пароль")()
	b.provoke(store("node.jks")+" | ssl.keystore.password=пароль", "change it with keytool -storepasswd or -keypasswd")
	run("keytool -storepasswd -keystore node.jks -storepass пароль -new secret")()
	b.correctBy(store("node.jks")+" | ssl.key.password=пароль", "change it with keytool -storepasswd or -keypasswd",
		run("keytool -keypasswd -keystore node.jks -storepass secret -alias node -keypass пароль -new secret"), store("node.jks"))
}

// The listener takes each new certificate without a restart.
func renewCertificates(b *securedStory) {
	renew := func() {
		b.certificate("node.pem", pki.Request{Name: "node", Hosts: []string{"other", harness.HostOf(4)}})
	}
	startWith := func(r pki.Request) {
		r.Name, b.inForce = "node", ""
		b.certificate("node.pem", r)
	}
	startWith(pki.Request{NotAfter: time.Now().Add(-time.Minute)})
	b.correctBy("", "renew it, or correct this machine's clock", renew, "")
	startWith(pki.Request{NotAfter: time.Now().Add(5 * time.Minute)})
	b.correctBy("", "Z: renew it", renew, "")
	startWith(pki.Request{NotBefore: time.Now().Add(30 * time.Second)})
	b.correctBy("", "wait, or correct this machine's clock", func() { time.Sleep(30 * time.Second) }, "")

	const noHostCheck = "ssl.endpoint.identification.algorithm="
	startWith(pki.Request{Hosts: []string{"other"}})
	b.correct("", "or set ssl.endpoint.identification.algorithm to an empty value", noHostCheck+" | client:"+noHostCheck)
	b.correctBy("", "add that host to its subject alternative names", renew, "")
}

func changeTheIdentityOfAListener(b *securedStory) {
	store := func(name string, hosts ...string) []byte {
		return b.certificate("next.pem", pki.Request{Name: name, Hosts: append(hosts, harness.HostOf(4))}).KeyStorePEM()
	}
	usual := store("node", "other")
	for _, c := range []struct {
		store           []byte
		advice, allowed string
	}{
		{store("new", "other"), "or run it with ssl.allow.dn.changes=true", "ssl.allow.dn.changes=true"},
		{store("node"), "or run it with ssl.allow.san.changes=true", "ssl.allow.san.changes=true"},
		{append(store("node"), usual...), "new store contains 2 entries; restart the node", ""},
	} {
		replaceUnder := func(settings string) {
			b.inForce = ""
			b.put("node.pem", usual)
			b.attempt(settings)
			b.put("node.pem", c.store)
		}
		replaceUnder("")
		b.put("next.pem", c.store)
		b.ExpectCommand(1, "config alter broker 4 --set listener.name.secure.ssl.keystore.location="+b.dir+"/next.pem",
			"restart the node with the new store in the place of the old one")
		b.correctBy("", c.advice, func() { b.inForce = "" }, "")
		if c.allowed != "" {
			replaceUnder(c.allowed)
			said, complete := b.attempt(c.allowed)
			require.True(b, complete, said)
			require.NotContains(b, said, "previous key store")
		}
	}
}

func correctDynamicStores(b *securedStory) {
	const key, alter = "listener.name.secure.ssl.keystore.location", "config alter broker 4 --set "

	b.usual += " | config.providers=dir | config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider"
	b.attempt("")
	password := alter + "listener.name.secure.ssl.key.password=${dir:" + b.dir + ":password}"
	b.ExpectCommand(1, password, "check that the file, key or variable exists")
	b.put("password", []byte("secret"))
	b.MustRun(password)

	b.certificate("moved.pem", pki.Request{Name: "node", Hosts: []string{harness.HostOf(1), harness.HostOf(2), harness.HostOf(3), harness.HostOf(4)}})
	b.ExpectCommand(1, alter+key+"=${dir:"+b.dir+":path}", "set the value itself")
	b.MustRun(alter + key + "=" + b.dir + "/moved.pem")

	require.NoError(b, os.Remove(b.dir+"/moved.pem"))
	b.inForce = ""
	ignore := "dynamic.config.ignore=listener.name.secure.ssl.key.password," + key
	b.correct("", "to go back to those of the file, start with --override "+ignore, ignore)
	b.MustRun("config alter broker 4 --delete listener.name.secure.ssl.key.password --delete " + key)
}

func keepRevocationListsCurrent(b *securedStory) {
	const lists = "ssl.crl.location=$DIR/crl"

	publish := func() { b.pki.Revoke(b.dir + "/crl") }
	b.usual += " | " + withClientCertificate
	b.correctBy(lists, "check the path and its permissions", publish, lists)
	b.correct("ssl.revocation.strict=true", "revoked certificates are admitted: set ssl.crl.location", "ssl.revocation.strict=true | "+lists)
	b.Setenv("KAFKA_OPTS", "-Dcom.sun.net.ssl.checkRevocation=true")
	b.correct("", "until ssl.crl.location, ssl.crl.distribution.points.enable or ssl.ocsp.enable is set", lists)
	b.Setenv("KAFKA_OPTS", "")

	b.pki.Revoke(b.dir+"/crl", b.pki.Issue("node", b.pki.KeyStore))
	b.correctBy(lists, "replace the key store", func() { b.pki.Issue("node", b.pki.KeyStore) }, lists)
	for _, action := range []func(){publish, func() { b.inForce = "" }} {
		harness.NewPKI(b.T).Revoke(b.dir + "/crl")
		b.correctBy(lists, "put a list of that authority back, or restart the node to go on without one", action, lists)
	}
	b.pki.RevokeAt(time.Now().Add(-2*time.Hour), b.dir+"/crl")
	b.correctBy(lists, "replace it in ssl.crl.location", publish, lists)
}

func trustTheIssuerOfTheNodes(b *securedStory) {
	const alter = "config alter broker 4 --set listener.name.secure.ssl.truststore.location="

	b.restarted = []int32{1, 2, 3, 4}
	b.attempt("inter.broker.listener.name=SECURE")
	next := harness.NewPKI(b.T).CA.CertificatePEM
	b.put("issuers.pem", next)
	b.ExpectCommand(1, alter+b.dir+"/issuers.pem", "the trust store must hold the issuer of every node's certificate")
	b.put("issuers.pem", next, b.pki.CA.CertificatePEM)
	b.MustRun(alter + b.dir + "/issuers.pem")
}
