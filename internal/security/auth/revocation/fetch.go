package revocation

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ocsp"
)

const (
	// clockSkew is Java's tolerance for the dates of lists and answers.
	clockSkew       = 15 * time.Minute
	refreshInterval = 5 * time.Minute
	retryInterval   = 10 * time.Second
	fetchTimeout    = 3 * time.Second

	maxFetches     = 16
	maxListBytes   = 32 << 20
	maxAnswerBytes = 64 << 10
	maxLists       = 64
	maxAnswers     = 50_000
)

// evidence is a signed statement about the certificates of one issuer.
type evidence interface {
	// judge returns nil for a good certificate, ErrRevoked, or why it cannot tell.
	judge(c *x509.Certificate, now time.Time) error
	issued() time.Time
}

// fetched is immutable. It keeps the newest evidence when a later fetch fails (revocation.V2).
type fetched struct {
	evidence evidence // nil until a fetch has succeeded
	failure  error
	due      time.Time
}

func (f *fetched) judge(c *x509.Certificate) error {
	if f.evidence == nil {
		return f.failure
	}
	return f.evidence.judge(c, time.Now())
}

type cacheEntry struct {
	fetching chan struct{} // a lock that a waiter can give up on
	latest   atomic.Pointer[fetched]
}

// cache holds at most limit entries, and evicts at random.
type cache struct {
	limit   int
	mu      sync.Mutex
	entries map[string]*cacheEntry
}

func (c *cache) entry(key string) *cacheEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil {
		return e
	}
	for other := range c.entries {
		if len(c.entries) < c.limit {
			break
		}
		delete(c.entries, other)
	}
	e := &cacheEntry{fetching: make(chan struct{}, 1)}
	e.latest.Store(&fetched{failure: errors.New("its status has not been fetched in time")})
	c.entries[key] = e
	return e
}

// judge fetches new evidence if that is due. Meanwhile other callers go by the old evidence, or wait if it does not tell.
func (e *cacheEntry) judge(ctx context.Context, c *x509.Certificate, fetch func(context.Context) (evidence, error)) error {
	old := e.latest.Load()
	verdict := old.judge(c)
	if time.Now().Before(old.due) || ctx.Err() != nil || isKnown(verdict) && len(e.fetching) > 0 {
		return verdict
	}
	select {
	case e.fetching <- struct{}{}:
		defer func() { <-e.fetching }()
	case <-ctx.Done():
		return verdict
	}
	if newer := e.latest.Load(); newer != old {
		return newer.judge(c)
	}
	next := &fetched{evidence: old.evidence, due: time.Now().Add(retryInterval)}
	got, err := fetch(ctx)
	if next.failure = err; err == nil && (old.evidence == nil || !got.issued().Before(old.evidence.issued())) {
		next.evidence = got // plain HTTP lets anyone replay an older one
	}
	if err == nil && isKnown(next.judge(c)) {
		next.due = time.Now().Add(refreshInterval)
	}
	e.latest.Store(next)
	return next.judge(c)
}

// download gets a URL, or posts an OCSP request to it.
func (k *Checker) download(ctx context.Context, url string, ocspRequest []byte, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	if err := k.fetches.Acquire(ctx, 1); err != nil {
		return nil, fmt.Errorf("%s: too many fetches are under way: %w", url, err)
	}
	defer k.fetches.Release(1)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, bytes.NewReader(ocspRequest))
	if err != nil {
		return nil, err
	}
	if ocspRequest != nil {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/ocsp-request")
	}
	resp, err := k.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // the body has been read, or is not wanted
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers with HTTP status %d", url, resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if int64(len(body)) > limit {
		return nil, fmt.Errorf("%s sends more than %d bytes", url, limit)
	}
	return body, err
}

func (k *Checker) askDistributionPoint(ctx context.Context, url string, c, issuer *x509.Certificate) error {
	e := k.points.entry(url + string(issuer.RawSubjectPublicKeyInfo))
	return e.judge(ctx, c, func(ctx context.Context) (evidence, error) {
		body, err := k.download(ctx, url, nil, maxListBytes)
		if err != nil {
			return nil, err
		}
		lists, err := ParseLists(body)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", url, err)
		}
		if i := slices.IndexFunc(lists, func(l *List) bool { return l.signedBy(issuer) }); i >= 0 {
			return lists[i], nil
		}
		return nil, fmt.Errorf("its issuer has not signed the list at %s", url)
	})
}

func (k *Checker) askResponder(ctx context.Context, url string, c, issuer *x509.Certificate) error {
	e := k.answers.entry(c.SerialNumber.String() + " " + url + string(issuer.RawSubjectPublicKeyInfo))
	return e.judge(ctx, c, func(ctx context.Context) (evidence, error) {
		request, err := ocsp.CreateRequest(c, issuer, nil)
		if err != nil {
			return nil, err
		}
		body, err := k.download(ctx, url, request, maxAnswerBytes)
		if err != nil {
			return nil, err
		}
		r, err := ocsp.ParseResponseForCert(body, c, nil) // with an embedded certificate, it checks the signature against that
		if err == nil {
			err = checkResponder(r, issuer)
		}
		if err != nil {
			return nil, fmt.Errorf("OCSP responder %s: %w", url, err)
		}
		return answer{r.Status, r.ThisUpdate, r.NextUpdate}, nil
	})
}

// checkResponder enforces revocation.V1. The library would accept any certificate of the issuer as a responder, a revoked one too.
func checkResponder(r *ocsp.Response, issuer *x509.Certificate) error {
	switch signer := r.Certificate; {
	case signer == nil || signer.Equal(issuer):
		return r.CheckSignatureFrom(issuer)
	case !slices.Contains(signer.ExtKeyUsage, x509.ExtKeyUsageOCSPSigning) || time.Now().After(signer.NotAfter):
		return errors.New("its certificate has expired, or is not for signing OCSP answers")
	default:
		return signer.CheckSignatureFrom(issuer)
	}
}

// answer is the evidence of an OCSP responder.
type answer struct {
	status      int
	from, until time.Time
}

func (a answer) issued() time.Time { return a.from }

func (a answer) judge(_ *x509.Certificate, now time.Time) error {
	switch {
	case a.status == ocsp.Revoked:
		return ErrRevoked
	case a.status != ocsp.Good:
		return errors.New("the OCSP responder does not know it")
	case now.After(a.from.Add(clockSkew)) && now.After(a.until.Add(clockSkew)):
		return errors.New("the answer of the OCSP responder has expired")
	default:
		return nil
	}
}
