package oauth

import (
	"context"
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
	keys, err := parseKeys(text)
	if err != nil {
		return s.endpoint.wrap(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.keys = keys
	return nil
}

// parseKeys returns the public signing keys of a set. It skips keys that it does not understand, as RFC 7517 asks.
func parseKeys(text string) ([]jose.JSONWebKey, error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal([]byte(text), &set) != nil || set.Keys == nil {
		return nil, errors.New(`not a JSON web key set: want {"keys":[...]}, as at the provider's jwks_uri`)
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil || key.Use == "enc" {
			continue
		}
		if public := key.Public(); public.Valid() {
			keys = append(keys, public)
		}
	}
	return keys, nil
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
