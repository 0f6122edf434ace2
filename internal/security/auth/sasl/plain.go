package sasl

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"time"
)

// PlainName is the name of the mechanism of RFC 4616.
const PlainName = "PLAIN"

// plain holds a digest of each user's password. Comparing digests hides the length of the password as well.
type plain map[string][sha256.Size]byte

// Plain returns Mechanism.Begin of PLAIN for a fixed set of users and their passwords.
func Plain(passwords map[string]string) func() Exchange {
	p := plain{}
	for user, password := range passwords {
		p[user] = sha256.Sum256([]byte(password))
	}
	return func() Exchange { return p }
}

func (p plain) Step(_ context.Context, message []byte, _ time.Time) ([]byte, *Identity, error) {
	const invalid = "Authentication failed: Invalid username or password"
	parts := bytes.SplitN(message, []byte{0}, 4)
	if len(parts) != 3 {
		return nil, nil, &Failure{Message: fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts))}
	}
	authorizationID, user, password := parts[0], parts[1], parts[2]
	want, known := p[string(user)]
	got := sha256.Sum256(password)
	switch matches := subtle.ConstantTimeCompare(want[:], got[:]) == 1; {
	case len(user) == 0:
		return nil, nil, &Failure{Message: "Authentication failed: username not specified"}
	case len(password) == 0:
		return nil, nil, &Failure{Message: "Authentication failed: password not specified"}
	case !known:
		return nil, nil, &Failure{invalid, errors.New("the user has no user_NAME option in the listener's JAAS configuration")}
	case !matches:
		return nil, nil, &Failure{invalid, WrongPasswordError{string(user)}}
	case len(authorizationID) > 0 && !bytes.Equal(authorizationID, user):
		return nil, nil, ErrAuthorizationID
	}
	return nil, &Identity{User: string(user)}, nil
}
