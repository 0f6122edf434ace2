package web

import (
	"context"
	"crypto/subtle"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/console/signon"
	"github.com/kbroker/kbroker/internal/metadata/scram"
)

const (
	// maxSessions applies to passwords and to tokens separately, so that an operator still gets in when single sign-on is full.
	maxSessions            = 512
	maxApplicationSessions = 128
	// A session that has been idle for displaceAfter gives way in a full table. A visible page asks far more often.
	displaceAfter = 5 * time.Minute

	maxSessionsPerUser = 8
	sessionIdleTime    = 30 * time.Minute
	sessionLifetime    = 12 * time.Hour
	// applicationIdleTime is short, because each renewal of an OAuth token leaves a session behind.
	applicationIdleTime = 2 * time.Minute
)

// session is a login with its Kafka client. A console without a login has one session, whose token is empty.
type session struct {
	token string
	// user is empty for a typed OAuth token, whose principal only the brokers know.
	user string
	// owner is what maxSessionsPerUser counts by: the user, or else the OAuth token.
	owner    string
	login    sasl.Mechanism
	client   *kgo.Client
	cache    cache
	outcomes outcomes
	audit    atomic.Pointer[auditJob]
	// coordinators is used instead of client for the routes that ask coordinators.
	coordinators renewedClient
	// grant is nil unless the user has come through single sign-on.
	grant      *signon.Grant
	membership membership
	// brokers keeps its connections, or every lookup and every refresh of a page would log in at every broker.
	brokers *admin.LookupBrokers
	// application is set for a session of the lookup route, and lookups bounds its concurrent requests.
	application bool
	lookups     semaphore
	// verified is when a broker last accepted the login, in Unix milliseconds.
	verified atomic.Int64
	// credentials are those that the user had then. When they change, the login is checked again at once.
	credentials atomic.Pointer[[]scram.User]

	// ctx lasts as long as the session.
	ctx  context.Context
	end  context.CancelFunc
	idle *time.Timer
	// used is the time of the last request. The table's mutex guards it.
	used time.Time
}

func (s *session) limit() int {
	if s.application {
		return maxApplicationSessions
	}
	return maxSessions
}

func (s *session) hasPassword() bool { return s.grant == nil && s.user != "" }

// sharesLimitWith reports whether another session of the same table counts against this one's limit.
func (s *session) sharesLimitWith(o *session) bool {
	return o.ctx.Err() == nil && (s.application || s.hasPassword() == o.hasPassword())
}

func (s *session) idleTime() time.Duration {
	if s.application {
		return applicationIdleTime
	}
	return sessionIdleTime
}

// sessions is the table of open sessions. The zero value is empty.
type sessions struct {
	mu      sync.Mutex
	open    []*session // oldest first
	running sync.WaitGroup
}

// add starts a session that ends with ctx at the latest. A user's surplus session displaces that user's oldest, and
// another user's only if that is idle. The table closes the client of a session that it has accepted.
func (t *sessions) add(ctx context.Context, s *session) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	live := slices.DeleteFunc(slices.Clone(t.open), func(o *session) bool { return !s.sharesLimitWith(o) })
	own := slices.DeleteFunc(slices.Clone(live), func(o *session) bool { return o.owner != s.owner })
	switch {
	case ctx.Err() != nil:
		return errNotServing
	case len(own) >= maxSessionsPerUser:
		own[0].end()
	case len(live) >= s.limit():
		idlest := slices.MinFunc(live, func(a, b *session) int { return a.used.Compare(b.used) })
		if time.Since(idlest.used) < displaceAfter {
			return failf(http.StatusServiceUnavailable, "this broker has %d sessions in use: try again in a few minutes, "+
				"or have the logins spread over more brokers", len(live))
		}
		idlest.end()
	}
	s.used = time.Now()
	if s.application { // it shows its credentials with every request, so it need not log in again
		s.ctx, s.end = context.WithCancel(ctx)
	} else {
		s.ctx, s.end = context.WithTimeout(ctx, sessionLifetime)
	}
	s.idle = time.AfterFunc(s.idleTime(), s.end)
	s.brokers = admin.New(s.client).LookupBrokers()
	t.open = append(t.open, s)
	t.running.Go(func() {
		for loop.Sleep(s.ctx, renewInterval, nil) {
			s.coordinators.renew()
		}
		t.remove(s)
		s.coordinators.close()
		s.brokers.Close()
		s.client.Close()
	})
	return nil
}

func (t *sessions) remove(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.idle.Stop()
	t.open = slices.DeleteFunc(t.open, func(o *session) bool { return o == s })
}

// find returns the session of a token, or nil, and restarts its idle time.
func (t *sessions) find(token string) *session { return t.lookUp(token, true) }

// lookUp is find that restarts the idle time only if the session isUsed.
func (t *sessions) lookUp(token string, isUsed bool) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.open {
		if subtle.ConstantTimeCompare([]byte(s.token), []byte(token)) == 1 && s.ctx.Err() == nil {
			if isUsed {
				s.idle.Reset(s.idleTime())
				s.used = time.Now()
			}
			return s
		}
	}
	return nil
}

// close waits until all clients are closed. The context that was given to add must have ended.
func (t *sessions) close() {
	t.mu.Lock()
	t.open = nil
	t.mu.Unlock()
	t.running.Wait()
}
