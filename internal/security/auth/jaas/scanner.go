package jaas

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// The kinds of tokens. A punctuation mark is its own kind.
const (
	kindEnd  = 0
	kindText = 't' // a bare word or a quoted string

	punctuation = "=;{}"
	quotes      = `"'`
)

type token struct {
	kind   byte
	text   string
	offset int
}

// errorAt describes a fault at a byte offset of the input (jaas.J1).
func errorAt(input string, offset int, problem string) error {
	before := input[:offset]
	column := 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("line %d, column %d: %s", 1+strings.Count(before, "\n"), column, problem)
}

// scan splits the input into tokens. The last token is of kindEnd.
func scan(input string) ([]token, error) {
	var tokens []token
	for at := 0; at < len(input); {
		rest, length := input[at:], 1
		switch c := rest[0]; {
		case c <= ' ':
		case strings.HasPrefix(rest, "//"):
			if length = strings.IndexAny(rest, "\r\n"); length < 0 {
				length = len(rest)
			}
		case strings.HasPrefix(rest, "/*"):
			comment, _, closed := strings.Cut(rest[2:], "*/")
			if !closed {
				return nil, errorAt(input, at, "the comment is not closed: end it with */")
			}
			length = len(comment) + 4
		case strings.IndexByte(punctuation, c) >= 0:
			tokens = append(tokens, token{kind: c, offset: at})
		case strings.IndexByte(quotes, c) >= 0:
			var text string
			if text, length = unquote(rest); length == 0 {
				return nil, errorAt(input, at, "a quote is not closed: add the missing one, at this value or an earlier one")
			}
			tokens = append(tokens, token{kindText, text, at})
		default:
			length = wordLength(rest)
			tokens = append(tokens, token{kindText, rest[:length], at})
		}
		at += length
	}
	return append(tokens, token{kind: kindEnd, offset: len(input)}), nil
}

func wordLength(s string) int {
	for i := range len(s) {
		if s[i] <= ' ' || strings.IndexByte(punctuation+quotes, s[i]) >= 0 || strings.HasPrefix(s[i:], "//") || strings.HasPrefix(s[i:], "/*") {
			return i
		}
	}
	return len(s)
}

// unquote reads the quoted string that s begins with. The length includes the quotes; it is 0 if the line ends first.
func unquote(s string) (text string, length int) {
	var b strings.Builder
	for i := 1; i < len(s) && s[i] != '\n' && s[i] != '\r'; i++ {
		switch {
		case s[i] == s[0]:
			return b.String(), i + 1
		case s[i] == '\\' && i+1 < len(s):
			r, n := unescape(s[i+1:])
			b.WriteRune(r)
			i += n
		default:
			b.WriteByte(s[i])
		}
	}
	return "", 0
}

// unescape reads what follows a backslash, as java.io.StreamTokenizer does: a control letter, an octal number up to 377,
// or a character that stands for itself.
func unescape(s string) (r rune, length int) {
	if i := strings.IndexByte("abfnrtv", s[0]); i >= 0 {
		return rune("\a\b\f\n\r\t\v"[i]), 1
	}
	for length < min(3, len(s)) && '0' <= s[length] && s[length] <= '7' && r < 0o40 {
		r = r<<3 | rune(s[length]-'0')
		length++
	}
	if length == 0 {
		return utf8.DecodeRuneInString(s)
	}
	return r, length
}
