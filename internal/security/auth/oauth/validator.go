package oauth

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	josejson "github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

// maxHeaderBytes bounds the header of a token, which is decoded before any signature is verified. A header with a
// certificate chain fits.
const maxHeaderBytes = 16 << 10

var errNotJWT = errors.New("the token is not a JSON web token")

// Validator decides whether a token is valid. It is immutable and safe for concurrent use.
type Validator struct {
	// Keys verify signatures. With nil only unsigned tokens pass, so every client can claim any name.
	Keys *KeySet
	// Issuer and Audiences are not checked when they are empty. A token needs one of the audiences.
	Issuer    string
	Audiences []string
	// SubjectClaim names the claim that holds the user. FallbackClaim, if set, does so for a token that lacks it.
	SubjectClaim, FallbackClaim string
	// A token whose user comes from the claim email is refused if it says that the address is not verified. RequireVerifiedEmail also
	// refuses one that does not say, and AllowUnverifiedEmail refuses neither.
	RequireVerifiedEmail, AllowUnverifiedEmail bool
	// GroupsClaim is the name or the path of the claim that lists the user's groups. If it is empty, nobody has groups.
	GroupsClaim string
	// Admit may be nil. It sees the identity of each valid token, and may change or refuse it.
	Admit func(*sasl.Identity, Origin) error
	// RequiredScopes must all be in the claim that ScopeClaim names.
	ScopeClaim     string
	RequiredScopes []string
	// ClockSkew is the tolerance for the claims exp and nbf.
	ClockSkew time.Duration
}

// claims are the registered claims that are checked (RFC 7519).
type claims struct {
	Issuer    string           `json:"iss"`
	Audience  jwt.Audience     `json:"aud"`
	Expiry    *jwt.NumericDate `json:"exp"`
	NotBefore *jwt.NumericDate `json:"nbf"`
	IssuedAt  *jwt.NumericDate `json:"iat"`
}

// Validate returns the identity that a token proves. It may wait for a fetch of the key set, until ctx ends.
func (v *Validator) Validate(ctx context.Context, token string, now time.Time) (*sasl.Identity, error) {
	payload, err := v.payload(ctx, token)
	if err != nil {
		return nil, err
	}
	var c claims
	var all map[string]any
	if josejson.Unmarshal(payload, &c) != nil || josejson.Unmarshal(payload, &all) != nil { // unlike encoding/json it heeds the case of names
		return nil, errors.New("the claims of the token are malformed")
	}
	if err := v.checkTimes(&c, now); err != nil {
		return nil, err
	}
	switch {
	case v.Issuer != "" && c.Issuer != v.Issuer:
		return nil, fmt.Errorf("the token's issuer is %q, and sasl.oauthbearer.expected.issuer is %q", c.Issuer, v.Issuer)
	case len(v.Audiences) > 0 && !slices.ContainsFunc(v.Audiences, c.Audience.Contains):
		return nil, fmt.Errorf("the token's audience is %q, and sasl.oauthbearer.expected.audience is %q", c.Audience, v.Audiences)
	}
	for _, scope := range v.RequiredScopes {
		if !hasScope(all[v.ScopeClaim], scope) {
			return nil, fmt.Errorf("the token lacks the scope %q", scope)
		}
	}
	return v.identify(all, c.Expiry.Time())
}

func hasScope(claim any, scope string) bool {
	if text, ok := claim.(string); ok {
		return slices.Contains(strings.Fields(text), scope)
	}
	list, _ := claim.([]any)
	return slices.Contains(list, any(scope))
}

func (v *Validator) checkTimes(c *claims, now time.Time) error {
	const advice = "check the clocks of this node and the provider, or sasl.oauthbearer.clock.skew.seconds"
	switch {
	case c.Expiry == nil:
		return errors.New("the token has no claim exp")
	case c.IssuedAt == nil && v.Keys != nil:
		return errors.New("the token has no claim iat")
	case c.IssuedAt != nil && *c.Expiry < *c.IssuedAt:
		return errors.New("the token expires before it was issued")
	case now.Sub(c.Expiry.Time()) >= v.ClockSkew:
		return fmt.Errorf("the token expired %v ago: if it is new, %s", now.Sub(c.Expiry.Time()).Round(time.Second), advice)
	case c.NotBefore != nil && c.NotBefore.Time().Sub(now) > v.ClockSkew:
		return fmt.Errorf("the token becomes valid only in %v: %s", c.NotBefore.Time().Sub(now).Round(time.Second), advice)
	}
	return nil
}

// payload returns the claims of a token whose signature is as the Validator demands.
func (v *Validator) payload(ctx context.Context, token string) ([]byte, error) {
	parts := strings.SplitN(token, ".", 4)
	if len(parts) != 3 || len(parts[0]) > maxHeaderBytes {
		return nil, errNotJWT
	}
	if v.Keys != nil {
		return v.Keys.verify(ctx, token)
	}
	var header struct{ Alg string }
	if decodePart(parts[0], &header) != nil || header.Alg != "none" || parts[2] != "" {
		return nil, errors.New("the listener accepts only unsigned tokens: set sasl.oauthbearer.jwks.endpoint.url for signed ones")
	}
	var payload json.RawMessage
	err := decodePart(parts[1], &payload)
	return payload, err
}

// decodePart decodes the header or the payload of a token without verifying it.
func decodePart(part string, into any) error {
	text, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(part, "="))
	if err != nil || json.Unmarshal(text, into) != nil {
		return errNotJWT
	}
	return nil
}
