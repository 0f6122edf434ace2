package javaregex

import (
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/dlclark/regexp2/v2"
)

const matchTimeout = time.Second

// intersection finds && in a character class. regexp2 would read it as two more members of the class.
var intersection = regexp.MustCompile(`\[[^\]]*&&`)

// Pattern is a compiled regular expression.
type Pattern struct{ anywhere, whole *regexp2.Regexp }

// Compile parses a pattern in Java's syntax.
func Compile(expr string) (*Pattern, error) {
	if intersection.MatchString(expr) {
		return nil, errors.New("intersections of character classes (&&) are not supported: list the characters")
	}
	anywhere, err := compile(expr)
	if err != nil {
		return nil, err
	}
	whole, err := compile(`\A(?:` + expr + `)\z`)
	if err != nil {
		return nil, err
	}
	return &Pattern{anywhere: anywhere, whole: whole}, nil
}

func compile(expr string) (*regexp2.Regexp, error) {
	// As in Java, \d and \w match only ASCII, and named groups are numbered by their position.
	re, err := regexp2.Compile(expr, regexp2.RE2, regexp2.OptionMaintainCaptureOrder())
	if err == nil {
		re.MatchTimeout = matchTimeout
	}
	return re, err
}

// Matches reports whether the pattern matches all of s. The only error is a timeout.
func (p *Pattern) Matches(s string) (bool, error) { return p.whole.MatchString(s) }

// ReplaceAll is Java's String.replaceAll. In the replacement, $n and ${name} stand for groups and a backslash quotes the
// next character. As in Kafka, a reference to a group that does not exist stays as text. The only error is a timeout.
func (p *Pattern) ReplaceAll(s, replacement string) (string, error) {
	return p.replace(s, replacement, -1)
}

// ReplaceFirst is like ReplaceAll but replaces only the first match.
func (p *Pattern) ReplaceFirst(s, replacement string) (string, error) {
	return p.replace(s, replacement, 1)
}

func (p *Pattern) replace(s, replacement string, count int) (string, error) {
	return p.anywhere.ReplaceFunc(s, func(m regexp2.Match) string { return expand(&m, replacement) }, -1, count)
}

func expand(m *regexp2.Match, template string) string {
	var b strings.Builder
	for template != "" {
		if g, rest := reference(m, template); g != nil {
			b.WriteString(g.String())
			template = rest
			continue
		}
		if template[0] == '\\' && len(template) > 1 {
			template = template[1:]
		}
		b.WriteByte(template[0])
		template = template[1:]
	}
	return b.String()
}

// reference returns the group that the start of template refers to, or nil. It takes as many digits as still name a group.
func reference(m *regexp2.Match, template string) (g *regexp2.Group, rest string) {
	if inner, ok := strings.CutPrefix(template, "${"); ok {
		name, rest, _ := strings.Cut(inner, "}")
		return m.GroupByName(name), rest
	}
	rest, ok := strings.CutPrefix(template, "$")
	for n := 0; ok && rest != "" && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
		if n = 10*n + int(rest[0]-'0'); n >= m.GroupCount() {
			break
		}
		g = m.GroupByNumber(n)
	}
	return g, rest
}
