package kerberos

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/security/auth/javaregex"
)

var (
	ruleForm  = regexp.MustCompile(`^(?:DEFAULT|RULE:\[(\d+):([^\]]*)\](?:\((.*?)\))?(?:s/([^/]*)/([^/]*)/(g?))?/?([LU]?))(?:[\s,]+|$)`)
	parameter = regexp.MustCompile(`\$\d*`)
)

// Rules turn Kerberos principals into user names, as sasl.kerberos.principal.to.local.rules does. They are immutable.
type Rules struct {
	defaultRealm string
	rules        []rule
}

// rule is DEFAULT, or RULE:[components:format](filter)s/pattern/replacement/g with an optional /L or /U.
type rule struct {
	isDefault           bool
	components          int
	format, replacement string
	filter, pattern     *javaregex.Pattern // nil if absent
	global              bool
	letterCase          string
}

// ParseRules parses rules that commas or blanks separate. DEFAULT keeps the first component of names in defaultRealm.
func ParseRules(text, defaultRealm string) (*Rules, error) {
	rules := &Rules{defaultRealm: defaultRealm}
	for rest := strings.TrimSpace(text); rest != ""; {
		m := ruleForm.FindStringSubmatch(rest)
		if m == nil {
			return nil, fmt.Errorf("invalid rule at %q: want DEFAULT or RULE:[n:format](regex)s/pattern/replacement/", rest)
		}
		r, err := newRule(m)
		if err != nil {
			return nil, fmt.Errorf("invalid rule %q: %w", m[0], err)
		}
		rules.rules, rest = append(rules.rules, r), rest[len(m[0]):]
	}
	return rules, nil
}

// newRule builds a rule from the groups of ruleForm.
func newRule(m []string) (r rule, err error) {
	if m[1] == "" {
		return rule{isDefault: true}, nil
	}
	r = rule{format: m[2], replacement: m[5], global: m[6] != "", letterCase: m[7]}
	r.components, err = strconv.Atoi(m[1])
	for _, p := range parameter.FindAllString(r.format, -1) {
		if n, err := strconv.Atoi(p[1:]); err != nil || n > r.components {
			return r, fmt.Errorf("%s is not one of $0 to $%d", p, r.components)
		}
	}
	if err == nil && m[3] != "" {
		r.filter, err = javaregex.Compile(m[3])
	}
	if err == nil && m[4] != "" {
		r.pattern, err = javaregex.Compile(m[4])
	}
	return r, err
}

// Apply returns the user name that the first matching rule gives. The name is not empty and holds neither '/' nor '@'.
func (rs *Rules) Apply(components []string, realm string) (string, error) {
	for i := range rs.rules {
		switch name, matched, err := rs.rules[i].apply(components, realm, rs.defaultRealm); {
		case err != nil:
			return "", err
		case matched && (name == "" || strings.ContainsAny(name, "/@")):
			return "", fmt.Errorf("rule %d of sasl.kerberos.principal.to.local.rules gives %q: want a name without '/' and '@'", i+1, name)
		case matched:
			return name, nil
		}
	}
	return "", errors.New("no rule of sasl.kerberos.principal.to.local.rules applies; DEFAULT covers only the realm " + rs.defaultRealm)
}

func (r *rule) apply(components []string, realm, defaultRealm string) (name string, matched bool, err error) {
	switch {
	case len(components) == 0:
		return "", false, nil
	case r.isDefault:
		return components[0], realm == defaultRealm, nil
	case len(components) != r.components:
		return "", false, nil
	}
	values := append([]string{realm}, components...)
	name = parameter.ReplaceAllStringFunc(r.format, func(p string) string {
		n, _ := strconv.Atoi(p[1:]) // newRule has checked it
		return values[n]
	})
	if r.filter != nil {
		if matched, err = r.filter.Matches(name); !matched {
			return "", false, err
		}
	}
	if r.pattern != nil && r.global {
		name, err = r.pattern.ReplaceAll(name, r.replacement)
	} else if r.pattern != nil {
		name, err = r.pattern.ReplaceFirst(name, r.replacement)
	}
	switch r.letterCase {
	case "L":
		name = strings.ToLower(name)
	case "U":
		name = strings.ToUpper(name)
	}
	return name, true, err
}
