package model

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckTopicName(t *testing.T) {
	for _, name := range []string{"a", "A.b_c-9", "...", strings.Repeat("x", 249)} {
		require.NoError(t, CheckTopicName(name))
	}
	for _, name := range []string{"", ".", "..", "a b", "a/b", "ä", "\xff", "a\x00", strings.Repeat("x", 250), strings.Repeat("x", 32767)} {
		err := CheckTopicName(name)
		require.Error(t, err, name)
		require.Less(t, len(err.Error()), 400)
	}
}
