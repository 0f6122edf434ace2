package oauth

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysAreReadAsInKafka(t *testing.T) {
	modulus := bytes.Repeat([]byte{0xfb}, minRSABits/8) // its base64 has padding, and characters that differ in base64url
	text := fmt.Sprintf(`{"keys":[{"kid":"padded","kty":"RSA","e":"AQAB","n":%q,"x5t":"AA=="},{"kid":"plain","kty":"RSA","e":"AQAB","n":%q},`+
		`{"kid":"short","kty":"RSA","e":"AQAB","n":%q},{"kid":"secret","kty":"oct","k":"AAAA"},{"kid":"other","use":"enc"}]}`,
		base64.URLEncoding.EncodeToString(modulus), base64.StdEncoding.EncodeToString(modulus), base64.RawURLEncoding.EncodeToString(modulus[:128]))
	var skipped []string
	keys, err := parseKeys(text, func(id string, _ error) { skipped = append(skipped, id) })
	require.NoError(t, err)
	require.Len(t, keys, 2)
	require.Equal(t, keys[0].Key, keys[1].Key)
	require.Equal(t, []string{"short", "secret"}, skipped)
}
