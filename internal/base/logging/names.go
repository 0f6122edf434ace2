package logging

import "strings"

// Root is the logger whose level applies wherever no other is set.
const Root = "root"

// nodeComponent writes the lines of every logger that no other component claims.
const nodeComponent = "node"

// requestLogger writes a line for every request. As in Kafka it has a level of its own, so a root at DEBUG leaves it quiet.
const requestLogger = "kafka.request.logger"

// components lists the names that the parts of a node pass to zap's Named. Each also obeys the loggers of Apache Kafka that
// write about the same subject, so that runbooks for Kafka keep working.
var components = map[string][]string{
	nodeComponent: {"kafka.server.BrokerServer", "kafka.server.ControllerServer", "kafka.server.KafkaRaftServer"},
	"api":         {"kafka.server.KafkaApis", "kafka.server.ControllerApis", "kafka.server.KafkaRequestHandler"},
	"audit":       nil,
	"auth":        {"org.apache.kafka.common.security.authenticator", "org.apache.kafka.common.security.oauthbearer"},
	"authorizer":  {"kafka.authorizer.logger"},
	"balancer":    nil,
	"broker": {
		"state.change.logger", "kafka.server.ReplicaManager", "kafka.cluster.Partition", "kafka.cluster.Replica",
	},
	"cleaner":    {"kafka.log.LogCleaner", "org.apache.kafka.storage.internals.log.LogCleaner"},
	"console":    nil,
	"controller": {"state.change.logger", "kafka.controller", "org.apache.kafka.controller.QuorumController"},
	"groups":     {"kafka.coordinator.group", "org.apache.kafka.coordinator.group"},
	"handover":   nil,
	"liveness":   nil,
	"metadata":   {"kafka.server.metadata", "org.apache.kafka.image.loader.MetadataLoader"},
	"quorum":     {"kafka.raft", "org.apache.kafka.raft"},
	"quotas":     {"kafka.server.ClientQuotaManager"},
	"raft":       {"org.apache.kafka.raft.KafkaRaftClient"},
	"replication": {
		"kafka.server.ReplicaFetcherThread", "kafka.server.ReplicaFetcherManager",
	},
	"requests": {requestLogger, "kafka.network.RequestChannel$"},
	"server": {
		"kafka.network.SocketServer", "kafka.network.Processor", "org.apache.kafka.common.network.Selector",
	},
	"shares": {"kafka.server.share", "org.apache.kafka.coordinator.share"},
	"storage": {
		"kafka.log.LogManager", "kafka.log.UnifiedLog", "org.apache.kafka.storage.internals.log.UnifiedLog",
	},
	"tls":          {"org.apache.kafka.common.security.ssl"},
	"transactions": {"kafka.coordinator.transaction"},
}

// parentOf returns the name without its last element, or "" if it has only one.
func parentOf(name string) string { return name[:max(strings.LastIndexByte(name, '.'), 0)] }

// knownNames holds every name whose level can be set: the root, the components, and Kafka's loggers with their ancestors.
var knownNames = func() map[string]bool {
	known := map[string]bool{Root: true}
	for component, aliases := range components {
		known[component] = true
		for _, name := range aliases {
			for ; name != ""; name = parentOf(name) {
				known[name] = true
			}
		}
	}
	return known
}()

// Exists reports whether a logger of that name has a level.
func Exists(name string) bool { return knownNames[name] }
