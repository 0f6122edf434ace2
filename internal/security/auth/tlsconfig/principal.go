package tlsconfig

import (
	"crypto/tls"
	"fmt"
	"regexp"
	"strings"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/security/auth/javaregex"
)

// mappingRule is one entry of ssl.principal.mapping.rules.
type mappingRule struct {
	pattern     *javaregex.Pattern // nil for DEFAULT
	replacement string
	letterCase  string // L, U or empty
}

// ruleSyntax matches the first rule of a list and its comma. The list cannot be split at commas, because patterns contain them.
var ruleSyntax = regexp.MustCompile(`^(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,[\s,]*|$)`)

func parseRules(text string) ([]mappingRule, error) {
	var rules []mappingRule
	for text != "" {
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("ssl.principal.mapping.rules: Invalid rule: %q: write DEFAULT or RULE:pattern/replacement/ with an optional L or U", text)
		}
		rule := mappingRule{replacement: m[3], letterCase: m[4]}
		if m[1] == "" {
			var err error
			if rule.pattern, err = javaregex.Compile(m[2]); err != nil {
				return nil, fmt.Errorf("ssl.principal.mapping.rules: Invalid rule: %q: %w", m[0], err)
			}
		}
		rules, text = append(rules, rule), text[len(m[0]):]
	}
	return rules, nil
}

func (r mappingRule) apply(subject string) (name string, ok bool, err error) {
	if r.pattern == nil {
		return subject, true, nil
	}
	if ok, err := r.pattern.Matches(subject); !ok {
		return "", false, err
	}
	name, err = r.pattern.ReplaceAll(subject, r.replacement)
	switch r.letterCase {
	case "L":
		name = strings.ToLower(name)
	case "U":
		name = strings.ToUpper(name)
	}
	return name, true, err
}

// mapSubject applies the first rule that matches.
func mapSubject(rules []mappingRule, subject string) (string, error) {
	for _, r := range rules {
		if name, ok, err := r.apply(subject); ok || err != nil {
			return name, err
		}
	}
	return "", fmt.Errorf("no rule applies to %q: add one, or end the list with DEFAULT", subject)
}

// Principal returns the principal of an accepted connection. It is anonymous if the client has shown no certificate. It is
// an error if no mapping rule applies.
func (e *Endpoint) Principal(cs *tls.ConnectionState) (identity.Principal, error) {
	if len(cs.PeerCertificates) == 0 { // any others have passed the verifier
		return identity.Anonymous(), nil
	}
	name, err := mapSubject(e.policy.rules, subjectOf(cs.PeerCertificates[0]))
	if err != nil {
		return identity.Principal{}, fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	return identity.User(name), nil
}
