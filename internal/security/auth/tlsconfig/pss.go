package tlsconfig

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
)

// crypto/x509 accepts an RSA-PSS signature only if its salt is as long as its hash. Java accepts any length, and OpenSSL 3.0
// uses the longest. This file checks such signatures itself, and leaves every other rule of a chain to crypto/x509.

const (
	oidRSAPSS = "1.2.840.113549.1.1.10"
	// maxPSSChain and maxPSSKeyBits bound the work that a peer can cause before it has authenticated.
	maxPSSChain   = 8
	maxPSSKeyBits = 8192
)

var pssHashes = map[string]crypto.Hash{
	"2.16.840.1.101.3.4.2.1": crypto.SHA256, "2.16.840.1.101.3.4.2.2": crypto.SHA384, "2.16.840.1.101.3.4.2.3": crypto.SHA512,
}

func hasUnknownSignature(c *x509.Certificate) bool {
	return c.SignatureAlgorithm == x509.UnknownSignatureAlgorithm
}

// signedWithPSS reports whether issuer has signed c with RSA-PSS and a salt of any length.
func signedWithPSS(c, issuer *x509.Certificate) bool {
	var outer struct {
		Signed    asn1.RawValue
		Algorithm pkix.AlgorithmIdentifier
	}
	var parameters struct {
		Hash pkix.AlgorithmIdentifier `asn1:"explicit,tag:0"`
	}
	key, isRSA := issuer.PublicKey.(*rsa.PublicKey)
	if !isRSA || key.N.BitLen() > maxPSSKeyBits || !bytes.Equal(c.RawIssuer, issuer.RawSubject) {
		return false
	}
	if _, err := asn1.Unmarshal(c.Raw, &outer); err != nil || outer.Algorithm.Algorithm.String() != oidRSAPSS {
		return false
	}
	_, err := asn1.Unmarshal(outer.Algorithm.Parameters.FullBytes, &parameters)
	hash, known := pssHashes[parameters.Hash.Algorithm.String()]
	if err != nil || !known {
		return false
	}
	digest := hash.New()
	digest.Write(c.RawTBSCertificate)
	return rsa.VerifyPSS(key, hash, digest.Sum(nil), c.Signature, nil) == nil
}

// chainsWithPSS verifies copies of the certificates, in which each link that holds is signed anew with a temporary key of
// its issuer's copy. It returns chains of the originals.
func chainsWithPSS(shown, trusted []*x509.Certificate, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	all := slices.Concat(shown, trusted)
	originals, keys := map[*x509.Certificate]*x509.Certificate{}, map[string]ed25519.PrivateKey{}
	keyOf := func(c *x509.Certificate) ed25519.PrivateKey {
		id := string(c.RawSubjectPublicKeyInfo)
		if keys[id] == nil {
			_, keys[id], _ = ed25519.GenerateKey(nil) // the system's source of randomness does not fail
		}
		return keys[id]
	}
	copies := make([]*x509.Certificate, len(all))
	for i, c := range all {
		twin := *c
		twin.PublicKeyAlgorithm, twin.PublicKey = x509.Ed25519, keyOf(c).Public()
		twin.SignatureAlgorithm, twin.Signature = x509.PureEd25519, nil
		for _, issuer := range all {
			linked := i < len(shown) && bytes.Equal(c.RawIssuer, issuer.RawSubject)
			if linked && (signedWithPSS(c, issuer) || c.CheckSignatureFrom(issuer) == nil) {
				twin.Signature = ed25519.Sign(keyOf(issuer), c.RawTBSCertificate)
				break
			}
		}
		copies[i], originals[&twin] = &twin, c
	}
	chains, err := copies[0].Verify(x509.VerifyOptions{
		Roots: poolOf(copies[len(shown):]), Intermediates: poolOf(copies[1:len(shown)]), KeyUsages: []x509.ExtKeyUsage{usage},
	})
	for _, chain := range chains {
		for i, twin := range chain {
			chain[i] = originals[twin]
		}
	}
	return chains, err
}
