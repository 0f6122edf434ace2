package printable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Lines is text of the program's own, whose line feeds and tabs Sprintf keeps.
type Lines string

// Escape writes control characters, changes of the writing direction and bytes that are not UTF-8 as Go escapes.
func Escape(s string) string { return escape(s, "") }

// EscapeLines is Escape, but keeps line feeds and tabs.
func EscapeLines(s string) string { return escape(s, "\n\t") }

// IsControl reports whether a terminal may act on a character instead of showing it.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r)
}

func escape(s, keep string) string {
	var b strings.Builder
	copied := 0
	for i, r := range s {
		size := utf8.RuneLen(r)
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\uFFFD"):
			size = 1
		case !IsControl(r) || strings.ContainsRune(keep, r):
			continue
		}
		quoted := strconv.QuoteToASCII(s[i : i+size])
		b.WriteString(s[copied:i])
		b.WriteString(quoted[1 : len(quoted)-1])
		copied = i + size
	}
	if copied == 0 {
		return s
	}
	return b.String() + s[copied:]
}

// Sprintf is fmt.Sprintf with escaped arguments. The format's own line feeds and those of Lines stay.
func Sprintf(format string, a ...any) string {
	a = slices.Clone(a)
	for i, arg := range a {
		if _, own := arg.(Lines); own {
			continue
		}
		if text := fmt.Sprint(arg); Escape(text) != text {
			a[i] = Escape(text)
		}
	}
	return EscapeLines(fmt.Sprintf(format, a...))
}
