package quota

import (
	"time"

	"github.com/kbroker/kbroker/internal/metadata"
)

// level is a form of entity: how it matches the user and the client id.
type level struct{ user, clientID metadata.QuotaMatch }

// precedence lists the levels from the most specific to the least (quota.Q2).
var precedence = [...]level{
	{metadata.QuotaNamed, metadata.QuotaNamed},
	{metadata.QuotaNamed, metadata.QuotaDefault},
	{metadata.QuotaNamed, metadata.QuotaAbsent},
	{metadata.QuotaDefault, metadata.QuotaNamed},
	{metadata.QuotaDefault, metadata.QuotaDefault},
	{metadata.QuotaDefault, metadata.QuotaAbsent},
	{metadata.QuotaAbsent, metadata.QuotaNamed},
	{metadata.QuotaAbsent, metadata.QuotaDefault},
}

// Client is the quotas of one user and client id, for the duration of a request. The zero value has none. Its methods return the
// throttle time in whole milliseconds, and 0 if the quota is not set or not exceeded. They are safe for concurrent use.
type Client struct {
	m              *Manager
	user, clientID string
	limits         metadata.QuotaLimits
	levels         [metadata.QuotaKeys]level // where each limit comes from
}

// Client looks up the quotas of a client. user is the name of its principal, without the type. A nil Manager enforces nothing.
func (m *Manager) Client(quotas metadata.Quotas, user, clientID string) Client {
	if m == nil || quotas.Len() == 0 {
		return Client{}
	}
	c := Client{m: m, user: user, clientID: clientID}
	for _, l := range precedence {
		for key, limit := range quotas.Of(c.entityAt(l)) {
			if c.limits[key] == 0 {
				c.limits[key], c.levels[key] = limit, l
			}
		}
	}
	return c
}

func (c *Client) entityAt(l level) (e metadata.QuotaEntity) {
	if e.User.Match = l.user; l.user == metadata.QuotaNamed {
		e.User.Name = c.user
	}
	if e.ClientID.Match = l.clientID; l.clientID == metadata.QuotaNamed {
		e.ClientID.Name = c.clientID
	}
	return e
}

// Limited reports whether any quota applies.
func (c *Client) Limited() bool { return c.limits != metadata.QuotaLimits{} }

// Has reports whether the quota with this key applies.
func (c *Client) Has(key metadata.QuotaKey) bool { return c.limits[key] > 0 }

func (c *Client) lockSensor(key metadata.QuotaKey, now time.Time) (*sensor, *shard) {
	l := c.levels[key]
	b := budget{sensorID: sensorID{key: key}, configured: c.entityAt(l), limit: c.limits[key]}
	if l.user != metadata.QuotaAbsent {
		b.entity.User = named(c.user)
	}
	if l.clientID != metadata.QuotaAbsent {
		b.entity.ClientID = named(c.clientID)
	}
	return c.m.lockSensor(b, now)
}

// RecordProduce counts a Produce request of the given size.
func (c *Client) RecordProduce(bytes int, now time.Time) time.Duration {
	return c.record(metadata.ProducerByteRate, float64(bytes), now)
}

// RecordFetch counts bytes that are sent in any case, and returns the throttle time. Withholding acquired records of a share group would
// use up their delivery attempts.
func (c *Client) RecordFetch(bytes int, now time.Time) time.Duration {
	return c.record(metadata.ConsumerByteRate, float64(bytes), now)
}

// RecordRequestTime counts the time that a handler has worked. The throttle time is at most one sample of the window, so that a pause
// of the broker does not block a client for long.
func (c *Client) RecordRequestTime(worked time.Duration, now time.Time) time.Duration {
	return c.record(metadata.RequestPercentage, worked.Seconds()*100, now)
}

func (c *Client) record(key metadata.QuotaKey, amount float64, now time.Time) time.Duration {
	if !c.Has(key) {
		return 0
	}
	s, sh := c.lockSensor(key, now)
	defer sh.Unlock()
	throttle := s.rate.record(c.m.clientWindow, amount, s.limit, now)
	if key == metadata.RequestPercentage {
		throttle = min(throttle, throttleOf(c.m.clientWindow.size))
	}
	s.count(amount, throttle)
	return throttle
}

// MaxFetchBytes lowers the size limit of a Fetch to what an otherwise idle client may get at once.
func (c *Client) MaxFetchBytes(wanted int32) int32 {
	if !c.Has(metadata.ConsumerByteRate) {
		return wanted
	}
	w := c.m.clientWindow
	return int32(min(float64(wanted), c.limits[metadata.ConsumerByteRate]*max(w.count-1, 1)*w.size))
}

// AdmitFetch decides whether records of the given size may be sent. Records that are not admitted do not count.
func (c *Client) AdmitFetch(bytes int, now time.Time) (throttle time.Duration, admit bool) {
	if !c.Has(metadata.ConsumerByteRate) {
		return 0, true
	}
	s, sh := c.lockSensor(metadata.ConsumerByteRate, now)
	defer sh.Unlock()
	return s.admit(c.m.clientWindow, float64(bytes), maxThrottle, now)
}

// admit records an amount if it fits the limit. It always admits into an empty window, because waiting would not make more room (quota.Q6).
func (s *sensor) admit(w window, amount float64, longest time.Duration, now time.Time) (throttle time.Duration, admitted bool) {
	empty := s.rate.total(w, now) == 0
	throttle = min(s.rate.record(w, amount, s.limit, now), longest)
	if admitted = throttle == 0 || empty; !admitted {
		s.rate.unrecord(amount)
		// The usual throttle time may outlast the usage that caused it. Consumers with large fetches would get half their quota.
		amount, throttle = 0, min(throttle, s.rate.untilEmpty(w, now))
	}
	s.count(amount, throttle)
	return throttle, admitted
}

// AdmitMutation counts partitions that are created or deleted (KIP-599). A strict client is refused while its bucket is overdrawn, and is
// otherwise not throttled. Other clients do not know the error for that, so they are always admitted and throttled afterwards.
func (c *Client) AdmitMutation(partitions int, strict bool, now time.Time) (throttle time.Duration, admit bool) {
	if !c.Has(metadata.ControllerMutationRate) {
		return 0, true
	}
	s, sh := c.lockSensor(metadata.ControllerMutationRate, now)
	defer sh.Unlock()
	if throttle = s.bucket.refill(c.m.mutationWindow, s.limit, now); strict && throttle > 0 {
		s.count(0, throttle)
		return throttle, false
	}
	if s.bucket.spent += float64(partitions); !strict {
		throttle = s.bucket.refill(c.m.mutationWindow, s.limit, now)
	}
	s.count(float64(partitions), throttle)
	return throttle, true
}
