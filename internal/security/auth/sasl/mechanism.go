package sasl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/identity"
)

// Mechanism is one way to log in at a listener. It is immutable and shared by all connections.
type Mechanism struct {
	// Name is compared with the client's choice exactly.
	Name string
	// MaxLifetime is connections.max.reauth.ms. Zero or less sets no limit.
	MaxLifetime time.Duration
	// ReadsGroups is set if an Identity of this mechanism can have groups.
	ReadsGroups bool
	// Begin starts the exchange of one login. It is safe for concurrent use.
	Begin func() Exchange
}

// Exchange is the server side of one login. One goroutine uses it.
type Exchange interface {
	// Step takes the client's next message, which it must not keep, and returns the answer. The identity is nil until the
	// client has proved it. An error ends the exchange; its text is for the log, unless it is a *Failure.
	Step(ctx context.Context, message []byte, now time.Time) (answer []byte, id *Identity, err error)
}

// Identity is what a client has proved.
type Identity struct {
	// User is the name of the principal, without "User:".
	User string
	// Delegated is set for a login with a delegation token.
	Delegated bool
	// Groups are those of an OAuth token. They hold until Expires.
	Groups *identity.Groups
	// UnverifiedEmail is set if User is an email address that the provider does not vouch for.
	UnverifiedEmail bool
	// Expires is the end of the credential, or zero if it has none.
	Expires time.Time
	// Revoked returns an error once the credential has been taken away. It runs for every request, so it must not allocate or lock.
	// It is nil if the node cannot learn of that.
	Revoked func() error
}

// Failure is a refused login with a message for the client.
type Failure struct {
	// Message is sent to the client.
	Message string
	// Cause, if not nil, is logged in place of Message.
	Cause error
}

// Error returns the text for the log.
func (f *Failure) Error() string {
	if f.Cause != nil {
		return f.Cause.Error()
	}
	return f.Message
}

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Cause }

// WrongPasswordError is a failed login of a user that exists. Other names stay out of the logs, because people type
// passwords into the field for the name.
type WrongPasswordError struct{ User string }

// Error returns the text for the log.
func (e WrongPasswordError) Error() string { return fmt.Sprintf("wrong password for user %q", e.User) }

// ErrAuthorizationID refuses a client that asks to act as another user.
var ErrAuthorizationID = &Failure{Message: "Authentication failed: Client requested an authorization id that is different from username"}

// CutGS2Header splits the GS2 header (RFC 5801) off the first message of SCRAM or OAUTHBEARER. The flag "y" is accepted
// because no mechanism with channel binding is on offer.
func CutGS2Header(message string) (authorizationID, rest string, err error) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) < 3 || parts[0] != "n" && parts[0] != "y" {
		return "", "", errors.New("the first message has no GS2 header, or asks for channel binding")
	}
	if parts[1] == "" {
		return "", parts[2], nil
	}
	name, ok := strings.CutPrefix(parts[1], "a=")
	if !ok {
		return "", "", errors.New("the GS2 header is malformed")
	}
	authorizationID, err = UnescapeName(name)
	return authorizationID, parts[2], err
}

var nameEscapes = strings.NewReplacer("=2C", ",", "=3D", "=")

// UnescapeName decodes a saslname of RFC 5801.
func UnescapeName(name string) (string, error) {
	if strings.Count(name, "=") != strings.Count(name, "=2C")+strings.Count(name, "=3D") {
		return "", errors.New("a name holds an '=' that is not escaped")
	}
	return nameEscapes.Replace(name), nil
}
