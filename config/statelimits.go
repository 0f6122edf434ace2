package config

import "runtime/debug"

// The functions of this file resolve the limits on state that clients create. A setting of 0 stands for a default that lies above
// what large clusters need, or for a part of the process's memory limit if that is less. A broker also bounds their sum.

// The memory that one entry takes, in bytes.
const (
	ProducerIDBytes       = 200
	SessionPartitionBytes = 400
	sessionBytes          = 1500
)

// stateLimit returns set if it is positive. Otherwise it returns the default, or as many entries as fit into 1/part of the memory.
func stateLimit(set, fallback, part, entryBytes int64) int64 {
	if set > 0 {
		return set
	}
	return min(fallback, debug.SetMemoryLimit(-1)/part/entryBytes) // a negative value only reads the limit
}

// MaxStateBytes resolves group.coordinator.max.bytes.
func (g *Groups) MaxStateBytes() int64 { return stateLimit(g.StateBytes, 4<<30, 4, 1) }

// MaxStateBytes resolves transaction.coordinator.max.bytes. A third of the memory holds as many ids as Kafka's heap in the same container,
// and leaves room for as many again while the broker stands in for another.
func (t *Transactions) MaxStateBytes() int64 { return stateLimit(t.StateBytes, 2<<30, 3, 1) }

// MaxProducerIDs resolves producer.id.max.count. The ids may take half of the memory, because Kafka keeps them until its heap is full,
// and that is usually half of its container. With less, one application that leaks producers would lock others out sooner than there.
func (l *Log) MaxProducerIDs() int64 {
	return stateLimit(l.ProducerIDs, 10_000_000, 2, ProducerIDBytes)
}

// MaxFetchSessions resolves max.incremental.fetch.session.cache.slots. A setting of 0 turns sessions off, as in Kafka, so it is the
// absence of a setting that selects the large default.
func (c *Config) MaxFetchSessions() int {
	if !c.hasDefault("max.incremental.fetch.session.cache.slots") {
		return int(c.Sockets.FetchSessions)
	}
	return max(int(c.Sockets.FetchSessions), int(stateLimit(0, 100_000, 32, sessionBytes)))
}

// MaxSessionPartitions resolves max.incremental.fetch.session.cache.partitions.
func (s *Sockets) MaxSessionPartitions() int64 {
	return stateLimit(s.SessionPartitions, 5_000_000, 8, SessionPartitionBytes)
}

// MaxLookupIndexBytes resolves key.lookup.index.bytes.
func (l *Log) MaxLookupIndexBytes() int64 { return stateLimit(l.LookupIndexBytes, 256<<20, 16, 1) }

// MaxTailCacheBytes resolves log.tail.cache.bytes.
func (l *Log) MaxTailCacheBytes() int64 { return stateLimit(l.TailCacheBytes, 64<<20, 32, 1) }
