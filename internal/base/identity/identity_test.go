package identity

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParsePrincipal(t *testing.T) {
	for text, want := range map[string]Principal{
		"User:alice":         User("alice"),
		"User:":              User(""),
		"User:spiffe://a:1/": User("spiffe://a:1/"),
		"user:ANONYMOUS":     {Type: "user", Name: "ANONYMOUS"},
		"User:ANONYMOUS":     Anonymous(),
	} {
		got, err := ParsePrincipal(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, text, got.String(), "identity.I2")
		require.Equal(t, text == "User:ANONYMOUS", got.IsAnonymous())
	}
	_, err := ParsePrincipal("alice")
	require.ErrorContains(t, err, "User:alice")
}
