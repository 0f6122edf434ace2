package scram

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/require"
)

var encode = base64.StdEncoding.EncodeToString

func TestArgumentsOfAddSCRAM(t *testing.T) {
	u, err := ParseUser(`scram-sha-256=[name="alice", password="a,b]=c",iterations=4097]`)
	require.NoError(t, err)
	require.Equal(t, "alice iterations=4097", u.Name+" "+u.Credential.String())
	require.True(t, u.HasPassword("a,b]=c"))
	require.False(t, u.HasPassword("a"))
	key := make([]byte, 64)
	u, err = ParseUser(`SCRAM-SHA-512=[name=a,salt="c2FsdA==",saltedpassword="` + encode(key) + `"]`)
	require.NoError(t, err)
	require.Equal(t, SHA512.FromSaltedPassword(key, []byte("salt"), 4096), u.Credential)

	for argument, want := range map[string]string{
		"hush":                                                 "want the form",
		"PLAIN=[name=a,password=hush]":                         "mechanism must be",
		"SCRAM-SHA-256=[password=hush]":                        "want a name",
		"SCRAM-SHA-256=[name=a]":                               "either password or",
		"SCRAM-SHA-256=[name=a,password=x,hush]":               "double quotes",
		`SCRAM-SHA-256=[name=a,password="hush]`:                "double quotes",
		"SCRAM-SHA-256=[name=a,password=hush,iterations=4095]": "4096 to 16384",
		"SCRAM-SHA-256=[name=a,password=hush,salt=!]":          "base64",
		"SCRAM-SHA-256=[name=a,saltedpassword=hush]":           "32 bytes",
	} {
		_, err := ParseUser(argument)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hush")
	}
}

func FuzzParseUser(f *testing.F) {
	f.Add(`SCRAM-SHA-256=[name=a,salt="c2FsdA==",saltedpassword=` + encode(make([]byte, 32)) + `]`)
	f.Fuzz(func(t *testing.T, argument string) {
		if u, err := ParseUser(argument); err == nil {
			require.NotEmpty(t, u.Name)
			require.Len(t, u.Credential.StoredKey, u.Mechanism.KeyBytes())
		}
	})
}
