package revocation

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Extensions that narrow what a list covers.
const (
	oidDelta = "2.5.29.27"
	oidScope = "2.5.29.28"
)

// scope is the extension IssuingDistributionPoint.
type scope struct {
	Point       asn1.RawValue  `asn1:"optional,tag:0"`
	OnlyLeaves  bool           `asn1:"optional,tag:1"`
	OnlyIssuers bool           `asn1:"optional,tag:2"`
	OnlyReasons asn1.BitString `asn1:"optional,tag:3"`
}

// List is a certificate revocation list. It is safe for concurrent use.
// It uses a deprecated parser, because x509.ParseRevocationList refuses version 1, which `openssl ca -gencrl` writes unless lists
// are numbered.
type List struct {
	raw     *pkix.CertificateList
	issuer  string
	revoked map[string]bool // by serial number
	scope   scope
	// partial is set if the absence of a certificate from the list proves nothing.
	partial bool
	// signers caches the checks of the signature, by the issuer's public key. mu guards it.
	signers map[string]bool
	mu      sync.Mutex
}

// ParseLists reads one list in DER, or several in PEM.
func ParseLists(data []byte) (lists []*List, err error) {
	ders, begun := [][]byte{data}, bytes.Count(data, []byte("-----BEGIN X509 CRL"))
	if begun > 0 {
		ders = nil
		for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "X509 CRL" {
				ders = append(ders, block.Bytes)
			}
		}
	}
	if len(ders) < begun {
		return nil, errors.New("a revocation list in it is cut short")
	}
	for _, der := range ders {
		l, err := parseList(der)
		if err != nil {
			return nil, err
		}
		lists = append(lists, l)
	}
	return lists, nil
}

func parseList(der []byte) (*List, error) {
	raw, err := x509.ParseDERCRL(der) //nolint:staticcheck // see List
	if err != nil {
		return nil, errors.New("it is not a certificate revocation list in PEM or DER")
	}
	var issuer pkix.Name
	issuer.FillFromRDNSequence(&raw.TBSCertList.Issuer)
	l := &List{signers: map[string]bool{}, raw: raw, issuer: issuer.String(), revoked: map[string]bool{}}
	for _, entry := range raw.TBSCertList.RevokedCertificates {
		l.revoked[entry.SerialNumber.String()] = true
	}
	raw.TBSCertList.RevokedCertificates = nil // the signature covers the raw bytes
	for _, e := range raw.TBSCertList.Extensions {
		if e.Id.String() != oidScope {
			l.partial = l.partial || e.Critical || e.Id.String() == oidDelta
		} else if _, err := asn1.Unmarshal(e.Value, &l.scope); err != nil || l.scope.OnlyReasons.BitLength > 0 {
			l.partial = true
		}
	}
	return l, nil
}

func (l *List) signedBy(issuer *x509.Certificate) bool {
	if l.issuer != issuer.Subject.String() {
		return false
	}
	key := string(issuer.RawSubjectPublicKeyInfo)
	l.mu.Lock()
	defer l.mu.Unlock()
	signed, checked := l.signers[key]
	if !checked {
		signed = issuer.CheckCRLSignature(l.raw) == nil //nolint:staticcheck // see List
		l.signers[key] = signed
	}
	return signed
}

func (l *List) covers(c *x509.Certificate) bool {
	namesPoint := func(url string) bool { return bytes.Contains(l.scope.Point.Bytes, []byte(url)) }
	return !l.partial && (!l.scope.OnlyLeaves || !c.IsCA) && (!l.scope.OnlyIssuers || c.IsCA) &&
		(len(l.scope.Point.Bytes) == 0 || slices.ContainsFunc(c.CRLDistributionPoints, namesPoint))
}

func (l *List) issued() time.Time { return l.raw.TBSCertList.ThisUpdate }

func (l *List) expires() time.Time { return l.raw.TBSCertList.NextUpdate }

func (l *List) checkCurrent(now time.Time) error {
	if !l.expires().IsZero() && now.After(l.expires().Add(clockSkew)) {
		return fmt.Errorf("the revocation list of %q expired at %s", l.issuer, l.expires().UTC().Format(time.RFC3339))
	}
	return nil
}

// judge implements evidence for a list that c's issuer has signed.
func (l *List) judge(c *x509.Certificate, now time.Time) error {
	switch {
	case l.revoked[c.SerialNumber.String()]:
		return ErrRevoked
	case !l.covers(c):
		return fmt.Errorf("the revocation list of %q does not cover it", l.issuer)
	default:
		return l.checkCurrent(now)
	}
}
