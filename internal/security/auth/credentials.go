package auth

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/compute"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/metadata/scram"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

// maxDerived bounds the cached credentials of delegation tokens, which take about 500 bytes each.
const maxDerived = 1 << 15

// Credentials finds SCRAM credentials in the cluster image. It is safe for concurrent use once its fields are set.
type Credentials struct {
	// Image returns the newest image.
	Image func() *metadata.Image
	// TokenSecret is delegation.token.secret.key. Without it no token logs in.
	TokenSecret string
	// Provisional returns the users that take precedence over the image, which a controller needs to receive one at all.
	Provisional func() []scram.User
	// OwnUsers are the users as which this node logs in. Their connections outlive a deletion by mistake, because the nodes need them to
	// store the user again.
	OwnUsers []string

	mu      sync.Mutex
	derived map[derivedKey]func() (scram.Credential, error)
	// hashing bounds the derivations that run at a time. It is created with the first one.
	hashing *compute.Budget
}

type derivedKey struct {
	tokenID   string
	mechanism scram.Mechanism
}

// Lookup implements scramserver.Lookup.
func (c *Credentials) Lookup(m scram.Mechanism, name string, token bool) (scram.Credential, sasl.Identity, error) {
	if token {
		return c.lookupToken(m, name)
	}
	stored := c.Image().SCRAMUser(name)
	for _, u := range slices.Concat(c.Provisional(), stored) {
		if u.Name == name && u.Mechanism == m {
			return u.Credential, sasl.Identity{User: u.Name, Revoked: func() error { return c.checkUser(u.Name) }}, nil
		}
	}
	if len(stored) > 0 {
		return scram.Credential{}, sasl.Identity{}, fmt.Errorf("user %q has a credential only for %v", name, stored[0].Mechanism)
	}
	return scram.Credential{}, sasl.Identity{}, errors.New("the user has no SCRAM credential: add one with 'kbroker user set'")
}

// checkUser fails once a user has no credential left. A changed password passes, because a rotation relies on the open connections.
func (c *Credentials) checkUser(name string) error {
	if len(c.Image().SCRAMUser(name)) > 0 || slices.Contains(c.OwnUsers, name) ||
		slices.ContainsFunc(c.Provisional(), func(u scram.User) bool { return u.Name == name }) {
		return nil
	}
	return fmt.Errorf("user %q has been deleted", name)
}

func (c *Credentials) checkToken(t *metadata.DelegationToken) error {
	if c.Image().DelegationToken(t.ID) == nil {
		return fmt.Errorf("the delegation token of user %q has been revoked", t.Owner.Name)
	}
	return nil
}

func (c *Credentials) lookupToken(m scram.Mechanism, id string) (scram.Credential, sasl.Identity, error) {
	t := c.Image().DelegationToken(id)
	switch {
	case c.TokenSecret == "":
		return scram.Credential{}, sasl.Identity{}, errors.New("the client sent a delegation token, and delegation.token.secret.key is not set")
	case t == nil:
		return scram.Credential{}, sasl.Identity{}, errors.New("the delegation token does not exist")
	}
	credential, err := c.derivation(m, t)()
	revoked := func() error { return c.checkToken(t) }
	return credential, sasl.Identity{User: t.Owner.Name, Delegated: true, Expires: time.UnixMilli(t.ExpiryTime), Revoked: revoked}, err
}

// derivation returns the function that derives a token's credential once. The workers of a job share one token and log in
// together, and each derivation takes milliseconds.
func (c *Credentials) derivation(m scram.Mechanism, t *metadata.DelegationToken) func() (scram.Credential, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := derivedKey{t.ID, m}
	if c.derived[key] == nil {
		if c.derived == nil || len(c.derived) >= maxDerived {
			c.derived = map[derivedKey]func() (scram.Credential, error){}
		}
		if c.hashing == nil {
			c.hashing = compute.NewBudget(compute.LongTurn)
		}
		turn := c.hashing.NewTurn(context.Background())
		c.derived[key] = sync.OnceValues(func() (scram.Credential, error) {
			_ = turn.Take() // Its context never ends.
			defer turn.Release()
			return m.FromPassword(base64.StdEncoding.EncodeToString(t.HMAC(c.TokenSecret)))
		})
	}
	return c.derived[key]
}
