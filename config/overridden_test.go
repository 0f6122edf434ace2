package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOverriddenShowsNoSecret(t *testing.T) {
	const key = "listener.name.plaintext.ssl.key.password"
	c, _, err := Load(Options{Overrides: []string{key + "=in-file"}})
	require.NoError(t, err)

	same, skipped := c.WithDynamic(nil, map[string]string{key: "in-file"})
	require.Empty(t, skipped)
	require.Empty(t, same.Overridden())

	other, _ := c.WithDynamic(nil, map[string]string{key: "stored"})
	list := other.Overridden()
	require.Len(t, list, 1)
	require.Equal(t, key, list[0].Given.Name)
	require.Nil(t, list[0].Given.Value)
	require.Nil(t, list[0].Stored.Value)
}
