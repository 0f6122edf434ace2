package config

import (
	"maps"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// These are the names of one setting, for a topic and for a broker.
const flushMessagesKey, flushMessagesDefaultKey = "flush.messages", "log.flush.interval.messages"

// SyncingByDefault returns the configuration for a cluster that syncs every record unless somebody has opted out, by writing Kafka's
// default of flush.messages down. The default is described as 1 there, so that a program which copies configs does not opt out.
func (c *Config) SyncingByDefault() *Config {
	if known, ok := c.syncing.Load().(*Config); ok {
		return known
	}
	next := *c
	next.cached, next.syncing = new(atomic.Value), new(atomic.Value)
	next.layers.defaults = maps.Clone(c.layers.defaults)
	next.layers.defaults[flushMessagesDefaultKey] = "1"
	next.topic, _ = next.buildTopic(nil) // The same settings have passed before.
	c.syncing.CompareAndSwap(nil, &next)
	return c.syncing.Load().(*Config)
}

// resolveSyncs sets Synced. A cluster that has opted out behaves as Kafka does, whatever values its topics have. Elsewhere only
// Kafka's exact default opts a topic out, so a value such as 10000 from a template does not weaken it.
func (c *Config) resolveSyncs(t *Topic, overrides map[string]string) {
	_, byDefault := c.layers.defaults[flushMessagesDefaultKey]
	optedOut := t.FlushMessages == math.MaxInt64 || c.topicValue(nil, flushMessagesKey).num == math.MaxInt64
	t.Synced = t.FlushMessages == 1 || (byDefault && !optedOut)
	_, own := overrides[flushMessagesKey]
	if _, source := c.layers.effective(flushMessagesDefaultKey); !own && source == kmsg.ConfigSourceDefaultConfig {
		t.FlushMessages = math.MaxInt64 // Nobody has asked that acks=1 should wait.
	}
}

// SyncsByCount reports whether appends ask for syncs: all of them, or one in every FlushMessages records.
func (t *Topic) SyncsByCount() bool { return t.Synced || t.FlushMessages != math.MaxInt64 }
