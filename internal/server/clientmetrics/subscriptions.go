package clientmetrics

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

// Client is the sender of a request.
type Client struct {
	// Instance is the id that a client keeps for its life, at all brokers.
	Instance model.UUID
	// ID is its client.id, and User its principal.
	ID, User                      string
	SoftwareName, SoftwareVersion string
	// Host and Port are its end of the connection.
	Host, Port string
}

// property returns the value that a subscription's match compares.
func (c *Client) property(name string) string {
	switch name {
	case "client_instance_id":
		return c.Instance.String()
	case "client_id":
		return c.ID
	case "client_software_name":
		return c.SoftwareName
	case "client_software_version":
		return c.SoftwareVersion
	case "client_source_address":
		return c.Host
	case "client_source_port":
		return c.Port
	}
	return ""
}

func (c *Client) matches(s *config.ClientMetrics) bool {
	for name, pattern := range s.Match {
		if !pattern.MatchString(c.property(name)) {
			return false
		}
	}
	return true
}

// Subscription is what all subscriptions together ask of one client.
type Subscription struct {
	// ID changes with the other fields. Every broker computes the same, so a client can push to any.
	ID int32
	// Prefixes is sorted. It is empty for no metrics, and holds only allMetrics for all.
	Prefixes []string
	Interval time.Duration
}

const (
	allMetrics = "*"
	// idleInterval is how often a client that sends nothing asks again.
	idleInterval = 5 * time.Minute
)

func (s *Subscription) includes(metric string) bool {
	return slices.ContainsFunc(s.Prefixes, func(p string) bool { return p == allMetrics || strings.HasPrefix(metric, p) })
}

// Subscribed reports whether the cluster has any subscription.
func Subscribed(img *metadata.Image) bool {
	for range img.ConfigsOf(metadata.ResourceClientMetrics) {
		return true
	}
	return false
}

// Subscription returns what a client is to push: the metrics of all subscriptions that match it, at the shortest interval.
func (r *Receiver) Subscription(img *metadata.Image, c *Client) Subscription {
	out := Subscription{Prefixes: []string{}}
	for _, s := range r.parsed.of(img, r.log) {
		if !c.matches(s) {
			continue
		}
		out.Prefixes = append(out.Prefixes, s.Prefixes...)
		if out.Interval == 0 || s.Interval < out.Interval {
			out.Interval = s.Interval
		}
	}
	if out.Interval == 0 {
		out.Interval = idleInterval
	}
	lists.Sort(out.Prefixes)
	out.Prefixes = slices.Compact(out.Prefixes)
	if slices.Contains(out.Prefixes, allMetrics) {
		out.Prefixes = []string{allMetrics}
	}
	out.ID = int32(crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %d %s", out.Prefixes, out.Interval, c.Instance)))
	return out
}

// parsedSubscriptions saves compiling the patterns for every request.
type parsedSubscriptions struct {
	mu     sync.Mutex
	values map[string]map[string]string
	list   []*config.ClientMetrics
}

// of returns the subscriptions of an image. The result must not be modified.
func (p *parsedSubscriptions) of(img *metadata.Image, log *zap.Logger) []*config.ClientMetrics {
	values := maps.Collect(img.ConfigsOf(metadata.ResourceClientMetrics))
	p.mu.Lock()
	defer p.mu.Unlock()
	if maps.EqualFunc(values, p.values, maps.Equal) {
		return p.list
	}
	p.values, p.list = values, nil
	for name := range values {
		s, err := config.ParseClientMetrics(values[name])
		if err != nil { // Apache Kafka may have stored a pattern that only Java understands
			log.Warn("a subscription to client metrics is not used", zap.String("name", name), zap.Error(err))
			continue
		}
		p.list = append(p.list, s)
	}
	return p.list
}
