package oauth

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

// Name is the name of the mechanism.
const Name = "OAUTHBEARER"

const (
	separator    = "\x01"
	invalidToken = `{"status":"invalid_token"}`
)

var errMalformed = errors.New("the OAUTHBEARER message is malformed")

// Server returns sasl.Mechanism.Begin for tokens that v accepts.
func Server(v *Validator) func() sasl.Exchange {
	return func() sasl.Exchange { return &exchange{validator: v} }
}

type exchange struct {
	validator *Validator
	refusal   error
}

// Step refuses a token in two steps, as RFC 7628 demands: it sends the status as a challenge, and fails on the reply.
func (e *exchange) Step(ctx context.Context, message []byte, now time.Time) ([]byte, *sasl.Identity, error) {
	if e.refusal != nil {
		return nil, nil, &sasl.Failure{Message: invalidToken, Cause: e.refusal}
	}
	authorizationID, token, err := parseMessage(string(message))
	if err != nil {
		return nil, nil, err
	}
	var id *sasl.Identity
	if id, e.refusal = e.validator.Validate(ctx, token, now); id == nil {
		return []byte(invalidToken), nil, nil
	}
	if authorizationID != "" && authorizationID != id.User {
		return nil, nil, &sasl.Failure{Message: fmt.Sprintf("Authentication failed: Client requested an authorization id (%.256s)"+
			" that is different from the token's principal name (%.256s)", authorizationID, id.User)}
	}
	return nil, id, nil
}

// parseMessage reads the client's first message. Extensions (KIP-342) are checked for their form and ignored.
func parseMessage(message string) (authorizationID, token string, err error) {
	authorizationID, rest, err := sasl.CutGS2Header(message)
	if err != nil {
		return "", "", err
	}
	rest, opened := strings.CutPrefix(rest, separator)
	rest, closed := strings.CutSuffix(rest, separator+separator)
	if !opened || !closed {
		return "", "", errMalformed
	}
	for pair := range strings.SplitSeq(rest, separator) {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" || strings.ContainsFunc(key, func(r rune) bool { return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') }) {
			return "", "", errMalformed
		}
		if key == "auth" {
			scheme, credentials, _ := strings.Cut(value, " ")
			if token != "" || !strings.EqualFold(scheme, "Bearer") {
				return "", "", errMalformed
			}
			token = strings.TrimSpace(credentials)
		}
	}
	if token == "" {
		return "", "", errMalformed
	}
	return authorizationID, token, nil
}
