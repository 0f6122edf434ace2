package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

var (
	// ErrStorePassword means that the password of a JKS or PKCS12 store is wrong or missing.
	ErrStorePassword = errors.New("the store's password is wrong or missing")
	// ErrKeyPassword means that the password of an encrypted private key is wrong or missing.
	ErrKeyPassword = errors.New("the private key is encrypted, and its password is wrong or missing")

	errFormat        = errors.New("it is not in PEM, PKCS12 or JKS format: convert it with keytool -importkeystore -deststoretype PKCS12")
	errEmpty         = errors.New("it is empty")
	errNoKey         = errors.New("it holds no private key: a key store needs both the key and its certificate")
	errNoCertificate = errors.New("it holds no certificate: add the certificates to it")
)

func isJKS(data []byte) bool { return bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) }

// isDER reports whether data begins with a long ASN.1 sequence, which no text does.
func isDER(data []byte) bool { return len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80 }

// DecodeKeys returns the private keys of a key store with their chains, at least one. Leaf is set in each. An empty
// keyPassword means the store's password. A password that the store does not need is ignored.
func DecodeKeys(data []byte, storePassword, keyPassword string) (keys []tls.Certificate, err error) {
	defer recoverDecoder(&err)
	keyPassword = cmp.Or(keyPassword, storePassword)
	switch {
	case isJKS(data):
		keys, err = jksKeys(data, storePassword, keyPassword)
	case isDER(data):
		keys, err = pkcs12Keys(data, storePassword, keyPassword)
	default:
		keys, err = pemKeys(data, keyPassword)
	}
	if err == nil && len(keys) == 0 {
		err = errNoKey
	}
	return keys, err
}

// DecodeTrusted returns the certificates that a trust store vouches for, at least one. As in Java, a JKS store opens
// without its password, and its integrity is not checked then.
func DecodeTrusted(data []byte, password string) (certs []*x509.Certificate, err error) {
	defer recoverDecoder(&err)
	var ders [][]byte
	switch {
	case isJKS(data):
		ders, err = jksTrusted(data, password)
	case isDER(data):
		if certs, err := x509.ParseCertificates(data); err == nil {
			return certs, nil
		}
		ders, err = pkcs12Trusted(data, password)
	default:
		ders, err = pemCertificates(data)
	}
	if err != nil {
		return nil, err
	}
	// Many trust stores are copies of Java's cacerts. Go refuses a few old roots in it, which must not spoil the rest.
	if certs, err = parseCertificates(ders); len(certs) == 0 {
		return nil, cmp.Or(err, errNoCertificate)
	}
	return certs, nil
}

// recoverDecoder turns a panic into an error (keystore.D1). A damaged file must not end a node that is reloading its certificates.
func recoverDecoder(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("it is damaged: %v", r)
	}
}

// parseCertificates returns the certificates that parse, and an error if one does not.
func parseCertificates(ders [][]byte) (certs []*x509.Certificate, failed error) {
	for i, der := range ders {
		if c, err := x509.ParseCertificate(der); err != nil {
			failed = fmt.Errorf("certificate %d cannot be read: %w", i+1, err)
		} else {
			certs = append(certs, c)
		}
	}
	return certs, failed
}

// assemble finds the key's certificate and its issuers among certs, which may come in any order (keystore.D3).
func assemble(key any, certs []*x509.Certificate) (tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, errors.New("its private key cannot sign: use an RSA, ECDSA or Ed25519 key")
	}
	if len(certs) == 0 {
		return tls.Certificate{}, errNoCertificate
	}
	public := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	if i < 0 {
		return tls.Certificate{}, errors.New("its private key belongs to none of its certificates: use the certificate that was issued for this key")
	}
	pair := tls.Certificate{PrivateKey: key, Leaf: certs[i]}
	for rest := slices.Clone(certs); i >= 0; {
		last := rest[i]
		pair.Certificate = append(pair.Certificate, last.Raw)
		rest = slices.DeleteFunc(rest, last.Equal)
		i = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return issued(c, last) })
	}
	return pair, nil
}

// issued compares names and key ids. The peer verifies the signatures.
func issued(issuer, c *x509.Certificate) bool {
	return issuer.Subject.String() == c.Issuer.String() &&
		(c.AuthorityKeyId == nil || issuer.SubjectKeyId == nil || bytes.Equal(c.AuthorityKeyId, issuer.SubjectKeyId))
}

// parseKey reads an unencrypted private key in PKCS#8, PKCS#1 or SEC 1 form.
func parseKey(der []byte) (any, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("its private key is damaged or is not an RSA, ECDSA or Ed25519 key: create another, for example with keytool -keyalg RSA")
}

// assembleDER is assemble for a key and certificates that are not parsed yet.
func assembleDER(keyDER []byte, certDERs [][]byte) (tls.Certificate, error) {
	key, err := parseKey(keyDER)
	if err != nil {
		return tls.Certificate{}, err
	}
	certs, err := parseCertificates(certDERs)
	if err != nil {
		return tls.Certificate{}, err
	}
	return assemble(key, certs)
}
