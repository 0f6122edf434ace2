package group

import (
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/classic"
	"github.com/kbroker/kbroker/internal/coordinator/group/consumer"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
	"github.com/kbroker/kbroker/internal/coordinator/group/share"
	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
)

// counters is shared by all shards of a coordinator. It is safe for concurrent use.
type counters struct {
	offsets        offsets.Stats
	classic        classic.Stats
	consumer       modern.Stats
	streams        modern.Stats
	share          modern.Stats
	unknownRecords atomic.Int64
}

// Stats is a snapshot of a Coordinator for telemetry.
type Stats struct {
	// Groups counts the classic groups by state.
	Groups map[classic.State]int64
	// Modern describes the groups whose coordinator assigns the work, by group type.
	Modern map[string]ModernStats
	// Offsets counts committed offsets. PendingOffsets counts those of open transactions.
	Offsets, PendingOffsets int64
	// Commits, Expirations and Deletions count offsets since the start. Rebalances counts assignments of classic groups.
	Commits, Expirations, Deletions, Rebalances int64
	// Bytes estimates the memory of the groups and offsets that count against MaxBytes; see coordinator.Memory.
	Bytes, MaxBytes int64
	// UnknownRecords counts the records that loads have skipped (group.G6).
	UnknownRecords int64
	// Runtime describes partitions, loads and queues.
	Runtime coordinator.Stats
}

// Stats returns a snapshot without waiting for any request.
func (c *Coordinator) Stats() Stats {
	o := &c.stats.offsets
	out := Stats{
		Groups:  map[classic.State]int64{},
		Modern:  map[string]ModernStats{consumer.Type: snapshot(&c.stats.consumer), streams.Type: snapshot(&c.stats.streams), share.Type: snapshot(&c.stats.share)},
		Offsets: o.Offsets.Load(), PendingOffsets: o.Pending.Load(),
		Commits: o.Commits.Load(), Expirations: o.Expirations.Load(), Deletions: o.Deletions.Load(),
		Rebalances: c.stats.classic.Rebalances.Load(), UnknownRecords: c.stats.unknownRecords.Load(), Runtime: c.rt.Stats(),
		Bytes: c.memory.Fullest(), MaxBytes: c.limit(),
	}
	for state := range c.stats.classic.Groups {
		out.Groups[classic.State(state)] = c.stats.classic.Groups[state].Load()
	}
	return out
}

// ModernStats is a snapshot of modern.Stats.
type ModernStats struct {
	Groups                         map[modern.State]int64
	Members, Assignments, Timeouts int64
}

func snapshot(s *modern.Stats) ModernStats {
	out := ModernStats{map[modern.State]int64{}, s.Members.Load(), s.Assignments.Load(), s.Timeouts.Load()}
	for state := range s.Groups {
		out.Groups[modern.State(state)] = s.Groups[state].Load()
	}
	return out
}
