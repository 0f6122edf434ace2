package kerberos

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/stretchr/testify/require"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"

	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

const (
	service = "kafka/broker.invalid"
	aes     = etypeID.AES128_CTS_HMAC_SHA1_96
)

// realm stands in for a KDC. It issues tickets from the keytab that its server reads.
type realm struct {
	testing.TB
	keys  *keytab.Keytab
	path  string
	begin func() sasl.Exchange
}

func newRealm(t testing.TB) *realm {
	r := &realm{TB: t, keys: keytab.New(), path: filepath.Join(t.TempDir(), "keytab")}
	r.addKey(service, 1, aes)
	r.export()
	k, err := OpenKeytab(r.path, service, "TEST")
	require.NoError(t, err)
	rules, err := ParseRules("DEFAULT", "TEST")
	require.NoError(t, err)
	r.begin = Server(k, rules, &ReplayCache{})
	return r
}

func (r *realm) addKey(principal string, version uint8, etype int32) {
	require.NoError(r, r.keys.AddEntry(principal, "TEST", string(rune(version)), time.Now(), version, etype))
}

func (r *realm) export() []byte {
	content, err := r.keys.Marshal()
	require.NoError(r, err)
	require.NoError(r, os.WriteFile(r.path, content, 0o600))
	return content
}

type attempt struct {
	service, realm, claimedRealm string
	version                      int
	etype                        int32
	clockOffset, ticketAge       time.Duration
}

// initiate returns the client and the first token of a valid attempt with one change.
func (r *realm) initiate(change func(*attempt)) (kgosasl.Session, []byte) {
	a := attempt{service: service, realm: "TEST", claimedRealm: "TEST", version: 1, etype: aes}
	if change != nil {
		change(&a)
	}
	client, start := types.NewPrincipalName(1, "svc/app1"), time.Now().UTC().Add(-a.ticketAge)
	ticket, key, err := messages.NewTicket(client, a.realm, types.NewPrincipalName(1, a.service), "TEST", types.NewKrbFlags(), r.keys,
		a.etype, a.version, start, start, start.Add(time.Hour), start.Add(time.Hour))
	require.NoError(r, err)
	authenticator, err := types.NewAuthenticator(a.claimedRealm, client)
	require.NoError(r, err)
	authenticator.CTime = authenticator.CTime.Add(a.clockOffset)
	session, token, err := initiate(ticket, key, authenticator)
	require.NoError(r, err)
	return session, token
}

func (r *realm) step(e sasl.Exchange, token []byte) ([]byte, *sasl.Identity, error) {
	return e.Step(r.Context(), token, time.Now())
}

func TestLoginEndsWithAValidWrapToken(t *testing.T) {
	r := newRealm(t)
	for name, last := range map[string]func(offer, choice []byte) []byte{
		"valid":         func(_, choice []byte) []byte { return choice },
		"valid rotated": func(_, c []byte) []byte { c[7] = 12; return slices.Concat(c[:16], c[20:], c[16:20]) },
		"changed":       func(_, choice []byte) []byte { choice[18]++; return choice },
		"reflected":     func(offer, _ []byte) []byte { return offer },
		"empty":         func(_, _ []byte) []byte { return nil },
	} {
		client, token := r.initiate(nil)
		e := r.begin()
		offer, id, err := r.step(e, token)
		require.NoError(t, err)
		require.Nil(t, id)
		_, choice, err := client.Challenge(offer)
		require.NoError(t, err)
		if _, id, err = r.step(e, last(offer, choice)); strings.HasPrefix(name, "valid") {
			require.Equal(t, &sasl.Identity{User: "svc"}, id, "%s: %v", name, err)
		} else {
			require.Error(t, err, name)
		}
		_, _, err = r.step(r.begin(), token)
		require.ErrorContains(t, err, "used before")
	}
}

