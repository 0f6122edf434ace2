package remedies

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/kbroker/kbroker/internal/security/auth/clientconfig"
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/needs"
)

func TestRemediesForAnotherKerberosClient(t *testing.T) {
	harness.FollowEach(t, map[string]func(*harness.Story){"without a KDC": withSecuredListener("SASL_PLAINTEXT", correctAKerberosPeer)})
}

// kerberosPeer is a client that, unlike kbroker's own, can have another clock and can choose a security layer.
type kerberosPeer struct {
	ticket messages.Ticket
	key    types.EncryptionKey
	ahead  time.Duration
	layer  byte
}

func (kerberosPeer) Name() string { return "GSSAPI" }

func (p kerberosPeer) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	const prefix = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01\x00" // RFC 4121, section 4.1

	a, err := types.NewAuthenticator("TEST", types.NewPrincipalName(1, "admin"))
	if err != nil {
		return nil, nil, err
	}
	a.CTime = a.CTime.Add(p.ahead)
	req, err := messages.NewAPReq(p.ticket, p.key, a)
	if err != nil {
		return nil, nil, err
	}
	message, err := req.Marshal()
	return p, asn1tools.AddASNAppTag(append([]byte(prefix), message...), 0), err
}

func (p kerberosPeer) Challenge([]byte) (done bool, choice []byte, err error) {
	token, err := gssapi.NewInitiatorWrapToken([]byte{p.layer, 0, 0, 0}, p.key)
	if err == nil {
		choice, err = token.Marshal()
	}
	return true, choice, err
}

func correctAKerberosPeer(b *securedStory) {
	const aes, noLayer, encryption = etypeID.AES128_CTS_HMAC_SHA1_96, 1, 4
	const turnOff = "demands a GSSAPI security layer: turn that off there, and use SASL_SSL for encryption"

	keys, service, now := keytab.New(), "kafka/"+harness.HostOf(4), time.Now()
	require.NoError(b, keys.AddEntry(service, "TEST", "secret", now, 1, aes))
	content, err := keys.Marshal()
	require.NoError(b, err)
	b.put("keytab", content)
	b.put("krb5.conf", []byte("[libdefaults]\ndefault_realm = TEST\ndns_lookup_kdc = false\n"))
	b.Setenv("KRB5_CONFIG", b.dir+"/krb5.conf")
	b.usual += " | sasl.enabled.mechanisms=GSSAPI | listener.name.secure.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule " +
		`required useKeyTab=true keyTab="$DIR/keytab" principal="` + service + `@TEST";`
	p := kerberosPeer{ahead: time.Hour, layer: noLayer}
	p.ticket, p.key, err = messages.NewTicket(types.NewPrincipalName(1, "admin"), "TEST", types.NewPrincipalName(1, service), "TEST",
		types.NewKrbFlags(), keys, aes, 1, now, now, now.Add(time.Hour), now.Add(time.Hour))
	require.NoError(b, err)
	b.read = func(client map[string]string) (string, bool) {
		v := harness.Invocation{Dial: b.Net.Host("client").Dial, Patience: time.Minute}
		access, err := clientconfig.Options(client, v.Dial)
		require.NoError(b, err)
		v.Access = append([]kgo.Opt{kgo.SASL(p)}, access...) // The client prefers its first mechanism.
		_, output := v.Run(b.Context(), "consume state --table --format %k=%v, --bootstrap "+client["bootstrap.servers"])
		return output, output == "k0=0,k1=1,last=1,"
	}
	b.correctBy("", "Kerberos allows 5m0s: synchronize them", func() { p.ahead = 0 }, "")
	p.layer = encryption
	b.provoke("", turnOff)
	b.correctBy(securedListenerIs("SASL_SSL"), turnOff, func() { p.layer = noLayer }, securedListenerIs("SASL_SSL"))
}

// openssl takes two passwords only at its prompt, which reads standard input in a process without a terminal.
func TestRemedyForAKeyStoreWithTwoPasswords(t *testing.T) {
	needs.Programs(t, "openssl", "setsid")
	harness.FollowEach(t, map[string]func(*harness.Story){"tools": withSecuredListener("SSL", func(b *securedStory) {
		const store = "ssl.keystore.password=secret | ssl.keystore.location=$DIR/two.p12"

		cmd := exec.Command("setsid", strings.Fields("--wait openssl pkcs12 -export -twopass -certpbe NONE -in node.pem -out two.p12")...)
		cmd.Dir, cmd.Stdin = b.dir, strings.NewReader("secret\nsecret\nanother\nanother\n")
		output, err := cmd.CombinedOutput()
		require.NoError(b, err, "%s", output)
		b.correct(store, "check ssl.key.password", store+" | ssl.key.password=another")
	})})
}
