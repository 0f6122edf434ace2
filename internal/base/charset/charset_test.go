package charset

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestTheMarkSelectsTheEncoding(t *testing.T) {
	for content, want := range map[string]string{
		"":                         "",
		"ä\n":                      "ä\n",
		"\ufeffä\n":                "ä\n",
		"\xff\xfe\xe4\x00\n\x00":   "ä\n",
		"\xfe\xff\x00\xe4\x00\n":   "ä\n",
		"\xff\xfe\x3d\xd8\x00\xde": "😀",
		"😀":                        "😀",
		"\xffS\xfcd":               "\xffS\xfcd",
	} {
		whole, err := Decode([]byte(content))
		require.NoError(t, err)
		require.Equal(t, want, string(whole), "%q", content)

		r, isUTF16 := NewReader(iotest.OneByteReader(strings.NewReader(content)))
		streamed, err := io.ReadAll(r)
		require.NoError(t, err)
		require.Equal(t, want, string(streamed), "%q", content)
		require.Equal(t, IsUTF16([]byte(content)), isUTF16, "%q", content)
	}
}

func TestNoEncodingIsGuessed(t *testing.T) {
	for _, content := range []string{"a\x00b\x00", "\x00a\x00b", "\xff\xfea\x00b", "\xff\xfea\x00\x00\x00"} {
		_, err := Unicode(content)
		require.ErrorIs(t, err, ErrNotText, "%q", content)
	}
	_, err := Unicode("Süd\nS\xfcd")
	require.ErrorContains(t, err, "line 2 is neither")
}

func TestAShortFirstLineDoesNotWaitForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		terminal, keyboard := io.Pipe()
		go keyboard.Write([]byte("\n"))
		r, _ := NewReader(terminal)
		n, err := r.Read(make([]byte, 10))
		require.NoError(t, err)
		require.Equal(t, 1, n)
	})
}
