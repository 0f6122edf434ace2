package config

import (
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
)

// build turns the collected settings into a Config. It returns nil if it adds to l.problems.
func (l *loader) build() *Config {
	c := &Config{cached: new(atomic.Value), syncing: new(atomic.Value)}
	l.checkValues()
	l.linkIDs()
	l.chooseDefaults()
	c.layers = l.layers
	if err := setFields(c, brokerKeys, c.value); err != nil {
		l.problem("", err.Error(), "")
		return nil
	}
	l.buildNode(c)
	l.buildTopicPolicy(c)
	l.warnOfControllerKeys(c)
	l.reportBrokerKeys(c)
	l.checkRules(c)
	l.checkTLS(c)
	l.checkSignOn(c)
	l.checkProxies(c)
	if len(l.problems) > 0 {
		return nil
	}
	c.clampExtremes()
	c.scaleToCores(runtime.GOMAXPROCS(0))
	c.Cleaner.DedupeBufferGrows = c.hasDefault("log.cleaner.dedupe.buffer.size")
	c.Cleaner.RebuildsWhenCheaper = c.hasDefault("compaction.coordination.replica.timeout.ms")
	c.Replication.FetchSizeGrows = c.hasDefault("replica.fetch.max.bytes")
	t, err := c.buildTopic(nil)
	if err != nil {
		l.problem("", err.Error(), "")
		return nil
	}
	c.topic = t
	return c
}

// value returns the parsed effective value of a broker key.
func (c *Config) value(name string) (value, error) {
	text, _ := c.layers.effective(name)
	return parseValue(brokerKeys.byName[name], text)
}

// Value returns the effective text of a broker key, or nil if it is null or not set. Sensitive values are returned in
// clear text, so the result must not go into a response or a log.
func (c *Config) Value(name string) *string {
	text, _ := c.layers.effective(name)
	return text
}

// IsGiven reports whether a file, the environment or an override sets a broker key.
func (c *Config) IsGiven(name string) bool {
	_, ok := c.layers.static[name]
	return ok
}

// ListenerValue returns the value of a key for one listener: listener.name.NAME.KEY when that is given, else KEY.
func (c *Config) ListenerValue(listener, key string) *string {
	if v := c.Value(listenerPrefix + strings.ToLower(listener) + "." + key); v != nil {
		return v
	}
	return c.Value(key)
}

// Keys for ListenerLimit.
const (
	MaxConnections  = "max.connections"
	MaxCreationRate = "max.connection.creation.rate"
)

// ListenerLimit returns the value of MaxConnections or MaxCreationRate for one listener: its own,
// listener.name.NAME.KEY, or the broker's.
func (c *Config) ListenerLimit(listener, key string) int32 {
	text := c.ListenerValue(listener, key)
	v, err := parseValue(brokerKeys.byName[key], text)
	if err != nil || v.null {
		return math.MaxInt32 // Load and WithDynamic let no such value in
	}
	return int32(v.num)
}

// checkValues reports and removes every invalid static value. The rules between keys then see the default instead, so one
// run reports all problems.
func (l *loader) checkValues() {
	l.bad = map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(l.layers.static)) {
		k := lookupBrokerKey(name)
		if k == nil {
			continue
		}
		text := l.layers.static[name]
		if _, err := parseValue(k, &text); err != nil {
			l.problem(name, strings.ReplaceAll(err.Error(), "configuration "+k.Name, "configuration "+name), k.Allowed())
			delete(l.layers.static, name)
			l.bad[name] = true
		}
	}
}

// linkIDs makes node.id and broker.id the same thing, as Kafka does.
func (l *loader) linkIDs() {
	node, hasNode := l.layers.static["node.id"]
	broker, hasBroker := l.layers.static["broker.id"]
	switch {
	case hasNode && hasBroker && strings.TrimSpace(node) != strings.TrimSpace(broker):
		l.problem("node.id", "`node.id` and `broker.id` must be set to the same value. `broker.id` is deprecated, please use"+
			" `node.id` instead.", "")
	case hasNode:
		l.set("broker.id", node, l.where["node.id"])
	case hasBroker:
		l.set("node.id", broker, l.where["broker.id"])
	case l.bad["broker.id"]:
		l.bad["node.id"] = true
	}
}

const (
	// localListener is the default of a node without any configuration. openListener is the default of a configured node.
	localListener = "PLAINTEXT://localhost:9092"
	openListener  = "PLAINTEXT://:9092"
	// defaultController is the default name of the controller listener.
	defaultController = "CONTROLLER"
)

// chosenDefaults are kbroker's defaults for keys that Kafka requires, or whose Kafka default opens all addresses.
var chosenDefaults = map[string]string{
	"process.roles": "broker,controller", "node.id": "1", "broker.id": "1", "listeners": localListener,
	"controller.listener.names": defaultController,
}

// chooseDefaults fills in roles, id and listeners. A node without any configuration listens on this machine only. A
// configured node opens all addresses, as Kafka does.
func (l *loader) chooseDefaults() {
	if l.layers.defaults != nil {
		return // WithDynamic starts from what Load chose
	}
	given := func(key string) bool { _, ok := l.layers.static[key]; return ok }
	d := maps.Clone(chosenDefaults)
	maps.DeleteFunc(d, func(key, _ string) bool { return given(key) })
	if !given("listeners") && l.configured {
		d["listeners"] = openListener
	}
	if !given("node.id") && !l.bad["node.id"] && (given("controller.quorum.voters") || given("controller.quorum.bootstrap.servers")) {
		l.problem("node.id", "must be set on a node of a larger cluster", "0 or greater, unique in the cluster")
	}
	if skip := "follower.fetch.last.tiered.offset.enable"; given(tierURLKey) && !given(skip) {
		d[skip] = "true" // replicas share the tier, so a new one need not copy it
	}
	l.layers.defaults = d
}
