package config

import (
	"maps"
	"slices"
	"strings"
)

// brokerPrefixes begin the names of the settings that brokers apply. A controller at most checks requests against some of them.
// broker.rack is missing, because deployments commonly give every node its zone.
var brokerPrefixes = []string{
	"auto.create.topics.", "balancer.", "compaction.", "compression.", "controlled.shutdown.", "cordoned.", "erasure.",
	"errors.deadletterqueue.", "fetch.", "follower.", "group.", "key.lookup.", "leader.replication.", "log.", "max.decompressed.",
	"max.incremental.", "message.", "num.recovery.", "num.replica.", "offset.", "offsets.", "producer.", "remote.", "replica.",
	"schema.registry.", "share.", "telemetry.", "transaction.", "transactional.",
}

// sharedPrefixes are the exceptions, on which a controller acts too. So it does on the replication factors of the internal topics.
var sharedPrefixes = []string{"compaction.coordination.replica.timeout.ms", "log.dir", "remote.log.delete.", "remote.log.storage."}

func isForBrokers(name string) bool {
	begins := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	shared := slices.ContainsFunc(sharedPrefixes, begins) || strings.HasSuffix(name, ".replication.factor")
	return slices.ContainsFunc(brokerPrefixes, begins) && !shared
}

// reportBrokerKeys lists the brokers' settings that a dedicated controller was given. They are no warnings, because many
// deployments give both roles the same settings, as the Helm chart does.
func (l *loader) reportBrokerKeys(c *Config) {
	if c.Node.Broker {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(l.layers.static)) {
		k := brokerKeys.byName[name]
		if k != nil && k.Acts && isForBrokers(name) && strings.TrimSpace(l.layers.static[name]) != orEmpty(k.Default) {
			l.report.ForBrokers = append(l.report.ForBrokers, Origin{Key: name, Where: l.where[name]})
		}
	}
}
