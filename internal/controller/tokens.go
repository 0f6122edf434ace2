package controller

import (
	"crypto/sha256"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/metadata"
)

func (v *view) checkTokensEnabled() error {
	if v.cfg.DelegationTokenSecret() == "" {
		return refuse(kerr.DelegationTokenAuthDisabled, "delegation.token.secret.key is not set on controller %d", v.self.nodeID)
	}
	return nil
}

// periodWithin returns the milliseconds that a client gets: those it asked for, up to the limit, which is also the default.
func periodWithin(millis, limit int64) int64 {
	if millis <= 0 {
		return limit
	}
	return min(millis, limit)
}

// setTokenExpiry lets the token of an HMAC expire in so many milliseconds, or removes it if the period is negative.
func (v *view) setTokenExpiry(hmac []byte, period int64) (expiry int64, records []metadata.Record, err error) {
	if err := v.checkTokensEnabled(); err != nil {
		return 0, nil, err
	}
	t, now := v.tokens.find(v.img, v.cfg.DelegationTokenSecret(), hmac), v.now.UnixMilli()
	switch {
	case t == nil:
		return 0, nil, kerr.DelegationTokenNotFound
	case !t.RenewableBy(v.who.Principal):
		return 0, nil, kerr.DelegationTokenOwnerMismatch
	case period < 0:
		return now, []metadata.Record{&metadata.RemoveDelegationTokenRecord{ID: t.ID}}, nil
	case t.ExpiryTime < now:
		return 0, nil, kerr.DelegationTokenExpired
	}
	changed := *t
	changed.ExpiryTime = now + min(period, t.MaxTime-now)
	return changed.ExpiryTime, []metadata.Record{&metadata.DelegationTokenRecord{Token: changed}}, nil
}

// tokenSweepDue is the schedule of removeExpiredTokens.
func tokenSweepDue(v *view, last time.Time) time.Time {
	if v.img.DelegationTokenCount() == 0 {
		return time.Time{}
	}
	return last.Add(v.cfg.DelegationTokens.CheckInterval)
}

func (v *view) removeExpiredTokens() (records []metadata.Record) {
	for t := range v.img.DelegationTokens() {
		if t.ExpiryTime < v.now.UnixMilli() && !v.doubtfulClock {
			records = append(records, &metadata.RemoveDelegationTokenRecord{ID: t.ID})
		}
	}
	return records
}

// tokenIndex finds tokens by their HMAC, which the image does not hold. It is only a cache: every hit is checked against the
// image. The zero value is ready, and the secret must not change.
type tokenIndex struct {
	// ids is keyed by a digest of the HMAC, so that the time of a lookup reveals nothing about valid HMACs.
	ids     map[[sha256.Size]byte]string
	indexed map[string]bool
}

func (x *tokenIndex) find(img *metadata.Image, secret string, hmac []byte) *metadata.DelegationToken {
	digest := sha256.Sum256(hmac)
	if id, ok := x.ids[digest]; ok {
		return img.DelegationToken(id)
	}
	if x.ids == nil || len(x.ids) > 2*img.DelegationTokenCount() { // most entries belong to removed tokens
		*x = tokenIndex{map[[sha256.Size]byte]string{}, map[string]bool{}}
	}
	for t := range img.DelegationTokens() {
		if !x.indexed[t.ID] {
			x.ids[sha256.Sum256(t.HMAC(secret))], x.indexed[t.ID] = t.ID, true
		}
	}
	return img.DelegationToken(x.ids[digest])
}
