package oauth

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// identityIn describes the identity in a token with these claims, or its refusal.
func identityIn(t *testing.T, v Validator, claims string) string {
	all := map[string]any{"sub": "id"}
	require.NoError(t, json.Unmarshal([]byte("{"+claims+"}"), &all))
	token, err := Unsigned(all, time.Hour)(t.Context())
	require.NoError(t, err)
	id, err := v.Validate(t.Context(), token, time.Now())
	if err != nil {
		require.Nil(t, id)
		return err.Error()
	}
	return fmt.Sprintf("%s %v unverified=%v", id.User, id.Groups, id.UnverifiedEmail)
}

func TestGroupsAreReadWholeOrRefused(t *testing.T) {
	for _, tc := range []struct{ path, claims, want string }{
		{"", `"groups":["a"],"hasgroups":true`, "id []"},
		{"groups", ``, "id []"},
		{"groups", `"groups":["b","/a/Müller","b"]`, `id ["/a/Müller", "b"]`},
		{"groups", `"groups":"Domain Users"`, `id ["Domain Users"]`},
		{"realm_access.roles", `"realm_access":{"roles":["a"]}`, `id ["a"]`},
		{"resource_access.my.app.roles", `"resource_access":{"my":{},"my.app":{"roles":["a"]}}`, `id ["a"]`},
		{"https://example.com/groups", `"https://example.com/groups":["a"]`, `id ["a"]`},
		{"roles", `"roles":["a"],"_claim_names":{"groups":"src1"},"hasgroups":true`, `id ["a"]`},
		{"groups", `"_claim_names":{"groups":"src1"}`, "left them out"},
		{"groups", `"hasgroups":true`, "left them out"},
		{"groups", `"groups":["a",7]`, "nor a list of names"},
		{"realm_access", `"realm_access":{"roles":["a"]}`, "nor a list of names"},
		{"groups", `"groups":[` + strings.Repeat(`"a",`, 4999) + `"b"]`, `id ["a", "b"]`},
		{"groups", `"groups":[` + strings.Repeat(`"a",`, 5000) + `"b"]`, "exceed the limit"},
		{"groups", `"groups":"` + strings.Repeat("a", 256<<10+1) + `"`, "exceed the limit"},
	} {
		require.Contains(t, identityIn(t, Validator{SubjectClaim: "sub", GroupsClaim: tc.path}, tc.claims), tc.want, "oauth.O5: %.80s", tc.claims)
	}
}

func TestOnlyAVerifiedAddressNamesAUser(t *testing.T) {
	strict := Validator{SubjectClaim: "email", FallbackClaim: "sub", RequireVerifiedEmail: true}
	for claims, want := range map[string]string{
		`"email":"a@b","email_verified":true`:   "a@b [] unverified=false",
		`"email":"a@b","email_verified":"true"`: "a@b [] unverified=false",
		`"email":"a@b","email_verified":false`:  "is not verified",
		`"email":"a@b","email_verified":[true]`: "is not verified",
		`"email":"a@b"`:                         "is not verified",
		`"email_verified":false`:                "id [] unverified=false",
	} {
		require.Contains(t, identityIn(t, strict, claims), want, claims)
	}
	const unverified = `"email":"a@b","email_verified":false`
	require.Contains(t, identityIn(t, Validator{SubjectClaim: "email"}, unverified), "is not verified")
	require.Contains(t, identityIn(t, Validator{SubjectClaim: "email"}, `"email":"a@b","email_verified":"false"`), "is not verified")
	require.Equal(t, "a@b [] unverified=true", identityIn(t, Validator{SubjectClaim: "email"}, `"email":"a@b"`))
	require.Equal(t, "a@b [] unverified=true", identityIn(t, Validator{SubjectClaim: "email", AllowUnverifiedEmail: true}, unverified))
	require.Equal(t, "id [] unverified=false", identityIn(t, Validator{SubjectClaim: "sub", RequireVerifiedEmail: true}, unverified))
	require.Contains(t, identityIn(t, Validator{SubjectClaim: "upn", FallbackClaim: "email", RequireVerifiedEmail: true}, unverified), "is not verified")
	require.Contains(t, identityIn(t, Validator{SubjectClaim: "email"}, ""), "fallback.sub.claim.name")
}
