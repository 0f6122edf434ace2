package keystore

import (
	"crypto/x509"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const storeSecret, keySecret = "store-secret", "key-secret"

func read(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	return b
}

func commonNames(certs []*x509.Certificate) string {
	var names []string
	for _, c := range certs {
		names = append(names, c.Subject.CommonName)
	}
	return strings.Join(names, " ")
}

func chainOf(t *testing.T, data []byte) string {
	t.Helper()
	keys, err := DecodeKeys(data, storeSecret, keySecret)
	require.NoError(t, err)
	require.Len(t, keys, 1)
	certs, err := parseCertificates(keys[0].Certificate)
	require.NoError(t, err)
	return commonNames(certs)
}

func TestDecodeKeysOfOpenSSLAndKeytool(t *testing.T) { // keystore.D3
	for _, file := range []string{
		"unordered.pem", "sec1.pem", "traditional-aes.pem", "pbes1.pem", "pbes2.pem", "pbes2-des3.pem",
		"openssl.p12", "legacy.p12", "keytool.p12", "keytool.jks", "nomac.p12", "sha384.p12", "des3.p12", "md5.pem", "two-passwords.p12",
	} {
		t.Run(file, func(t *testing.T) { require.Equal(t, "node middle root", chainOf(t, read(t, file))) })
	}
	require.Equal(t, "rsa", chainOf(t, read(t, "pkcs1.pem")))
	require.Equal(t, "ed25519", chainOf(t, read(t, "ed25519.pem")))
}

func TestPEMWithAnyLineEndsAndEncoding(t *testing.T) {
	text := string(read(t, "pbes2.pem"))
	for _, end := range []string{"\r\n", "\r", " ", "", `\n`, " \n\t  "} {
		require.Equal(t, "node middle root", chainOf(t, []byte("\ufeffBag Attributes"+strings.ReplaceAll(text, "\n", end))), "%q", end)
	}
	utf16 := "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	require.Equal(t, "node middle root", chainOf(t, []byte(utf16)))
}

func TestDecodeTrusted(t *testing.T) {
	for _, c := range []struct{ file, password, want string }{
		{"trust.jks", storeSecret, "root"},
		{"trust.jks", "", "root"},
		{"trust.p12", storeSecret, "root"},
		{"nokeys.p12", storeSecret, "middle root"},
		{"unordered.pem", "unused", "root node middle"},
		{"openssl.p12", storeSecret, "node"}, // keystore.D4
		{"sha384.p12", storeSecret, "node"},
		{"keytool.p12", storeSecret, "node root"},
		{"keytool.jks", storeSecret, "node root"},
	} {
		certs, err := DecodeTrusted(read(t, c.file), c.password)
		require.NoError(t, err, c.file)
		require.Equal(t, c.want, commonNames(certs), c.file)
	}
	for file, password := range map[string]string{"trust.jks": "wrong", "trust.p12": "", "nokeys.p12": "wrong"} {
		_, err := DecodeTrusted(read(t, file), password)
		require.ErrorIs(t, err, ErrStorePassword, file)
	}
}

func TestDecodeKeysErrors(t *testing.T) {
	const wrong = "wrong-secret"
	for _, c := range []struct{ file, store, key, want string }{
		{"keytool.jks", wrong, keySecret, ErrStorePassword.Error()},
		{"keytool.jks", "", "", ErrStorePassword.Error()},
		{"keytool.jks", storeSecret, "", ErrKeyPassword.Error()},
		{"sha384.p12", wrong, "", ErrStorePassword.Error()},
		{"nomac.p12", wrong, "", ErrStorePassword.Error()},
		{"keytool.p12", wrong, "", ErrStorePassword.Error()},
		{"pbes1.pem", "", wrong, ErrKeyPassword.Error()},
		{"pbes2.pem", "", "", ErrKeyPassword.Error()},
		{"traditional-aes.pem", "", wrong, ErrKeyPassword.Error()},
		{"scrypt.pem", "", keySecret, "convert it with openssl pkcs8"},
		{"mismatch.pem", "", "", "belongs to none of its certificates"},
		{"trust.jks", storeSecret, "", errNoKey.Error()},
		{"trust.p12", storeSecret, "", errNoKey.Error()},
		{"two-keys.p12", storeSecret, "", errSeveralKeys.Error()},
		{"generate.sh", "", "", errFormat.Error()},
	} {
		_, err := DecodeKeys(read(t, c.file), c.store, c.key)
		require.ErrorContains(t, err, c.want, c.file)
		require.NotContains(t, err.Error(), "-secret", "keystore.D2")
	}
}

// Some of these passwords happen to give a valid padding.
func TestEveryWrongPasswordOfAKeyInPKCS12IsCalledWrong(t *testing.T) {
	data := read(t, "two-passwords.p12")
	for i := range 1000 {
		_, err := DecodeKeys(data, storeSecret, strings.Repeat("x", i))
		require.ErrorIs(t, err, ErrKeyPassword, i)
	}
}

// A node may read a store while another program is still writing it.
func TestTruncatedStoresAreRefused(t *testing.T) {
	for file, want := range map[string]string{"sec1.pem": "cut short", "keytool.p12": "cut short", "keytool.jks": "damaged"} {
		data := read(t, file)
		_, err := DecodeKeys(data[:len(data)-10], storeSecret, keySecret)
		require.ErrorContains(t, err, want)
		_, err = DecodeTrusted(data[:len(data)-10], "")
		require.ErrorContains(t, err, want)
	}
}

func FuzzDecode(f *testing.F) { // keystore.D1
	for _, file := range []string{"pbes1.pem", "pbes2.pem", "traditional-aes.pem", "nokeys.p12", "keytool.jks"} {
		f.Add(read(f, file))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if keys, err := DecodeKeys(data, storeSecret, keySecret); err == nil {
			require.NotNil(t, keys[0].Leaf)
		}
		if certs, err := DecodeTrusted(data, ""); err == nil {
			require.NotEmpty(t, certs)
		}
		if bags, err := readBags(data, storeSecret); err == nil { // the MAC keeps changed input from getting this far
			_, _ = trustedBags(bags)
		}
	})
}
