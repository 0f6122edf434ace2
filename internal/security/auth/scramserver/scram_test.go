package scramserver

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

var (
	encode     = base64.StdEncoding.EncodeToString
	errUnknown = errors.New("unknown user")
	salted     = []byte("a salted password")
)

func serverOf(u scram.User) func() sasl.Exchange {
	return New(u.Mechanism, func(_ scram.Mechanism, name string, token bool) (scram.Credential, sasl.Identity, error) {
		if name != u.Name || token {
			return scram.Credential{}, sasl.Identity{}, errUnknown
		}
		return u.Credential, sasl.Identity{User: name}, nil
	}, nil)
}

func testUser(name string) scram.User {
	credential := scram.SHA512.FromSaltedPassword(salted, scram.NewSalt(), scram.MinIterations)
	return scram.User{Name: name, Mechanism: scram.SHA512, Credential: credential}
}

func step(t *testing.T, e sasl.Exchange, message string) (string, *sasl.Identity, error) {
	answer, id, err := e.Step(t.Context(), []byte(message), time.Time{})
	return string(answer), id, err
}

func TestExchangeOfRFC7677(t *testing.T) {
	const client, server = "rOprNGfwEbeRWgbNEkqO", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	const final = "c=biws,r=" + client + server + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	u, err := scram.ParseUser(`SCRAM-SHA-256=[name=user,password=pencil,salt="W22ZaJ0SNY7soEsUEjb6gQ=="]`)
	require.NoError(t, err)
	e := serverOf(u)()
	e.(*exchange).nonce = server
	answer, id, err := step(t, e, "n,,n=user,r="+client)
	require.NoError(t, err)
	require.Nil(t, id)
	require.Equal(t, "r="+client+server+",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096", answer)
	answer, id, err = step(t, e, final)
	require.NoError(t, err)
	require.Equal(t, "user", id.User)
	require.Equal(t, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", answer)

	e = serverOf(u)()
	step(t, e, "n,,n=user,r="+client)
	_, _, err = step(t, e, final)
	require.Error(t, err, "a replay")
}

func TestDialectsOfClients(t *testing.T) {
	u := testUser("a=b,ü")
	const bare = "n=a=3Db=2Cü,r=abc"
	for name, tc := range map[string]struct{ header, bare, final, refusal string }{
		"usual":                   {"n,,", bare, "c=HEADER,r=NONCE", ""},
		"librdkafka before 2.6.1": {"n,,", bare, "c=HEADER,r=abcNONCE", ""},
		"could bind the channel":  {"y,,", bare, "c=HEADER,r=NONCE", ""},
		"own authorization id":    {"n,a=a=3Db=2Cü,", bare, "c=HEADER,r=NONCE", ""},
		"extensions":              {"n,,", bare + ",foo=bar,m=x,tokenauth=false", "c=HEADER,r=NONCE,x=y", ""},
		"user as a token":         {"n,,", bare + ",tokenauth=true", "c=HEADER,r=NONCE", "unknown user"},
		"nonce of the client":     {"n,,", bare, "c=HEADER,r=abc", "does not repeat"},
		"changed header":          {"y,,", bare, "c=biws,r=NONCE", "does not repeat"},
		"other authorization id":  {"n,a=bob,", bare, "", "authorization id"},
		"binds the channel":       {"p=tls-unique,,", bare, "", "channel binding"},
		"empty name":              {"n,,", "n=,r=x", "", "malformed"},
		"unescaped name":          {"n,,", "n=a=b,r=x", "", "not escaped"},
		"too long":                {"n,,", bare + strings.Repeat("x", maxMessageBytes), "", "limit"},
	} {
		e, m := serverOf(u)(), u.Mechanism
		challenge, id, err := step(t, e, tc.header+tc.bare)
		if tc.final != "" {
			require.NoError(t, err, name)
			nonce, _, _ := strings.Cut(challenge[2:], ",")
			final := strings.NewReplacer("HEADER", encode([]byte(tc.header)), "NONCE", nonce).Replace(tc.final)
			proof := m.Sign(salted, "Client Key")
			subtle.XORBytes(proof, proof, m.Sign(m.Digest(proof), tc.bare+","+challenge+","+final))
			_, id, err = step(t, e, final+",p="+encode(proof))
		}
		require.Equal(t, tc.refusal == "", id != nil, "%s: %v", name, err)
		if id == nil {
			require.ErrorContains(t, err, tc.refusal, name)
		}
	}
}

func TestUnknownUserGetsAStableSalt(t *testing.T) {
	begin := serverOf(testUser("alice"))
	saltOf := func(user string) string {
		challenge, _, err := step(t, begin(), "n,,n="+user+",r=x")
		require.NoError(t, err)
		return strings.Split(challenge, ",")[1]
	}
	first := saltOf("bob")
	require.Equal(t, first, saltOf("bob"))
	require.NotEqual(t, first, saltOf("erin"))
	require.Len(t, first, len(saltOf("alice")))
}

func FuzzExchange(f *testing.F) {
	f.Add("n,a=alice,n=alice,r=x,e=f", "c=bixhPWFsaWNlLA==,r=xy,p="+encode(make([]byte, 64)))
	begin := serverOf(testUser("alice"))
	f.Fuzz(func(t *testing.T, first, final string) {
		e := begin()
		e.(*exchange).nonce = "y"
		_, id, err := step(t, e, first)
		require.Nil(t, id)
		if err == nil {
			_, _, err = step(t, e, final)
		}
		require.Error(t, err, "a login without the password")
	})
}

func TestDecoySaltIsTheSameOnAllNodes(t *testing.T) {
	salt := func(cluster, user string) string {
		unknown := func(scram.Mechanism, string, bool) (scram.Credential, sasl.Identity, error) {
			return scram.Credential{}, sasl.Identity{}, errUnknown
		}
		node := New(scram.SHA256, unknown, func() string { return cluster })
		answer, _, err := node().Step(t.Context(), []byte("n,,n="+user+",r=nonce"), time.Now())
		require.NoError(t, err)
		return strings.Split(string(answer), ",")[1]
	}
	require.Equal(t, salt("a", "nobody"), salt("a", "nobody"))
	require.NotEqual(t, salt("a", "nobody"), salt("a", "other"))
	require.NotEqual(t, salt("a", "nobody"), salt("b", "nobody"))
}
