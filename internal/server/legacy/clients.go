package legacy

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

const (
	// maxLegacyClients and maxLegacyLabel bound the series of the metric and their labels in bytes, because clients
	// choose their ids.
	maxLegacyClients = 1000
	maxLegacyLabel   = 200
	// otherClients replaces user and client id beyond maxLegacyClients.
	otherClients = "(other)"
	// legacyClientExpiry is how long a silent client is remembered.
	legacyClientExpiry = 24 * time.Hour
)

// legacyClient is one client's use of one legacy version.
type legacyClient struct {
	key, version   int16
	user, clientID string
}

// Count records a request of a legacy version. It returns the client for the log, and whether it is a new one.
func (l *Converter) Count(key, version int16, user, clientID string) (fields []zap.Field, first bool) {
	label := func(s string) string {
		if len(s) > maxLegacyLabel {
			s = s[:maxLegacyLabel] + "…"
		}
		return strings.ToValidUTF8(s, "\uFFFD") // Prometheus refuses other labels
	}
	c := legacyClient{key, version, label(user), label(clientID)}
	return []zap.Field{
		zap.String("api", kmsg.NameForKey(key)), zap.Int16("version", version),
		zap.String("user", c.user), zap.String("client_id", c.clientID),
	}, l.clients.count(c, time.Now())
}

type legacyUse struct {
	requests int64
	last     time.Time
}

// legacyClients counts legacy requests by client. The zero value is ready, and safe for concurrent use.
type legacyClients struct {
	mu   sync.Mutex
	uses map[legacyClient]legacyUse
}

// count adds a request, and reports whether it begins a new series.
func (l *legacyClients) count(c legacyClient, now time.Time) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.uses == nil {
		l.uses = map[legacyClient]legacyUse{}
	}
	if _, known := l.uses[c]; !known && len(l.uses) >= maxLegacyClients {
		c.user, c.clientID = otherClients, otherClients
	}
	before := l.uses[c].requests
	l.uses[c] = legacyUse{before + 1, now}
	return before == 0
}

// active forgets the expired clients and returns the others.
func (l *legacyClients) active(now time.Time) map[legacyClient]legacyUse {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.uses, func(_ legacyClient, u legacyUse) bool { return now.Sub(u.last) > legacyClientExpiry })
	return maps.Clone(l.uses)
}
