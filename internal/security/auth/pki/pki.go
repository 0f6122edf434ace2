package pki

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"slices"
	"time"
)

const (
	authorityLifetime = 10 * 365 * 24 * time.Hour
	defaultLifetime   = 825 * 24 * time.Hour // the longest that macOS accepts from a private authority
	// backdating lets a machine whose clock is behind accept a new certificate.
	backdating = time.Hour
)

// Credential is a certificate with its private key.
type Credential struct {
	CertificatePEM, KeyPEM []byte

	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// KeyStorePEM returns the key and the certificate in one file, as ssl.keystore.location expects it.
func (c *Credential) KeyStorePEM() []byte { return slices.Concat(c.KeyPEM, c.CertificatePEM) }

// Authority issues certificates. It is safe for concurrent use.
type Authority struct{ *Credential }

// NewAuthority creates a self-signed authority that is valid for ten years.
func NewAuthority(name string) (Authority, error) {
	c, err := sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		NotBefore: time.Now().Add(-backdating), NotAfter: time.Now().Add(authorityLifetime),
	}, nil)
	return Authority{c}, err
}

// Request describes a certificate to issue.
type Request struct {
	// Name is the common name, so the certificate's principal is User:CN=Name.
	Name string
	// Hosts are the DNS names and IP addresses at which the owner is reached.
	Hosts []string
	// NotBefore and NotAfter default to an hour ago and to 825 days from now.
	NotBefore, NotAfter time.Time
}

// Issue creates a key and a certificate for it.
func (a Authority) Issue(r Request) (*Credential, error) {
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: r.Name}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		NotBefore:   cmp.Or(r.NotBefore, time.Now().Add(-backdating)),
		NotAfter:    cmp.Or(r.NotAfter, time.Now().Add(defaultLifetime-backdating)),
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, host)
		}
	}
	return sign(t, a.Credential)
}

// sign creates a key for the template and signs it. A nil issuer makes it self-signed.
func sign(template *x509.Certificate, issuer *Credential) (*Credential, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.BasicConstraintsValid = true
	c := &Credential{certificate: template, key: key}
	issuer = cmp.Or(issuer, c)
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.certificate, key.Public(), issuer.key)
	if err != nil {
		return nil, fmt.Errorf("certificate for %s: %w", template.Subject, err)
	}
	if c.certificate, err = x509.ParseCertificate(der); err != nil {
		return nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	c.CertificatePEM = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	c.KeyPEM = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	return c, nil
}
