package keystore

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// This file reads the PKCS12 stores that Java opens and the library does not.

func isBeyondLibrary(err error) bool {
	_, unknown := errors.AsType[pkcs12.NotImplementedError](err)
	return unknown || err != nil && strings.Contains(err.Error(), "no MAC in data")
}

var macHashes = map[string]func() hash.Hash{
	"1.3.14.3.2.26": sha1.New, "2.16.840.1.101.3.4.2.4": sha256.New224, "2.16.840.1.101.3.4.2.1": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384, "2.16.840.1.101.3.4.2.3": sha512.New,
}

// checkMAC verifies the MAC of a store. As in Java, a store need not have one.
func checkMAC(data []byte, password string) error {
	const forMAC = 3
	var store struct {
		Version int
		Content typedBytes
		MAC     struct {
			Digest struct {
				Algorithm pkix.AlgorithmIdentifier
				Sum       []byte
			}
			Salt       []byte
			Iterations int `asn1:"optional,default:1"`
		} `asn1:"optional"`
	}
	if err := unmarshal(data, &store); err != nil || store.MAC.Digest.Algorithm.Algorithm.Equal(asn1.ObjectIdentifier{}) {
		return err
	}
	newHash := macHashes[store.MAC.Digest.Algorithm.Algorithm.String()]
	if newHash == nil || store.MAC.Iterations < 1 || store.MAC.Iterations > maxIterations {
		return fmt.Errorf("its MAC cannot be checked: %w", unsupported(store.MAC.Digest.Algorithm))
	}
	d := derivation{Salt: store.MAC.Salt, Iterations: store.MAC.Iterations}
	mac := hmac.New(newHash, d.pkcs12Bytes(newHash, password, forMAC, newHash().Size()))
	mac.Write(store.Content.Bytes)
	if !hmac.Equal(mac.Sum(nil), store.MAC.Digest.Sum) {
		return ErrStorePassword
	}
	return nil
}

func keysOfBags(data []byte, password, keyPassword string) ([]tls.Certificate, error) {
	if err := checkMAC(data, password); err != nil {
		return nil, err
	}
	bags, err := readBags(data, password)
	var keys, certs [][]byte
	for _, b := range bags {
		var failed error
		switch content := b.Value.Bytes; b.Type.String() {
		case oidKeyBag:
			keys = append(keys, content)
		case oidShroudedKeyBag:
			content, failed = decryptPKCS8(content, keyPassword)
			keys = append(keys, content)
		case oidCertificateBag:
			var cert typedBytes
			failed = unmarshal(content, &cert)
			certs = append(certs, cert.Bytes)
		}
		err = cmp.Or(err, failed)
	}
	switch {
	case errors.Is(err, x509.IncorrectPasswordError):
		return nil, ErrStorePassword
	case err != nil:
		return nil, fmt.Errorf("it cannot be read as PKCS12 (%w): rewrite it with keytool -importkeystore", err)
	case len(keys) == 0:
		return nil, errNoKey
	case len(keys) > 1:
		return nil, errSeveralKeys
	}
	pair, err := assembleDER(keys[0], certs)
	return []tls.Certificate{pair}, err
}
