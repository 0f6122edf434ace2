package oauth

import (
	"context"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/kbroker/kbroker/internal/base/loop"
)

// demandInterval is the shortest time between a fetch and the next one that a client causes (oauth.O2).
const demandInterval = time.Second

var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Schedule says when a key set is fetched. All durations are positive.
type Schedule struct {
	// Refresh is the pause after a successful fetch.
	Refresh time.Duration
	// Backoff is the pause after a failed fetch. It doubles up to MaxBackoff.
	Backoff, MaxBackoff time.Duration
}

// KeySet holds a provider's public keys (RFC 7517). It is safe for concurrent use.
type KeySet struct {
	// Skipped is told of each signing key that cannot be used. It may be nil, and must be set before the first fetch.
	Skipped func(id string, reason error)

	endpoint Endpoint
	demand   chan struct{} // asks Run for a fetch; capacity 1

	mu struct {
		sync.Mutex
		keys []jose.JSONWebKey
		// next is closed at the end of the next fetch to begin. A fetch under way may be older than a token's key.
		next chan struct{}
	}
}

// NewKeySet returns an empty key set. Run must be running while tokens are validated.
func NewKeySet(e Endpoint) *KeySet {
	s := &KeySet{endpoint: e, demand: make(chan struct{}, 1)}
	s.mu.next = make(chan struct{})
	return s
}

// Run fetches the keys at once, on schedule, and when a token names an unknown key. It returns when ctx ends.
func (s *KeySet) Run(ctx context.Context, schedule Schedule, failed func(error)) {
	var backoff time.Duration
	for ctx.Err() == nil {
		pause := schedule.Refresh
		if err := s.Fetch(ctx); err != nil && ctx.Err() == nil {
			failed(err)
			backoff = loop.Backoff(backoff, schedule.Backoff, schedule.MaxBackoff)
			pause = backoff
		} else {
			backoff = 0
		}
		earliest := time.After(min(pause, demandInterval))
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		case <-s.demand:
		}
		select {
		case <-ctx.Done():
		case <-earliest:
		}
	}
}

// Fetch replaces the keys with those of the endpoint. After an error the old keys stay (oauth.O3).
func (s *KeySet) Fetch(ctx context.Context) error {
	s.mu.Lock()
	defer close(s.mu.next)
	s.mu.next = make(chan struct{})
	s.mu.Unlock()
	text, err := s.endpoint.read(ctx)
	if err != nil {
		return err
	}
	keys, err := parseKeys(text, s.Skipped)
	if err != nil {
		return s.endpoint.wrap(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.keys = keys
	return nil
}

// parseKeys returns the public signing keys of a set. It skips keys that it does not understand, as RFC 7517 asks.
func parseKeys(text string, skipped func(id string, reason error)) ([]jose.JSONWebKey, error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal([]byte(text), &set) != nil || set.Keys == nil {
		return nil, errors.New(`not a JSON web key set: want {"keys":[...]}, as at the provider's jwks_uri`)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var members map[string]any
		_ = json.Unmarshal(raw, &members) // parseKey refuses what is no object
		if members["use"] == "enc" {
			continue
		}
		key, err := parseKey(members)
		if err == nil {
			keys = append(keys, key)
		} else if id, _ := members["kid"].(string); skipped != nil {
			skipped(id, err)
		}
	}
	return keys, nil
}

// minRSABits is the size that RFC 7518 demands, and that Kafka enforces.
const minRSABits = 2048

var toBase64URL = strings.NewReplacer("+", "-", "/", "_", "=", "")

// parseKey is as lenient as Kafka's library: numbers may be in plain or padded base64, and certificates and their
// thumbprints are ignored.
func parseKey(members map[string]any) (key jose.JSONWebKey, err error) {
	public := map[string]any{"kty": members["kty"], "kid": members["kid"], "alg": members["alg"], "crv": members["crv"]}
	for _, name := range []string{"n", "e", "x", "y"} {
		if number, ok := members[name].(string); ok {
			public[name] = toBase64URL.Replace(number)
		}
	}
	normalized, err := json.Marshal(public)
	if err == nil {
		err = key.UnmarshalJSON(normalized)
	}
	switch rsaKey, isRSA := key.Key.(*rsa.PublicKey); {
	case err != nil:
		return key, err
	case !key.IsPublic() || !key.Valid():
		return key, errors.New("it is no public key")
	case isRSA && rsaKey.N.BitLen() < minRSABits:
		return key, fmt.Errorf("it has %d bits, and RSA needs at least %d", rsaKey.N.BitLen(), minRSABits)
	}
	return key, nil
}

// find returns the keys with an id, or all keys for an empty id, and the signal of the next fetch.
func (s *KeySet) find(id string) ([]jose.JSONWebKey, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.mu.keys), func(k jose.JSONWebKey) bool { return id != "" && k.KeyID != id }), s.mu.next
}

// await is find that waits for one fetch if the id is unknown. The first login after a key rotation therefore succeeds.
func (s *KeySet) await(ctx context.Context, id string) []jose.JSONWebKey {
	keys, fetched := s.find(id)
	if len(keys) > 0 {
		return keys
	}
	select {
	case s.demand <- struct{}{}:
	default:
	}
	select {
	case <-fetched:
	case <-ctx.Done():
	}
	keys, _ = s.find(id)
	return keys
}

// verify returns the payload of a token that one of the keys has signed.
func (s *KeySet) verify(ctx context.Context, token string) ([]byte, error) {
	// Only these two fields stay decoded during the wait: a whole header can take many times its size.
	var header struct{ Alg, Kid string }
	encoded, _, _ := strings.Cut(token, ".")
	if decodePart(encoded, &header) != nil || !slices.Contains(algorithms, jose.SignatureAlgorithm(header.Alg)) {
		return nil, errors.New("the token has no RSA, ECDSA or EdDSA signature")
	}
	keys := s.await(ctx, header.Kid)
	if len(keys) == 0 {
		return nil, fmt.Errorf("the token's key %.64q is not among the signing keys from %v", header.Kid, s.endpoint)
	}
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil, errNotJWT
	}
	for _, key := range keys {
		if key.Algorithm != "" && key.Algorithm != signed.Signatures[0].Header.Algorithm {
			continue
		}
		if payload, err := signed.Verify(key); err == nil {
			return payload, nil
		}
	}
	return nil, fmt.Errorf("the token's signature matches no key from %v", s.endpoint)
}
