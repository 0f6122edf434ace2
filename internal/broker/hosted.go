package broker

import (
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction"
	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/internal/broker/repair"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/broker/tiered"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
)

// hosted joins one replica with the features that use its log. It has no lock of its own. It is the replica's Host, so this file lists
// who hears of a new role and of a change of the log.
type hosted struct {
	replica.Replica
	b     *Broker
	topic *hostedTopic
	// compaction is nil if the log could not be opened.
	compaction *compaction.Replica
	tier       tiered.Replica
	damage     *repair.Log
	erasure    erasureState
	filter     readfilter.Filter
	// consumers are the clients that read a compacted log from its start.
	consumers clients.Partition
	// consumedUntil is 0 unless a consumer has read this replica as a follower; see HasConsumers.
	consumedUntil atomic.Int64
	// catchUpTo is replication.LogChange.CatchUpTo of the last change.
	catchUpTo atomic.Int64
	// throttled is nil until the topic has a list of throttled replicas (throttle.go).
	throttled atomic.Pointer[throttledSides]
}

// newHosted returns a replica without a log or a role.
func newHosted(b *Broker, h *hostedTopic, partition int32) *hosted {
	r := &hosted{b: b, topic: h}
	r.Init(&b.shared, r, model.TopicPartition{Topic: h.name, Partition: partition})
	r.tier.Init(b.tiered, &r.Replica, tierHost{r})
	r.damage = b.repairs.NewLog(r.Name, repairedReplica{r})
	return r
}

// Moved implements replica.Host. It is the only list of who hears that a log has moved. The replica wakes its readers by itself.
func (r *hosted) Moved(m replica.Move) {
	if m.Any(replica.Committed) {
		r.Stored.HighWatermarkChanged() // After a restart, consumers get no further than the saved one until the followers are back.
		r.compaction.Committed()        // A pass may have waited for these records.
	}
	if m.Any(replica.Rolled) {
		r.compaction.Grown() // Only sealed segments are compacted.
	}
	if m.Any(replica.Truncated) {
		r.compaction.Truncated() // No pass has seen the records that will take these offsets.
	}
	if m.Any(replica.Truncated | replica.Start | replica.Segments) {
		r.Stored.BoundsChanged() // After a crash, an old checkpoint would bring deleted records back, or vouch for torn ones.
	}
	if m.Any(replica.Start | replica.Segments | replica.Maintained) {
		r.compaction.Check() // Values below a new start may be due for a pass, and groups may have missed tombstones.
	}
	r.tier.Moved(m)
}

// RoleChangedLocked implements replica.Host.
func (r *hosted) RoleChangedLocked(c replica.RoleChange) {
	r.tier.RoleChangedLocked(c)
	if c.Elected() && r.Log() != nil {
		r.reportDoubtfulEnd() // What this log lacks is lost from now on.
	}
	if c.Source && c.State.LeaderEpoch > 0 {
		r.consumers.ExpectStrangers(time.Now().UnixMilli()) // Consumers may come here in the middle of a read that another broker has seen begin.
	}
}

// MayWriteLocked implements replica.Host.
func (r *hosted) MayWriteLocked(w replica.Writer) error { return r.tier.MayWriteLocked(w) }

// Report implements replica.Host. The controller gets the Location.
func (r *hosted) Report() { r.b.registration.ReportDirs(r) }

// HasTier implements replica.Host.
func (r *hosted) HasTier() bool { return r.tier.Partition() != nil }

// CompactedBelow implements replica.Host.
func (r *hosted) CompactedBelow() int64 {
	progress, _ := r.compaction.Offsets()
	return progress.CleanUpTo
}

// retire ends the replica's role for good and fails the requests that wait on it. The log stays open.
func (r *hosted) retire() {
	r.Retire()
	r.b.o.Clients.Forget(&r.consumers)
}
