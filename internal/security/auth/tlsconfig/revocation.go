package tlsconfig

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/security/auth/revocation"
)

// revocationTimeout bounds all fetches for one handshake. It is shorter than the time that a login may take.
const revocationTimeout = 4 * time.Second

// revocations is the part of an Endpoint that checks for revoked certificates.
type revocations struct {
	checker   *revocation.Checker
	locations []string
	// loaded is the digest of the files in use. Endpoint.reloading guards it.
	loaded [sha256.Size]byte

	// mu guards open.
	mu   sync.Mutex
	open map[*openConnection]bool
}

func (r *revocations) watch(c *openConnection) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open[c] = true
}

// forget reports whether the connection was still watched.
func (r *revocations) forget(c *openConnection) (watched bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	watched = r.open[c]
	delete(r.open, c)
	return watched
}

func (r *revocations) watched() map[*openConnection]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.open)
}

type openConnection struct {
	chains [][]*x509.Certificate
	close  func(error)
}

// newRevocations returns nil if the settings ask for no checks.
func newRevocations(s Settings) (*revocations, error) {
	on := func(key string) bool { return strings.EqualFold(s.text(key), "true") }
	o := revocation.Options{
		DistributionPoints: on("ssl.crl.distribution.points.enable"), OCSP: on("ssl.ocsp.enable"),
		Responder: s.text("ssl.ocsp.responder.url"), LeafOnly: on("ssl.revocation.leaf.only"), Strict: on("ssl.revocation.strict"),
	}
	r := &revocations{checker: revocation.NewChecker(o), open: map[*openConnection]bool{}}
	for path := range strings.SplitSeq(s.text("ssl.crl.location"), ",") {
		if path = strings.TrimSpace(path); path != "" {
			r.locations = append(r.locations, path)
		}
	}
	if len(r.locations) == 0 && !o.DistributionPoints && !o.OCSP {
		return nil, nil
	}
	_, err := r.reload(nil)
	return r, err
}

// listFiles returns a file, or the files of a directory. It skips hidden ones, which Kubernetes and editors put there.
func listFiles(location string) (paths []string, err error) {
	if info, err := os.Stat(location); err != nil || !info.IsDir() {
		return []string{location}, err
	}
	entries, err := os.ReadDir(location)
	for _, e := range entries {
		if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			paths = append(paths, filepath.Join(location, e.Name()))
		}
	}
	if err == nil && len(paths) == 0 {
		err = errors.New("the directory has no files")
	}
	return paths, err
}

// reload replaces all lists, or none. trusted is the content of the trust store.
func (r *revocations) reload(trusted []*x509.Certificate) (changed bool, err error) {
	contents, digest := map[string][]byte{}, sha256.New()
	for _, location := range r.locations {
		paths, err := listFiles(location)
		for i := 0; err == nil && i < len(paths); i++ {
			contents[paths[i]], err = readFile(paths[i])
			digest.Write(contents[paths[i]])
		}
		if err != nil {
			return false, fmt.Errorf("ssl.crl.location %s: %w: check the path and its permissions", location, err)
		}
	}
	if bytes.Equal(digest.Sum(nil), r.loaded[:]) {
		return false, nil
	}
	var all []*revocation.List
	for _, path := range lists.SortedKeys(contents) { // the same files must give the same error
		lists, err := revocation.ParseLists(contents[path])
		if err != nil {
			return false, fmt.Errorf("ssl.crl.location %s: %w", path, err)
		}
		all = append(all, lists...)
	}
	if err := r.checker.CheckSuccessors(all, trusted); err != nil {
		return false, fmt.Errorf("ssl.crl.location %s: %w", strings.Join(r.locations, ","), err)
	}
	r.checker.SetLists(all)
	digest.Sum(r.loaded[:0])
	return true, nil
}

// ReloadRevocationLists reads the files of ssl.crl.location again. After an error the previous lists stay in use. It is
// separate from Reload, so that a broken key store cannot hold a revocation back.
func (e *Endpoint) ReloadRevocationLists() (changed bool, err error) {
	if e.revocations == nil {
		return false, nil
	}
	e.reloading.Lock()
	defer e.reloading.Unlock()
	return e.revocations.reload(e.current.Load().trusted)
}

func (e *Endpoint) checkRevocation(st *stores, chains [][]*x509.Certificate) error {
	if e.revocations == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), revocationTimeout)
	defer cancel()
	err, leaf := e.revocations.checker.Check(ctx, chains), chains[0][0]
	if !errors.Is(err, revocation.ErrRevoked) && e.nodesLackSource(st) &&
		bytes.Equal(leaf.RawIssuer, st.keys[0].Leaf.RawIssuer) && !e.revocations.checker.HasSource(leaf) {
		return nil
	}
	return err
}

// nodesLackSource reports whether nothing can tell the status of the certificate with which this node dials others. Its
// like are then admitted even by a strict check, or the nodes would lock each other out for good.
func (e *Endpoint) nodesLackSource(st *stores) bool {
	return e.role&Dials != 0 && len(st.keys) > 0 && !e.revocations.checker.HasSource(st.keys[0].Leaf)
}

// RevocationWarnings returns what keeps the revocation checks from being complete. It answers from memory.
func (e *Endpoint) RevocationWarnings() []string {
	switch {
	case e.revocations == nil && e.policy.strictRevocation:
		return []string{"ssl.revocation.strict has no effect, and revoked certificates are admitted: set ssl.crl.location"}
	case e.revocations == nil:
		return nil
	case e.nodesLackSource(e.current.Load()):
		return []string{"certificates like this node's own are not checked for revocation, because they name no " +
			"distribution point or responder: set ssl.crl.location"}
	default:
		return e.revocations.checker.Warnings()
	}
}

// CheckOwnRevocation returns an error if one of the own certificates is known to be revoked. It judges only those that the
// trust store accepts (revocation.V3).
func (e *Endpoint) CheckOwnRevocation(ctx context.Context) error {
	if e.revocations == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, revocationTimeout)
	defer cancel()
	st := e.current.Load()
	var own [][]*x509.Certificate
	for _, k := range st.keys {
		if chain, err := x509.ParseCertificates(slices.Concat(k.Certificate...)); err == nil {
			verified, _ := st.chains(chain, x509.ExtKeyUsageAny)
			own = append(own, verified...)
		}
	}
	return e.revocations.checker.CheckRevoked(ctx, own)
}

// Watch makes CloseRevoked call end if the peer of an established connection is revoked. The caller must call stop when
// the connection ends.
func (e *Endpoint) Watch(cs *tls.ConnectionState, end func(error)) (stop func()) {
	if e.revocations == nil || len(cs.PeerCertificates) == 0 {
		return func() {}
	}
	chains, _ := e.current.Load().chains(cs.PeerCertificates, x509.ExtKeyUsageAny) // the handshake has verified them
	c := &openConnection{chains, end}
	e.revocations.watch(c)
	return func() { e.revocations.forget(c) }
}

// CloseRevoked ends the watched connections whose peer is known to be revoked. An unknown status ends none.
func (e *Endpoint) CloseRevoked(ctx context.Context) (closed int) {
	if e.revocations == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, revocationTimeout)
	defer cancel()
	for c := range e.revocations.watched() {
		if err := e.revocations.checker.Check(ctx, c.chains); errors.Is(err, revocation.ErrRevoked) && e.revocations.forget(c) {
			c.close(err)
			closed++
		}
	}
	return closed
}
