package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

func pkcs12Keys(data []byte, password, keyPassword string) ([]tls.Certificate, error) {
	key, first, others, err := pkcs12.DecodeChain(data, password)
	if isBeyondLibrary(err) {
		return keysOfBags(data, password, password)
	}
	if hasOwnKeyPassword(err) {
		keys, err := keysOfBags(data, password, keyPassword)
		if errors.Is(err, ErrStorePassword) { // The library has verified that one.
			err = ErrKeyPassword
		}
		return keys, err
	}
	if err != nil {
		return nil, explainPKCS12(err)
	}
	pair, err := assemble(key, append([]*x509.Certificate{first}, others...))
	return []tls.Certificate{pair}, err
}

// hasOwnKeyPassword reports whether the library has opened a store but not its key. Java programs can write and read such a store, but
// keytool cannot convert it.
func hasOwnKeyPassword(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "shrouded key bag") || strings.Contains(err.Error(), "decrypted private key"))
}

var errSeveralKeys = errors.New("it holds several private keys: export one with keytool -importkeystore -srcalias NAME")

// explainPKCS12 translates the library's errors. Most have no value to compare with, so tests pin their texts.
func explainPKCS12(err error) error {
	switch text := err.Error(); {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return ErrStorePassword
	case strings.Contains(text, "private key missing"):
		return errNoKey
	case strings.Contains(text, "exactly one key bag"):
		return errSeveralKeys
	case strings.Contains(text, "error reading P12 data"):
		return errors.New("it is cut short, or is not a PKCS12 store in DER encoding: rewrite it with keytool -importkeystore")
	default:
		return fmt.Errorf("it cannot be read as PKCS12: %w", err)
	}
}

func pkcs12Trusted(data []byte, password string) ([][]byte, error) {
	certs, err := pkcs12.DecodeTrustStore(data, password)
	if err == nil {
		var ders [][]byte
		for _, c := range certs {
			ders = append(ders, c.Raw)
		}
		return ders, nil
	}
	// With these errors the library has verified the store's MAC and objects only to what the store holds.
	verified := slices.ContainsFunc([]string{"not marked as trusted", "only certificate bags", "items in the authenticated safe", "x509: "},
		func(text string) bool { return strings.Contains(err.Error(), text) })
	switch {
	case verified:
		err = nil
	case isBeyondLibrary(err):
		err = checkMAC(data, password)
	default:
		err = explainPKCS12(err)
	}
	if err != nil {
		return nil, err
	}
	bags, err := readBags(data, password)
	if err != nil {
		return nil, fmt.Errorf("its certificates cannot be read (%w): convert it to PEM with openssl pkcs12 -legacy -nokeys", err)
	}
	return trustedBags(bags)
}

// Object identifiers of RFC 7292, and Java's mark of a trusted entry.
const (
	oidData           = "1.2.840.113549.1.7.1"
	oidKeyBag         = "1.2.840.113549.1.12.10.1.1"
	oidShroudedKeyBag = "1.2.840.113549.1.12.10.1.2"
	oidCertificateBag = "1.2.840.113549.1.12.10.1.3"
	oidLocalKeyID     = "1.2.840.113549.1.9.21"
	oidJavaTrusted    = "2.16.840.1.113894.746875.1.1"
)

// typedValue is the shape of both a ContentInfo and a SafeBag.
type typedValue struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0,explicit"`
	Attributes []attribute   `asn1:"set,optional"`
}

type attribute struct{ Type asn1.ObjectIdentifier }

// typedBytes is a typedValue that holds an octet string.
type typedBytes struct {
	Type  asn1.ObjectIdentifier
	Bytes []byte `asn1:"tag:0,explicit"`
}

// readBags returns all bags of a PKCS12 store. It does not check the MAC.
func readBags(data []byte, password string) ([]typedValue, error) {
	var store struct {
		Version int
		Content typedBytes
	}
	var safes, all []typedValue
	if err := unmarshal(data, &store); err != nil {
		return nil, err
	}
	if err := unmarshal(store.Content.Bytes, &safes); err != nil {
		return nil, err
	}
	for i := range safes {
		plain, err := openSafe(&safes[i], password)
		if err != nil {
			return nil, err
		}
		var bags []typedValue
		if err := unmarshal(plain, &bags); err != nil {
			return nil, err
		}
		all = append(all, bags...)
	}
	return all, nil
}

func openSafe(safe *typedValue, password string) (plain []byte, err error) {
	if safe.Type.String() == oidData {
		err = unmarshal(safe.Value.Bytes, &plain)
		return plain, err
	}
	var encrypted struct {
		Version int
		Content struct {
			Type      asn1.ObjectIdentifier
			Algorithm pkix.AlgorithmIdentifier
			Bytes     []byte `asn1:"tag:0"`
		}
	}
	if err := unmarshal(safe.Value.Bytes, &encrypted); err != nil {
		return nil, err
	}
	return decrypt(encrypted.Content.Algorithm, encrypted.Content.Bytes, password)
}

// trustedBags returns every certificate of a store without a key, and otherwise those that keystore.D4 names.
func trustedBags(bags []typedValue) ([][]byte, error) {
	hasKey := slices.ContainsFunc(bags, func(b typedValue) bool { return b.Type.String() == oidKeyBag || b.Type.String() == oidShroudedKeyBag })
	vouches := func(a attribute) bool { return a.Type.String() == oidJavaTrusted || a.Type.String() == oidLocalKeyID }
	var ders [][]byte
	for _, b := range bags {
		if b.Type.String() != oidCertificateBag || hasKey && !slices.ContainsFunc(b.Attributes, vouches) {
			continue
		}
		var cert typedBytes
		if err := unmarshal(b.Value.Bytes, &cert); err != nil {
			return nil, err
		}
		ders = append(ders, cert.Bytes)
	}
	return ders, nil
}