func TestMutualAuthenticationEchoesTheClientsTime(t *testing.T) {
	r := newRealm(t)
	client, token := r.initiate(nil)
	req, err := parseRequest(token)
	require.NoError(t, err)
	types.SetFlag(&req.APOptions, flags.APOptionMutualRequired)
	message, err := req.Marshal()
	require.NoError(t, err)
	e := r.begin()
	answer, _, err := r.step(e, contextToken(requestPrefix, message))
	require.NoError(t, err)

	require.NoError(t, e.(*exchange).decrypt(req))
	_, body, _ := strings.Cut(string(answer), replyPrefix)
	var reply messages.APRep
	require.NoError(t, reply.Unmarshal([]byte(body)))
	plain, err := crypto.DecryptEncPart(reply.EncPart, req.Ticket.DecryptedEncPart.Key, keyusage.AP_REP_ENCPART)
	require.NoError(t, err)
	var part messages.EncAPRepPart
	require.NoError(t, part.Unmarshal(plain))
	require.Equal(t, req.Authenticator.Cusec, part.Cusec)

	offer, _, err := r.step(e, nil)
	require.NoError(t, err)
	_, _, err = client.Challenge(offer)
	require.NoError(t, err)
}

func TestRefusedTicketsAreExplained(t *testing.T) {
	r := newRealm(t)
	r.addKey("HTTP/broker.invalid", 1, aes)
	r.addKey(service, 1, etypeID.RC4_HMAC)
	r.export()
	r.addKey(service, 2, aes)
	try := func(change func(*attempt)) error {
		_, token := r.initiate(change)
		_, _, err := r.step(r.begin(), token)
		return err
	}
	for want, change := range map[string]func(*attempt){
		"svc/app1@TEST: the clocks of the client and this node differ by 1h": func(a *attempt) { a.clockOffset = -time.Hour },
		"expired 1h":                         func(a *attempt) { a.ticketAge = 2 * time.Hour },
		"not valid yet":                      func(a *attempt) { a.ticketAge = -time.Hour },
		"names another client":               func(a *attempt) { a.realm = "OTHER" },
		"DEFAULT covers only the realm TEST": func(a *attempt) { a.realm, a.claimedRealm = "OTHER", "OTHER" },
		`is for "HTTP/broker.invalid@TEST"`:  func(a *attempt) { a.service = "HTTP/broker.invalid" },
		"with key version 2":                 func(a *attempt) { a.version = 2 },
		"enable AES":                         func(a *attempt) { a.etype = etypeID.RC4_HMAC },
	} {
		require.ErrorContains(t, try(change), want)
	}
	r.export()
	require.NoError(t, try(func(a *attempt) { a.version = 2 }), "a new keytab needs no restart")
}

// exportAsVersion writes the keys under another version number than the KDC's, as ktutil does with a password.
func (r *realm) exportAsVersion(version uint8) {
	issuing := slices.Clone(r.keys.Entries)
	for i := range r.keys.Entries {
		r.keys.Entries[i].KVNO, r.keys.Entries[i].KVNO8 = uint32(version), version
	}
	r.export()
	r.keys.Entries = issuing
}

func TestRightKeyWithAnotherVersionOpensATicket(t *testing.T) {
	r := newRealm(t)
	r.addKey(service, 3, aes)
	r.exportAsVersion(1)
	_, token := r.initiate(func(a *attempt) { a.version = 3 })
	_, _, err := r.step(r.begin(), token)
	require.NoError(t, err)
}

func TestKeytabErrorsHoldNoKey(t *testing.T) {
	r := newRealm(t)
	_, err := OpenKeytab(r.path, "kafka/other@TEST", "")
	require.ErrorContains(t, err, "has no key of kafka/other@TEST: set principal to one of [kafka/broker.invalid@TEST]")
	content := r.export()
	require.NoError(t, os.WriteFile(r.path, content[:len(content)-1], 0o600))
	_, err = OpenKeytab(r.path, service, "TEST")
	require.EqualError(t, err, r.path+" is not a keytab, or it is cut off: export it again with ktadd")
}

