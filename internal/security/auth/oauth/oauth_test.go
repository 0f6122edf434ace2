package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

type object = map[string]any

// provider answers every HTTP request with one document, without a network.
type provider struct {
	mu       sync.Mutex
	status   int
	document any
	requests int
}

func (p *provider) RoundTrip(*http.Request) (*http.Response, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(p.status)
	err := json.NewEncoder(w).Encode(p.document)
	return w.Result(), err
}

// serve sets the answer and returns the number of requests since the last call.
func (p *provider) serve(status int, document any) (requests int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	requests, p.requests, p.status, p.document = p.requests, 0, status, document
	return requests
}

func (p *provider) endpoint(t *testing.T) Endpoint {
	e, err := NewEndpoint("https://user:hush@provider.invalid/path?key=hush", &http.Client{Transport: p})
	require.NoError(t, err)
	return e
}

func (p *provider) validator(t *testing.T) *Validator {
	keys := NewKeySet(p.endpoint(t))
	go keys.Run(t.Context(), Schedule{time.Hour, time.Second, time.Minute}, func(error) {})
	return &Validator{Keys: keys, Issuer: "issuer", Audiences: []string{"kafka", "logs"}, SubjectClaim: "sub", ClockSkew: 30 * time.Second}
}

func newKey(t testing.TB, id string) jose.JSONWebKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return jose.JSONWebKey{Key: key, KeyID: id, Algorithm: "ES256"}
}

// sign makes a valid token and applies changes to its claims. A nil value removes the claim.
func sign(t testing.TB, key jose.JSONWebKey, changes object) string {
	claims := object{"sub": "alice", "iss": "issuer", "aud": "kafka", "iat": time.Now().Unix() - 100, "exp": time.Now().Unix() + 100}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	require.NoError(t, err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	require.NoError(t, err)
	return token
}

func unsigned(t testing.TB, claims object) string {
	token, err := Unsigned(claims, time.Minute)(t.Context())
	require.NoError(t, err)
	return token
}

func TestSignedTokensAreJudgedAsKafkaJudgesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		private, err := rsa.GenerateKey(rand.Reader, minRSABits)
		require.NoError(t, err)
		key, byRSA := newKey(t, "ec"), jose.JSONWebKey{Key: private, KeyID: "rsa", Algorithm: "RS256"}
		shared := jose.JSONWebKey{Key: make([]byte, 32), KeyID: "shared", Algorithm: "HS256"}
		p := &provider{status: 200, document: object{"keys": []any{object{"kty": "future"}, byRSA.Public(), key.Public(), shared}}}
		v, now := p.validator(t), time.Now()
		for i, tc := range []struct{ token, refusal string }{
			{sign(t, key, nil), ""},
			{sign(t, byRSA, nil), ""},
			{sign(t, jose.JSONWebKey{Key: key.Key, Algorithm: "ES256"}, nil), ""},
			{sign(t, key, object{"aud": []string{"x", "logs"}, "iat": now.Unix() + 90, "nbf": now.Unix() + 25}), ""},
			{sign(t, key, object{"exp": float64(now.Unix()) - 25.5}), ""},
			{sign(t, key, object{"exp": now.Unix() - 35}), "expired 35s ago: if it is new, check the clocks"},
			{sign(t, key, object{"nbf": now.Unix() + 35}), "valid only in 35s: check the clocks"},
			{sign(t, key, object{"exp": nil, "EXP": now.Unix() + 9}), "no claim exp"},
			{sign(t, key, object{"exp": "soon"}), "malformed"},
			{sign(t, key, object{"iat": nil}), "no claim iat"},
			{sign(t, key, object{"iat": now.Unix() + 200}), "before it was issued"},
			{sign(t, key, object{"aud": "other"}), "expected.audience"},
			{sign(t, key, object{"aud": nil}), "expected.audience"},
			{sign(t, key, object{"iss": "issuer/"}), "expected.issuer"},
			{sign(t, key, object{"sub": " "}), "no user"},
			{sign(t, newKey(t, "ec"), nil), "matches no key"},
			{sign(t, newKey(t, "other"), nil), "not among the signing keys from https://provider.invalid/path"},
			{sign(t, shared, nil), "no RSA, ECDSA or EdDSA signature"},
			{unsigned(t, object{"sub": "alice", "iss": "issuer", "aud": "kafka"}), "no RSA, ECDSA or EdDSA signature"},
			{"hush", "not a JSON web token"},
		} {
			id, err := v.Validate(t.Context(), tc.token, now)
			if tc.refusal == "" {
				require.NoError(t, err, i)
				require.Equal(t, "alice", id.User)
				continue
			}
			require.ErrorContains(t, err, tc.refusal, i)
			require.NotRegexp(t, "hush|eyJ", err.Error())
		}
	})
}

