package oauth

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
)

var errNotNames = errors.New("it is neither a name nor a list of names; check sasl.oauthbearer.groups.claim.name")

// Origin says which claims of a token an identity comes from.
type Origin struct {
	// GroupsClaim is that of the Validator. HasGroupsClaim is set if the token has it, even as an empty list.
	GroupsClaim    string
	HasGroupsClaim bool
	// GroupsError says why the groups cannot be read. Validator.Admit must return it, unless the login can do without them.
	GroupsError error
	// FallbackClaim is that of the Validator if the token has it. NamedByFallback is set if the token lacks the subject claim.
	FallbackClaim   string
	NamedByFallback bool
}

// identify reads the user and the groups from the claims of a valid token.
func (v *Validator) identify(all map[string]any, expires time.Time) (_ *sasl.Identity, err error) {
	claim := v.SubjectClaim
	if textOf(all[claim]) == "" && v.FallbackClaim != "" {
		claim = v.FallbackClaim
	}
	id := &sasl.Identity{User: textOf(all[claim]), Expires: expires, UnverifiedEmail: claim == "email" && !isTrue(all["email_verified"])}
	switch {
	case id.User == "":
		return nil, fmt.Errorf("the token has no user in its claim %q: check sasl.oauthbearer.sub.claim.name, "+
			"or for a service account sasl.oauthbearer.fallback.sub.claim.name", v.SubjectClaim)
	case id.UnverifiedEmail && (v.RequireVerifiedEmail || (all["email_verified"] != nil && !v.AllowUnverifiedEmail)):
		return nil, fmt.Errorf("the address %.256q is not verified: verify it at the provider, whose tokens must then have "+
			"email_verified=true (sasl.oauthbearer.verified.email.required)", id.User)
	}
	if id.Groups, err = groupsOf(all, v.GroupsClaim); err != nil {
		err = fmt.Errorf("the groups of user %.256q cannot be read from the claim %q: %w", id.User, v.GroupsClaim, err)
	}
	if v.Admit != nil {
		origin := Origin{
			GroupsClaim: v.GroupsClaim, HasGroupsClaim: claimAt(all, v.GroupsClaim) != nil, GroupsError: err,
			NamedByFallback: claim != v.SubjectClaim,
		}
		if v.FallbackClaim != v.SubjectClaim && textOf(all[v.FallbackClaim]) != "" {
			origin.FallbackClaim = v.FallbackClaim
		}
		err = v.Admit(id, origin)
	}
	if err != nil {
		return nil, err
	}
	return id, nil
}

func textOf(claim any) string {
	text, _ := claim.(string)
	return strings.TrimSpace(text)
}

// isTrue also accepts a string, which some providers send in place of a boolean.
func isTrue(claim any) bool { return claim == true || claim == "true" }

// groupsOf takes a missing claim for no groups, because Keycloak and others leave out an empty list.
func groupsOf(all map[string]any, path string) (*identity.Groups, error) {
	if path == "" {
		return nil, nil
	}
	if isLeftOut(all, path) {
		return nil, errors.New("the provider has left them out, as Microsoft Entra does above 200; let it send only the groups " +
			"that are assigned to the application, or use roles")
	}
	var names []string
	switch claim := claimAt(all, path).(type) {
	case nil:
	case string:
		names = []string{claim}
	case []any:
		for _, item := range claim {
			name, ok := item.(string)
			if !ok {
				return nil, errNotNames
			}
			names = append(names, name)
		}
	default:
		return nil, errNotNames
	}
	return identity.NewGroups(names)
}

// isLeftOut reports whether a token refers to another source for a claim (OpenID Connect Core, 5.6.2), or has Entra's flag hasgroups
// in its place.
func isLeftOut(all map[string]any, path string) bool {
	elsewhere, _ := all["_claim_names"].(map[string]any)
	for name := range elsewhere {
		if name == path || strings.HasPrefix(path, name+".") {
			return true
		}
	}
	return path == "groups" && isTrue(all["hasgroups"])
}

// claimAt follows a path such as realm_access.roles, and returns nil if it leads nowhere. A name may contain dots itself, as
// https://example.com/groups does.
func claimAt(object map[string]any, path string) any {
	if claim := object[path]; claim != nil {
		return claim
	}
	for i := range len(path) {
		if path[i] != '.' {
			continue
		}
		if inner, ok := object[path[:i]].(map[string]any); ok {
			if claim := claimAt(inner, path[i+1:]); claim != nil {
				return claim
			}
		}
	}
	return nil
}
