package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

// verifyChain checks that the trust store accepts a chain, leaf first, for one usage.
func (st *stores) verifyChain(chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	_, err := st.chains(chain, usage)
	return err
}

// chains is verifyChain that returns the paths from the leaf to a trusted certificate.
func (st *stores) chains(chain []*x509.Certificate, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	chains, err := chain[0].Verify(x509.VerifyOptions{Roots: st.roots, Intermediates: poolOf(chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage}})
	if err != nil && len(st.trusted) > 0 && len(chain) <= maxPSSChain && slices.ContainsFunc(chain, hasUnknownSignature) {
		chains, err = chainsWithPSS(chain, st.trusted, usage)
	}
	if err != nil {
		trust := cmp.Or(st.from.trust.name, "the system's trust store (ssl.truststore.location is not set)")
		return nil, fmt.Errorf("%s rejects the certificate %q, issued by %q: %w", trust, subjectOf(chain[0]), chain[0].Issuer, err)
	}
	return chains, nil
}

// verifyHost checks that a certificate is for host. Like Java and unlike Go, it falls back to the common name if the
// certificate has no DNS name. Many Kafka installations have such certificates.
func verifyHost(c *x509.Certificate, host string) error {
	names := &x509.Certificate{DNSNames: c.DNSNames, IPAddresses: c.IPAddresses}
	if len(names.DNSNames) == 0 {
		names.DNSNames = []string{c.Subject.CommonName}
	}
	if names.VerifyHostname(host) != nil {
		return fmt.Errorf("the certificate is for %q, not for %s: add that host to its subject alternative names,"+
			" or set ssl.endpoint.identification.algorithm to an empty value", strings.Join(alternativeNames(names), ", "), host)
	}
	return nil
}

func alternativeNames(c *x509.Certificate) []string {
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	return names
}

// checkDates returns an error if one of the own certificates is not valid now.
func (st *stores) checkDates() error {
	now := time.Now()
	show := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	for _, k := range st.keys {
		switch c := k.Leaf; {
		case now.After(c.NotAfter):
			return fmt.Errorf("%s: the certificate %q expired at %s: renew it, or correct this machine's clock", st.from.keys.name, subjectOf(c), show(c.NotAfter))
		case now.Before(c.NotBefore):
			return fmt.Errorf("%s: the certificate %q is not valid before %s: wait, or correct this machine's clock", st.from.keys.name, subjectOf(c), show(c.NotBefore))
		}
	}
	return nil
}

// checkAccepts returns an error unless a node with the stores st accepts a node with the stores other.
func (st *stores) checkAccepts(other *stores, clientAuth tls.ClientAuthType) error {
	chain, err := x509.ParseCertificates(slices.Concat(other.keys[0].Certificate...))
	if err != nil {
		return err
	}
	if err := st.verifyChain(chain, x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("nodes could not connect to each other: %w; the trust store must hold the issuer of every node's certificate", err)
	}
	if clientAuth == tls.NoClientCert {
		return nil
	}
	if err := st.verifyChain(chain, x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("nodes could not connect to each other: %w; with ssl.client.auth it needs the extended key usage clientAuth", err)
	}
	return nil
}

// checkSameIdentity enforces tlsconfig.T2. The errors begin with Kafka's words.
func (p *policy) checkSameIdentity(old, next *stores) error {
	// A dynamic config that is refused is not stored, so a restart alone would bring the old store back.
	const restart = "restart the node with the new store in the place of the old one"
	if len(old.keys) != len(next.keys) {
		return fmt.Errorf("%s: existing store contains %d entries, new store contains %d entries; %s",
			"Keystore entries do not match", len(old.keys), len(next.keys), restart)
	}
	for i := range old.keys {
		was, is := old.keys[i].Leaf, next.keys[i].Leaf
		if !p.allowDNChanges && subjectOf(was) != subjectOf(is) {
			return fmt.Errorf("%s: Keystore DistinguishedName does not match: existing=%q, new=%q; %s, or run it with ssl.allow.dn.changes=true",
				next.from.keys.name, subjectOf(was), subjectOf(is), restart)
		}
		kept := alternativeNames(is)
		lost := slices.DeleteFunc(alternativeNames(was), func(name string) bool { return slices.Contains(kept, name) })
		if !p.allowSANChanges && len(lost) > 0 {
			return fmt.Errorf("%s: Keystore SubjectAltNames do not match: the new certificate lacks %q; %s, or run it with ssl.allow.san.changes=true",
				next.from.keys.name, lost, restart)
		}
	}
	return nil
}
