package printable

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEscape(t *testing.T) {
	for in, want := range map[string]string{
		"": "", "größe 😀 \uFFFD \\n \"": "größe 😀 \uFFFD \\n \"", "a\x1b[2J\r\n\tb": `a\x1b[2J\r\n\tb`,
		"\u009b\x9b\x7f": `\u009b\x9b\x7f`, "a\u202eb": `a\u202eb`,
	} {
		require.Equal(t, want, Escape(in))
	}
	require.Equal(t, "a\n\tb\\r", EscapeLines("a\n\tb\r"))
}

func TestSprintfKeepsOnlyItsOwnLines(t *testing.T) {
	got := Sprintf("%s\n%v %v %03d %s", "a\nb", errors.New("c\nc"), []string{"d\t"}, 7, Lines("e\nf\x1b"))
	require.Equal(t, "a\\nb\nc\\nc [d\\t] 007 e\nf\\x1b", got)
}
