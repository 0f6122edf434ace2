package kerberos

import (
	"crypto/sha256"
	"errors"
	"sync"
	"time"
)

const (
	// replayWindow is the longest time for which one authenticator passes the check of the clocks.
	replayWindow = 2 * maxClockSkew
	// maxAuthenticators bounds the logins of one window, at about 40 bytes each. Only valid tickets count.
	maxAuthenticators = 1 << 20
)

// ReplayCache remembers accepted authenticators for at least replayWindow (kerberos.K2). The zero value is ready, and it is safe for
// concurrent use. The library's cache is global, unbounded, and owns a goroutine that never ends.
type ReplayCache struct {
	mu                sync.Mutex
	rotated           time.Time
	current, previous map[[16]byte]bool
}

func (c *ReplayCache) add(authenticator []byte, now time.Time) error {
	digest := sha256.Sum256(authenticator)
	key := [16]byte(digest[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.rotated) > replayWindow {
		c.rotated, c.previous, c.current = now, c.current, map[[16]byte]bool{}
	}
	switch {
	case c.current[key] || c.previous[key]:
		return errors.New("the authenticator was used before")
	case len(c.current) >= maxAuthenticators:
		return errors.New("more than a million Kerberos logins arrived within ten minutes")
	}
	c.current[key] = true
	return nil
}