func TestConfigFollowsIncludes(t *testing.T) {
	dir := t.TempDir()
	read := func(path string) (string, error) { b, err := os.ReadFile(path); return string(b), err }
	for name, text := range map[string]string{
		"main.txt":  "includedir " + dir + "\r\n[libdefaults]\r\n default_realm = LATE\r\n dns_canonicalize_hostname = fallback\r\n[realms]\r\n",
		"site.conf": "[libdefaults]\ndefault_realm = TEST\n[realms]\nTEST = {\n kdc = kdc.invalid:88\n}\n",
		"cycle.txt": "include " + dir + "/cycle.txt",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	c, err := LoadConfig(dir+"/main.txt", read)
	require.NoError(t, err)
	require.Equal(t, "TEST", c.LibDefaults.DefaultRealm)
	require.Equal(t, []string{"kdc.invalid:88"}, c.Realms[0].KDC)
	_, err = LoadConfig(dir+"/cycle.txt", read)
	require.ErrorContains(t, err, "includes itself")
}

func TestRulesMapPrincipals(t *testing.T) {
	rules, err := ParseRules(`RULE:[1:$1@$0](.*@(EU|US){1,2})s/@.*///L, RULE:[2:$2.$1](db\..*)s/\.(.)/_$1/g/U,RULE:[2:$1](aa)s/a/b/ RULE:[3:$1@$0],DEFAULT`, "TEST")
	require.NoError(t, err)
	for principal, want := range map[string]string{
		"Alice@EU": "alice", "a.b/db@X": "DB_A_B", "aa/h@X": "ba", "Bob@TEST": "Bob", "svc/app1@TEST": "svc", "alice@EUROPE": "", "a/b/c@TEST": "",
	} {
		name, realm := types.ParseSPNString(principal)
		user, err := rules.Apply(name.NameString, realm)
		require.Equal(t, want, user, principal)
		require.Equal(t, want == "", err != nil)
	}
	for _, text := range []string{"default", "DEFAULTS", "RULE:[1:$2]", "RULE:[1:$1]([)", "RULE:[1:$1]s/a/b", "RULE:[1:$1]/X"} {
		_, err := ParseRules(text, "TEST")
		require.ErrorContains(t, err, "invalid rule", text)
	}
}

func TestReplayCacheAgreesWithAMap(t *testing.T) {
	var cache ReplayCache
	random, accepted, now := rand.New(rand.NewPCG(1, 2)), map[byte]time.Time{}, time.Unix(0, 0)
	for range 5000 {
		now = now.Add(time.Duration(random.IntN(20)) * time.Second)
		key := byte(random.Uint32())
		if age := now.Sub(accepted[key]); cache.add([]byte{key}, now) == nil {
			require.Greater(t, age, replayWindow)
			accepted[key] = now
		} else {
			require.Less(t, age, 2*replayWindow+time.Minute)
		}
	}
}

func FuzzExchange(f *testing.F) {
	r := newRealm(f)
	client, token := r.initiate(nil)
	offer, err := client.(securityContext).wrap(acceptor)
	require.NoError(f, err)
	f.Add(token, offer)
	f.Fuzz(func(t *testing.T, first, second []byte) {
		client.Challenge(second)
		e := r.begin()
		for _, token := range [][]byte{first, second, second} {
			_, id, err := e.Step(t.Context(), token, time.Now())
			if require.Nil(t, id, "a login without the session key"); err != nil {
				return
			}
		}
	})
}

func FuzzRules(f *testing.F) {
	f.Add(`RULE:[2:$1@$0](.*)s/@.*//g/L,DEFAULT`, "a/b")
	f.Fuzz(func(t *testing.T, text, name string) {
		if rules, err := ParseRules(text, "R"); err == nil {
			user, _ := rules.Apply(strings.Split(name, "/"), "R")
			require.False(t, strings.ContainsAny(user, "/@"))
		}
	})
}
