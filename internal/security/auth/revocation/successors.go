package revocation

import (
	"crypto/x509"
	"fmt"
	"slices"
	"sync"
)

// maxIssuers bounds the authorities that a Checker remembers.
const maxIssuers = 1000

// issuers holds the authorities of the chains that were checked. A trust store need not have the intermediate ones.
type issuers struct {
	mu   sync.Mutex
	seen []*x509.Certificate
}

func (s *issuers) add(authorities []*x509.Certificate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range authorities {
		if len(s.seen) < maxIssuers && !slices.ContainsFunc(s.seen, c.Equal) {
			s.seen = append(s.seen, c)
		}
	}
}

func (s *issuers) all() []*x509.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.seen)
}

// CheckSuccessors returns an error if an authority would lose its list while next has one that no known authority has
// signed (revocation.V5). Such a list alone is no error, because it may be of an intermediate authority that no peer has shown.
func (k *Checker) CheckSuccessors(next []*List, trusted []*x509.Certificate) error {
	known := slices.Concat(trusted, k.issuers.all())
	unverified := slices.IndexFunc(next, func(l *List) bool { return !slices.ContainsFunc(known, l.signedBy) })
	if unverified < 0 {
		return nil
	}
	for _, issuer := range known {
		signed := func(l *List) bool { return l.signedBy(issuer) }
		if slices.ContainsFunc(*k.lists.Load(), signed) && !slices.ContainsFunc(next, signed) {
			return fmt.Errorf("no trusted authority has signed the list that names %q, and the valid list of %q is gone: "+
				"put a list of that authority back, or restart the node to go on without one", next[unverified].issuer, issuer.Subject)
		}
	}
	return nil
}
