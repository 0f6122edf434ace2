package browse

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"

	"github.com/kbroker/kbroker/protocol/record"
)

// The ways in which the text of a search is compared.
const (
	MatchContains = "contains"
	MatchEquals   = "equals"
	MatchRegex    = "regex"
)

const (
	maxPatternBytes = 1000
	// maxPatternSize bounds a pattern with its repetitions written out, which decides the memory and the time per byte.
	maxPatternSize = 10_000
	// uninterruptedSteps is the work, in bytes times the size of the pattern, up to which a match does not look at its context.
	uninterruptedSteps = 1 << 22
)

// Search selects records by their content. The zero value selects all.
type Search struct {
	// Text is compared with the key, the value, and the name and value of each header.
	Text string
	// Match is one of the Match constants. Empty means MatchContains.
	Match      string
	IgnoreCase bool
	// Field, such as customer.id or items[0].sku, confines the comparison to that part of a key or value in JSON. Without Text,
	// the field only has to exist.
	Field string
}

// filter is a compiled Search. It is safe for concurrent use.
type filter struct {
	text   []byte
	equals bool
	// pattern replaces text and equals unless it is nil.
	pattern     *regexp.Regexp
	patternSize int
	path        []pathStep
}

func (s *Search) compile() (*filter, error) {
	path, err := parsePath(s.Field)
	if err != nil {
		return nil, err
	}
	f, source := &filter{text: []byte(s.Text), path: path}, regexp.QuoteMeta(s.Text)
	switch s.Match {
	case "", MatchContains:
	case MatchEquals:
		f.equals, source = true, "^"+source+"$"
	case MatchRegex:
		source = s.Text
	default:
		return nil, fmt.Errorf("match is %q: want contains, equals or regex", s.Match)
	}
	if s.Text == "" || s.Match != MatchRegex && !s.IgnoreCase {
		return f, nil
	}
	if len(s.Text) > maxPatternBytes {
		return nil, fmt.Errorf("the pattern has %d bytes: want at most %d", len(s.Text), maxPatternBytes)
	}
	parsed, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, patternError(err)
	}
	if f.patternSize = sizeOf(parsed); f.patternSize > maxPatternSize {
		return nil, errors.New("the regular expression is too large: lower the counts of its repetitions")
	}
	if s.IgnoreCase {
		source = "(?i)" + source
	}
	f.pattern, err = regexp.Compile(source)
	return f, err
}

func patternError(err error) error {
	wrong, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return err
	}
	advice := ""
	if wrong.Code == syntax.ErrInvalidPerlOp || wrong.Code == syntax.ErrInvalidEscape || wrong.Code == syntax.ErrInvalidNamedCapture {
		advice = "; the syntax is RE2, which has no lookaround and no backreferences"
	}
	return fmt.Errorf("the regular expression is not valid: %s in `%s`%s", wrong.Code, wrong.Expr, advice)
}

// sizeOf estimates the number of instructions of a pattern, without the memory that compiling it would take.
func sizeOf(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += sizeOf(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return min(size, maxPatternSize+1)
}

func (f *filter) selectsAll() bool { return len(f.text) == 0 && f.path == nil }

// selects reports whether a record matches. The answer means nothing once ctx has ended.
func (f *filter) selects(ctx context.Context, r *record.Record) bool {
	if f.selectsAll() || f.selectsData(ctx, r.Key) || f.selectsData(ctx, r.Value) {
		return true
	}
	if f.path != nil {
		return false
	}
	for h := range r.Headers() {
		if f.matches(ctx, h.Key) || f.matches(ctx, h.Value) {
			return true
		}
	}
	return false
}

// selectsData looks at a key or a value.
func (f *filter) selectsData(ctx context.Context, data []byte) bool {
	if f.path != nil {
		return f.matchesField(ctx, data)
	}
	return f.matches(ctx, data)
}

func (f *filter) matches(ctx context.Context, data []byte) bool {
	switch {
	case f.pattern == nil && f.equals:
		return bytes.Equal(data, f.text)
	case f.pattern == nil:
		return bytes.Contains(data, f.text)
	case data == nil || ctx.Err() != nil:
		return false
	case len(data) <= uninterruptedSteps/f.patternSize:
		return f.pattern.Match(data)
	}
	return f.pattern.MatchReader(interruptible{ctx, bytes.NewReader(data)})
}

// interruptible ends a text early when its context ends. Package regexp has no other way to stop a match.
type interruptible struct {
	ctx context.Context
	io.RuneReader
}

func (i interruptible) ReadRune() (rune, int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, 0, err
	}
	return i.RuneReader.ReadRune()
}