func TestKeySetFollowsRotationAndSurvivesOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := newKey(t, "1"), newKey(t, "2")
		p := &provider{status: 503}
		v := p.validator(t)
		accepts := func(key jose.JSONWebKey) bool {
			_, err := v.Validate(t.Context(), sign(t, key, nil), time.Now())
			return err == nil
		}
		require.False(t, accepts(first))
		p.serve(200, object{"keys": []any{first.Public()}})
		require.True(t, accepts(first))

		var logins sync.WaitGroup
		for range 20 {
			logins.Go(func() { accepts(second) })
			time.Sleep(100 * time.Millisecond)
		}
		logins.Wait()
		require.LessOrEqual(t, p.serve(200, object{"keys": []any{first.Public(), second.Public()}}), 4, "oauth.O2")
		require.True(t, accepts(second), "the first login with a new key")

		p.serve(200, "a page of a proxy")
		time.Sleep(2 * time.Hour)
		require.True(t, accepts(first), "oauth.O3")
		require.Less(t, p.serve(200, object{"keys": []any{second.Public()}}), 140, "retries back off")
		time.Sleep(2 * time.Minute)
		require.False(t, accepts(first), "a withdrawn key")
	})
}

func TestExchangeWithUnsignedTokens(t *testing.T) {
	begin := Server(&Validator{SubjectClaim: "sub", ScopeClaim: "scope", RequiredScopes: []string{"a"}})
	token := unsigned(t, object{"sub": "alice", "scope": []string{"a"}})
	for format, accepted := range map[string]bool{
		"n,,\x01auth=Bearer %s\x01\x01": true, "n,a=alice,\x01auth=bearer  %s\x01traceId=1\x01\x01": true,
		"n,a=bob,\x01auth=Bearer %s\x01\x01": false, "n,,\x01auth=Bearer %s\x01": false, "n,,\x01auth=Basic %s\x01\x01": false,
		"n,,\x01auth=Bearer %s\x01k1=v\x01\x01": false, "n,,\x01auth=Bearer x\x01auth=Bearer %s\x01\x01": false,
	} {
		_, id, err := begin().Step(t.Context(), fmt.Appendf(nil, format, token), time.Now())
		require.Equal(t, []bool{accepted, accepted}, []bool{id != nil, err == nil}, "%q", format)
	}
	for _, refused := range []string{unsigned(t, object{"sub": "alice", "scope": "b c"}), sign(t, newKey(t, ""), object{"scope": "a"})} {
		e := begin()
		answer, id, err := e.Step(t.Context(), []byte("n,,\x01auth=Bearer "+refused+"\x01\x01"), time.Now())
		require.NoError(t, err)
		require.Nil(t, id)
		require.Equal(t, `{"status":"invalid_token"}`, string(answer))
		_, _, err = e.Step(t.Context(), []byte{1}, time.Now())
		var failure *sasl.Failure
		require.ErrorAs(t, err, &failure)
		require.Equal(t, string(answer), failure.Message)
	}
}

func TestClientCredentialsRenewEarlyAndBridgeAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := sign(t, newKey(t, ""), nil)
		p := &provider{status: 200, document: object{"access_token": first}}
		source := ClientCredentials(p.endpoint(t), "id", "hush", "")
		after := func(d time.Duration) string {
			time.Sleep(d)
			token, err := source(t.Context())
			require.NoError(t, err)
			return token
		}
		require.Equal(t, first, after(0))
		p.serve(200, object{"access_token": "second", "expires_in": 100})
		require.Equal(t, first, after(79*time.Second))
		require.Equal(t, "second", after(2*time.Second))
		p.serve(401, object{"error": "invalid_client", "error_description": "hush is wrong"})
		require.Equal(t, "second", after(99*time.Second))
		time.Sleep(time.Second)
		_, err := source(t.Context())
		require.EqualError(t, err, `no OAuth token from https://provider.invalid/path: HTTP status 401 "invalid_client": check the client id, secret and scope`)
	})
}

func FuzzExchange(f *testing.F) {
	key := newKey(f, "1")
	f.Add("n,a=alice,\x01auth=Bearer " + sign(f, newKey(f, "1"), nil) + "\x01a=b\x01\x01")
	f.Add("n,,\x01auth=Bearer " + unsigned(f, object{"sub": "a", "scope": []any{object{}}}) + "\x01\x01")
	endpoint, err := NewEndpoint("file:keys", nil)
	require.NoError(f, err)
	keys := NewKeySet(endpoint)
	keys.mu.keys = append(keys.mu.keys, key.Public())
	impatient, cancel := context.WithCancel(f.Context())
	cancel()
	f.Fuzz(func(t *testing.T, message string) {
		Server(&Validator{SubjectClaim: "sub", ScopeClaim: "scope", RequiredScopes: []string{"a"}})().Step(impatient, []byte(message), time.Now())
		_, id, _ := Server(&Validator{Keys: keys, SubjectClaim: "sub"})().Step(impatient, []byte(message), time.Now())
		require.Nil(t, id, "a login without the private key")
	})
}

func FuzzParseKeys(f *testing.F) {
	text, err := json.Marshal(object{"keys": []any{newKey(f, "1")}})
	require.NoError(f, err)
	f.Add(string(text))
	f.Fuzz(func(t *testing.T, text string) {
		keys, _ := parseKeys(text, nil)
		for _, key := range keys {
			require.True(t, key.IsPublic())
		}
	})
}
