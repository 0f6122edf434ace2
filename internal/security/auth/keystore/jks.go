package keystore

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"unicode"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// jksPassword encodes a password for the library, which widens each byte to one of Java's 16-bit characters.
func jksPassword(password string) ([]byte, error) {
	var b []byte
	for _, r := range password {
		if r > unicode.MaxLatin1 {
			return nil, errors.New("JKS passwords with characters outside Latin-1 are not supported: change it with keytool -storepasswd or -keypasswd")
		}
		b = append(b, byte(r))
	}
	return b, nil
}

// isBadDigest recognizes a wrong password. The library has no error value for it.
func isBadDigest(err error) bool {
	return err != nil && strings.HasSuffix(err.Error(), "invalid digest")
}

func openJKS(data []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	secret, err := jksPassword(password)
	if err != nil {
		return store, err
	}
	switch err := store.Load(bytes.NewReader(data), secret); {
	case err == nil || isBadDigest(err) && password == "": // the entries are loaded before the digest is checked
		return store, nil
	case isBadDigest(err):
		return store, ErrStorePassword
	default:
		return store, fmt.Errorf("it is a damaged JKS store: %w", err)
	}
}

func jksKeys(data []byte, storePassword, keyPassword string) ([]tls.Certificate, error) {
	if keyPassword == "" {
		return nil, ErrStorePassword
	}
	store, err := openJKS(data, storePassword)
	if err != nil {
		return nil, err
	}
	var keys []tls.Certificate
	for _, alias := range store.Aliases() {
		if !store.IsPrivateKeyEntry(alias) {
			continue
		}
		key, err := jksKey(store, alias, keyPassword)
		if err != nil {
			return nil, fmt.Errorf("entry %q: %w", alias, err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func jksKey(store jks.KeyStore, alias, password string) (tls.Certificate, error) {
	secret, err := jksPassword(password)
	if err != nil {
		return tls.Certificate{}, err
	}
	entry, err := store.GetPrivateKeyEntry(alias, secret)
	if isBadDigest(err) {
		err = ErrKeyPassword
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	var chain [][]byte
	for _, c := range entry.CertificateChain {
		chain = append(chain, c.Content)
	}
	return assembleDER(entry.PrivateKey, chain)
}

func jksTrusted(data []byte, password string) ([][]byte, error) {
	store, err := openJKS(data, password)
	if err != nil {
		return nil, err
	}
	var ders [][]byte
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			ders = append(ders, entry.Certificate.Content)
		} else if chain, err := store.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			ders = append(ders, chain[0].Content) // keystore.D4
		}
	}
	return ders, nil
}
