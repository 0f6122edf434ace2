package revocation

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// ErrRevoked is in the chain of the error for a revoked certificate.
var ErrRevoked = errors.New("it is revoked")

func isKnown(verdict error) bool { return verdict == nil || errors.Is(verdict, ErrRevoked) }

const (
	// maxAddresses bounds the addresses of each kind that are tried for one certificate.
	maxAddresses = 3
	// unknownNotice is how long Warnings mentions a certificate of unknown status.
	unknownNotice = 5 * time.Minute
)

// Options says what a Checker consults besides its lists.
type Options struct {
	DistributionPoints, OCSP bool
	// Responder replaces the OCSP addresses of certificates, unless it is empty.
	Responder string
	// LeafOnly exempts intermediate authorities.
	LeafOnly bool
	// Strict refuses certificates of unknown status.
	Strict bool
}

// Checker checks chains. It is safe for concurrent use, and has no goroutine of its own.
type Checker struct {
	o               Options
	lists           atomic.Pointer[[]*List]
	points, answers cache
	client          http.Client
	fetches         *semaphore.Weighted
	lastUnknown     atomic.Pointer[unknown]
	issuers         issuers
}

type unknown struct {
	at  time.Time
	why string
}

// NewChecker returns a Checker without lists.
func NewChecker(o Options) *Checker {
	k := &Checker{
		o: o, fetches: semaphore.NewWeighted(maxFetches),
		points:  cache{limit: maxLists, entries: map[string]*cacheEntry{}},
		answers: cache{limit: maxAnswers, entries: map[string]*cacheEntry{}},
		client: http.Client{
			Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
			// A redirect is not signed, so it must not choose what the node contacts (revocation.V3).
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	k.SetLists(nil)
	return k
}

// SetLists replaces the lists that come from files.
func (k *Checker) SetLists(lists []*List) {
	k.lists.Store(&lists)
	k.lastUnknown.Store(nil)
}

// Check judges the verified chains of one certificate, each from the leaf to a trusted certificate. One revoked
// certificate in any chain refuses it. Once ctx has ended, Check goes by what it has fetched earlier.
func (k *Checker) Check(ctx context.Context, chains [][]*x509.Certificate) error {
	var doubt error
	known := false
	for _, chain := range chains {
		err := k.checkChain(ctx, chain)
		switch {
		case errors.Is(err, ErrRevoked):
			return err
		case err == nil:
			known = true
		default:
			doubt = err
		}
	}
	if known || doubt == nil {
		return nil
	}
	k.lastUnknown.Store(&unknown{time.Now(), doubt.Error()})
	if k.o.Strict {
		return doubt
	}
	return nil
}

// CheckRevoked is Check for the node's own certificate. It fails only for a revoked one, and reports no unknown status.
func (k *Checker) CheckRevoked(ctx context.Context, chains [][]*x509.Certificate) error {
	for _, chain := range chains {
		if err := k.checkChain(ctx, chain); errors.Is(err, ErrRevoked) {
			return err
		}
	}
	return nil
}

// checkChain begins at the top, so that the addresses below a revoked authority are never contacted.
func (k *Checker) checkChain(ctx context.Context, chain []*x509.Certificate) (doubt error) {
	k.issuers.add(chain[1:])
	for i := len(chain) - 2; i >= 0; i-- {
		if i > 0 && k.o.LeafOnly {
			continue
		}
		switch c, err := chain[i], k.judge(ctx, chain[i], chain[i+1]); {
		case errors.Is(err, ErrRevoked):
			return fmt.Errorf("the certificate %q with serial number %x: %w", c.Subject, c.SerialNumber, err)
		case err != nil:
			doubt = fmt.Errorf("the revocation status of a certificate issued by %q is unknown: %w", c.Issuer, err)
		}
	}
	return doubt
}

// judge asks the files, and then OCSP and the distribution points in Java's order, until one of these two knows.
func (k *Checker) judge(ctx context.Context, c, issuer *x509.Certificate) error {
	verdict := errors.New("no revocation list or responder covers it")
	weigh := func(err error) (known bool) {
		if verdict != nil || errors.Is(err, ErrRevoked) {
			verdict = err
		}
		return isKnown(err)
	}
	for _, l := range *k.lists.Load() {
		if l.signedBy(issuer) && weigh(l.judge(c, time.Now())) && verdict != nil {
			return verdict
		}
	}
	responders, points := k.addresses(c)
	for _, url := range responders {
		if weigh(k.askResponder(ctx, url, c, issuer)) {
			return verdict
		}
	}
	for _, url := range points {
		if weigh(k.askDistributionPoint(ctx, url, c, issuer)) {
			return verdict
		}
	}
	return verdict
}

func (k *Checker) addresses(c *x509.Certificate) (responders, points []string) {
	if k.o.OCSP {
		responders = c.OCSPServer[:min(len(c.OCSPServer), maxAddresses)]
	}
	if k.o.OCSP && k.o.Responder != "" {
		responders = []string{k.o.Responder}
	}
	if k.o.DistributionPoints {
		points = c.CRLDistributionPoints[:min(len(c.CRLDistributionPoints), maxAddresses)]
	}
	return responders, points
}

// HasSource reports whether there is any file or address to ask about a certificate.
func (k *Checker) HasSource(c *x509.Certificate) bool {
	responders, points := k.addresses(c)
	return len(*k.lists.Load())+len(responders)+len(points) > 0
}

// Warnings names the first expired list, and why a status was last unknown (revocation.V4). It answers from memory.
func (k *Checker) Warnings() (warnings []string) {
	consequence := "such certificates are admitted"
	if k.o.Strict {
		consequence = "such certificates are refused (ssl.revocation.strict)"
	}
	for _, l := range *k.lists.Load() {
		if err := l.checkCurrent(time.Now()); err != nil {
			warnings = append(warnings, err.Error()+": replace it in ssl.crl.location")
			break
		}
	}
	if u := k.lastUnknown.Load(); u != nil && time.Since(u.at) < unknownNotice {
		warnings = append(warnings, u.why+"; "+consequence+" until ssl.crl.location has a current list of that issuer")
	}
	return warnings
}
