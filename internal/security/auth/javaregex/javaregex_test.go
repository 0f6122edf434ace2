package javaregex

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMatchAndReplace(t *testing.T) {
	for _, c := range []struct {
		pattern, input, replacement string
		whole                       bool
		all, first                  string
	}{
		{`(.*)`, "ab", "$1@x", true, "ab@x@x", "ab@x"},
		{`a|ab`, "ab", "x", true, "xb", "xb"},
		{`o`, "föoo", `\$0\\`, false, `fö$0\$0\`, `fö$0\o`},
		{`(a)`, "a", "$12$3$", true, "a2$3$", "a2$3$"},
		{`(?<n>a)(b)(c)?`, "ab", "$2${n}$1$3", true, "baa", "baa"},
		{`^(?!admin)(\w++)$`, "bob", "<$1>", true, "<bob>", "<bob>"},
		{`^(?!admin)(\w++)$`, "admin", "<$1>", false, "admin", "admin"},
		{`\w+`, "bö", "x", false, "xö", "xö"},
	} {
		p, err := Compile(c.pattern)
		require.NoError(t, err)
		whole, err := p.Matches(c.input)
		require.NoError(t, err)
		all, err := p.ReplaceAll(c.input, c.replacement)
		require.NoError(t, err)
		first, err := p.ReplaceFirst(c.input, c.replacement)
		require.NoError(t, err)
		require.Equal(t, []any{c.whole, c.all, c.first}, []any{whole, all, first}, c.pattern)
	}
}

func TestCompileRefusesBadPatterns(t *testing.T) {
	for _, pattern := range []string{`(`, `a)(b`, `[a-z&&[^b]]`} {
		_, err := Compile(pattern)
		require.Error(t, err, pattern)
	}
}
