package node

import (
	"time"

	"github.com/kbroker/kbroker/internal/broker/lookup"
	"github.com/kbroker/kbroker/internal/node/monitoring"
	"github.com/kbroker/kbroker/internal/server/fetchsession"
)

// monitorLimits watches the limits of docs/reference/limits.md that apply to something that accumulates.
func (n *Node) monitorLimits(sessions *fetchsession.Cache, lookups *lookup.Service) {
	const fullFetches = "further consumers send full Fetch requests, which cost more"
	liveSessions := func() fetchsession.Stats {
		sessions.Expire(time.Now())
		return sessions.Stats()
	}
	usage := n.broker.Usage()
	limits := monitoring.Limits{NodeID: n.o.Config.Node.ID, All: []monitoring.Limit{
		{
			Property: "group.coordinator.max.bytes", Usage: n.groups.Usage,
			Consequence: "it refuses new groups", Remedy: "delete unused groups with kbroker group delete",
		},
		{
			Property: "transaction.coordinator.max.bytes", Usage: n.txns.Usage,
			Consequence: "it refuses new transactional ids", Remedy: "reuse ids, lower transactional.id.expiration.ms",
		},
		{
			Property: "producer.id.max.count", Usage: usage.ProducerIDs, Largest: usage.MostProducerIDs,
			Consequence: "it refuses new producers in the partitions that have many, and a little above it new transactional ids",
			Remedy:      "reuse producers, lower producer.id.expiration.ms",
		},
		{
			Property:    "max.incremental.fetch.session.cache.slots",
			Usage:       func() (int64, int64) { return liveSessions().Sessions, int64(sessions.Slots) },
			Consequence: fullFetches, Remedy: "close unused consumers",
		},
		{
			Property:    "max.incremental.fetch.session.cache.partitions",
			Usage:       func() (int64, int64) { return liveSessions().Partitions, sessions.PartitionLimit() },
			Consequence: fullFetches, Remedy: "close unused consumers",
		},
		{Property: "log.tail.cache.bytes", Usage: usage.TailCache, Cache: true},
		{Property: "key.lookup.index.bytes", Usage: lookups.IndexUsage, Cache: true},
	}}
	n.problems.Add(limits.Problems)
	n.o.Registry.MustRegister(limits)
}
