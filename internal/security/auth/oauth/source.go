package oauth

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	"golang.org/x/sync/semaphore"
)

// retryInterval is how long a token that is still valid is used after the provider failed to replace it.
const retryInterval = 10 * time.Second

// Source returns the token for a client's next login. It is safe for concurrent use.
type Source func(ctx context.Context) (string, error)

// FromFile reads the token from a file at every login, so another program can renew it.
func FromFile(e Endpoint) Source {
	return func(ctx context.Context) (string, error) {
		text, err := e.read(ctx)
		return strings.TrimSpace(text), err
	}
}

// Unsigned makes tokens without a signature from a set of claims. It adds iat and exp.
func Unsigned(claims map[string]any, lifetime time.Duration) Source {
	return func(context.Context) (string, error) {
		now := time.Now()
		all := map[string]any{"iat": now.Unix(), "exp": now.Add(lifetime).Unix()}
		maps.Copy(all, claims)
		payload, err := json.Marshal(all)
		encode := base64.RawURLEncoding.EncodeToString
		return encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + ".", err
	}
}

// ClientCredentials gets tokens by the client credentials grant (RFC 6749, section 4.4). It reuses a token for four fifths
// of its lifetime, and to its end while the provider fails.
func ClientCredentials(e Endpoint, id, secret, scope string) Source {
	g := &grant{
		endpoint: e, lock: semaphore.NewWeighted(1),
		config: clientcredentials.Config{ClientID: id, ClientSecret: secret, TokenURL: e.url.String(), Scopes: strings.Fields(scope)},
	}
	return g.get
}

type grant struct {
	endpoint Endpoint
	config   clientcredentials.Config

	// lock guards the rest. Unlike a mutex, it lets a waiting login give up.
	lock             *semaphore.Weighted
	token            string
	renewAt, expires time.Time
}

func (g *grant) get(ctx context.Context) (string, error) {
	if err := g.lock.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer g.lock.Release(1)
	if time.Now().Before(g.renewAt) {
		return g.token, nil
	}
	token, err := g.config.Token(context.WithValue(ctx, oauth2.HTTPClient, g.endpoint.client))
	switch now := time.Now(); {
	case err == nil:
		g.token, g.expires = token.AccessToken, expiryOf(token)
		g.renewAt = now.Add(g.expires.Sub(now) / 5 * 4)
	case now.Before(g.expires):
		g.renewAt = now.Add(min(retryInterval, g.expires.Sub(now)))
	default:
		if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text holds the body, which may echo the secret
			err = fmt.Errorf("HTTP status %d %.40q: check the client id, secret and scope", refusal.Response.StatusCode, refusal.ErrorCode)
		}
		return "", fmt.Errorf("no OAuth token from %w", g.endpoint.wrap(err))
	}
	return g.token, nil
}

// expiryOf prefers the token's own claim, by which brokers judge it, to the provider's expires_in.
func expiryOf(token *oauth2.Token) time.Time {
	var c claims
	if parts := strings.Split(token.AccessToken, "."); len(parts) == 3 && decodePart(parts[1], &c) == nil && c.Expiry != nil {
		return c.Expiry.Time()
	}
	return token.Expiry
}
