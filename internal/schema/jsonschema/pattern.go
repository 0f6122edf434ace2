package jsonschema

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dlclark/regexp2/v2"

	"github.com/kbroker/kbroker/internal/schema/source"
)

const (
	maxPatternBytes = 64 << 10
	// maxBacktracking limits the time of one check or validation for the patterns that need backtracking.
	maxBacktracking = time.Second
	// backtrackingBytes is the stack that such a pattern may keep.
	backtrackingBytes = 1 << 20
)

// pattern is a regular expression, which is compiled when it is first needed. Go's engine runs in linear time, so the
// other one gets only what Go's does not know, such as lookaheads.
type pattern struct {
	text string

	once         sync.Once
	linear       *regexp.Regexp
	size         int    // The approximate number of instructions of linear.
	prefix       string // All that matches begins with it.
	backtracking *regexp2.Regexp
	err          error
}

// parse charges for Unicode classes first, because each one expands to hundreds of ranges.
func (p *pattern) parse(m *meter) (*syntax.Regexp, error) {
	if len(p.text) > maxPatternBytes {
		m.fail(source.TooLarge("a pattern exceeds the limit of %d bytes", maxPatternBytes))
	}
	if !m.spend(len(p.text) + 500*strings.Count(strings.ToLower(p.text), `\p`)) {
		return nil, m.err
	}
	return syntax.Parse(p.text, syntax.Perl)
}

// check returns an error if the pattern is malformed. It allows the escapes and operators that only some engines know.
func (p *pattern) check(m *meter) error {
	_, err := p.parse(m)
	malformed, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return err
	}
	dialects := []syntax.ErrorCode{syntax.ErrInvalidEscape, syntax.ErrInvalidCharRange, syntax.ErrInvalidRepeatOp}
	if _, err := regexp2.Compile(p.text, regexp2.ECMAScript); err == nil || slices.Contains(dialects, malformed.Code) {
		return nil
	}
	return fmt.Errorf("the pattern %q is invalid: %s", source.Shorten(p.text), malformed.Code)
}

// compile reports whether the pattern can be used. Otherwise it stops the meter.
func (p *pattern) compile(m *meter) bool {
	p.once.Do(func() {
		own := meter{left: maxSteps / 10, account: m.account}
		defer func() { m.spend(maxSteps/10 - own.left) }()
		tree, err := p.parse(&own)
		switch {
		case own.err != nil, err == nil && (!own.spend(10*instructions(tree)) || !own.allocate(tableBytes(tree))):
			p.err = own.err
		case err == nil:
			p.size, p.prefix = instructions(tree), anchoredPrefix(tree)
			p.linear, p.err = regexp.Compile(p.text)
		case !own.allocate(backtrackingBytes + 200*int64(len(p.text))):
			p.err = own.err
		default:
			if p.backtracking, p.err = regexp2.Compile(p.text, regexp2.ECMAScript); p.err == nil {
				p.backtracking.MatchTimeout = maxBacktracking
			}
		}
	})
	if p.err != nil {
		m.fail(fmt.Errorf("the pattern %q cannot be used: %s", source.Shorten(p.text), source.Shorten(p.err.Error())))
	}
	return m.err == nil
}

func instructions(tree *syntax.Regexp) int {
	count := 1
	if tree.Op == syntax.OpLiteral {
		count = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		count += instructions(sub)
	}
	return count * max(1, tree.Min, tree.Max)
}

// tableBytes estimates the tables of an anchored pattern, in which each of up to 1,000 instructions can get a copy of all classes.
func tableBytes(tree *syntax.Regexp) int64 {
	ranges := 0
	for queue := []*syntax.Regexp{tree}; len(queue) > 0; queue = append(queue[1:], queue[0].Sub...) {
		if queue[0].Op == syntax.OpCharClass {
			ranges += len(queue[0].Rune)
		}
	}
	return 12 * int64(ranges) * int64(min(instructions(tree), 1000))
}

func anchoredPrefix(tree *syntax.Regexp) string {
	if tree.Op != syntax.OpConcat || tree.Sub[0].Op != syntax.OpBeginText {
		return ""
	}
	if literal := tree.Sub[1]; literal.Op == syntax.OpLiteral && literal.Flags&syntax.FoldCase == 0 {
		return string(literal.Rune)
	}
	return ""
}

func (m *meter) matches(p *pattern, text string) bool {
	if !p.compile(m) || !m.spend(2+p.size*len(text)/32) {
		return false
	}
	if p.linear != nil {
		return p.linear.MatchString(text)
	}
	start := time.Now()
	matches, err := p.backtracking.MatchString(text)
	m.backtracking += time.Since(start)
	if err != nil || m.backtracking > maxBacktracking {
		m.fail(source.TooLarge("the pattern %q takes longer than the limit of %v", source.Shorten(p.text), maxBacktracking))
	}
	return matches
}

// mayOverlap returns false only if no text matches both patterns.
func (m *meter) mayOverlap(a, b *pattern) bool {
	return !m.spend(1) || !a.compile(m) || !b.compile(m) ||
		strings.HasPrefix(a.prefix, b.prefix) || strings.HasPrefix(b.prefix, a.prefix)
}

// schemasFor returns the subschemas that apply to a property.
func (m *meter) schemasFor(k *keywords, name string) (schemas []*node) {
	m.spend(1 + len(name)/64)
	if schema := k.properties[name]; schema != nil {
		schemas = append(schemas, schema)
	}
	for _, p := range k.patterns {
		if m.err == nil && m.matches(p.pattern, name) {
			schemas = append(schemas, p.schema)
		}
	}
	if schemas == nil && k.additional != nil {
		return []*node{k.additional}
	}
	return schemas
}
