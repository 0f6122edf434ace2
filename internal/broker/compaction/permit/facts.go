package permit

import (
	"math"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
)

// Needed reports whether the tombstones of a topic need a permit. Those of the coordinators' own topics do not, because their cleaning
// must not depend on the coordinators.
func Needed(img *metadata.Image, topic string) bool {
	return img.Policy().Permits && !model.IsInternalTopic(topic)
}

// Below returns the offset below which a record, which may be nil, lets a log lose tombstones. It takes the log's lock.
//
// Say that the leader of epoch 7 has permitted everything below 64, and that an unclean election then cuts the log to offset 60. A new
// tombstone at 62 is not the one that the groups were asked about. So a permit ends where the epoch that issued it ends in this log (G8).
func Below(record *metadata.Removal, log *partition.Partition) int64 {
	if record == nil || record.LeaderEpoch == model.NoEpoch {
		return 0
	}
	_, epochEnd := log.EpochEnd(record.LeaderEpoch)
	return coord.GroupRules{}.Released(record.Below, epochEnd)
}

// Requests returns the requests in a record, which may be nil, as far as they apply to a log (G8). It takes the log's lock.
func Requests(record *metadata.Removal, log *partition.Partition) coord.Requests {
	if record == nil || requestsIn(record) == (coord.Requests{}) {
		return coord.Requests{}
	}
	_, epochEnd := log.EpochEnd(record.LeaderEpoch)
	return requestsIn(record).Below(coord.GroupRules{}.Released(log.LogEndOffset(), epochEnd))
}

func requestsIn(record *metadata.Removal) coord.Requests {
	return coord.Requests{RemoveBelow: record.RemoveBelow, ErasedBelow: record.ErasedBelow}
}

// Tombstones describes the compacted part of a log, or of its tier.
type Tombstones struct {
	// Horizons are ranges of tombstones with their delete horizons. Runs are the same ranges with the ends of their readers' time, where
	// that is later. No tombstone lies below First.
	Horizons, Runs []coord.Run
	First          int64
	// Spans have their sizes, and LogBytes is that of the whole log. InTier is set if they describe a tier.
	Spans    []coord.Span
	LogBytes int64
	InTier   bool
	// CleanUpTo is the end of that part. Below CompactedBelow, every copy of the partition is compacted.
	CleanUpTo, CompactedBelow int64
	// LastData is the offset from which a tombstone waits for the next record.
	LastData int64
	// LastPassMs and Requests are those of coord.KeepFacts.
	LastPassMs int64
	Requests   coord.Requests
}

// KeepFacts returns what coord.Keep needs to know of the tombstones from an offset on.
func (t *Tombstones) KeepFacts(cfg *config.Topic, from int64) *coord.KeepFacts {
	return &coord.KeepFacts{
		Runs: t.Horizons, Spans: t.Spans, From: from, WholeSpans: t.InTier,
		RoomBytes:  coord.Room(int64(cfg.SegmentBytes), t.LogBytes),
		LastPassMs: t.LastPassMs, Requests: t.Requests,
		RetentionMs: cfg.DeleteRetention.Milliseconds(), HasMaxLag: cfg.MaxCompactionLag < math.MaxInt64,
		NamesGroups: len(cfg.HeldGroups) > 0, TimeoutMs: timeoutMs(cfg.HoldTimeout),
	}
}

func timeoutMs(timeout time.Duration) int64 {
	if timeout < 0 {
		return -1
	}
	return timeout.Milliseconds()
}

// limit returns the offset below which only time and the groups keep a tombstone. Above CompactedBelow, a group that begins after the
// coordinators' answer could still read the deleted value from some replica, so no answer about those offsets would hold (G3).
func (t *Tombstones) limit() int64 { return min(t.CompactedBelow, t.LastData) }

// Facts are what a decision takes from the metadata, the log and the clock.
type Facts struct {
	now    time.Time
	config *config.Topic
	// keepsRequests is set if a permit can store the requests of clients.
	keepsRequests bool
	// recorded is the partition's permit in the metadata, or nil. permitted is how far it applies to this log.
	recorded  *metadata.Removal
	permitted int64
	// untracked is set if tombstones may have been removed that no record tells of, as in a topic that is older than the permits.
	untracked bool
	logStart  int64
	// interval is compaction.coordination.interval.ms.
	interval time.Duration
}

// Gather reads the log's config after the caller has read the image, so the config is at least as new. A request names its image, and the
// controller refuses it if the configs have changed since. So a group that was just named cannot be overlooked (G6).
func Gather(img *metadata.Image, id model.PartitionID, log *partition.Partition, interval time.Duration, now time.Time) *Facts {
	recorded := img.Removal(id)
	untracked := img.Untracked(id.Topic)
	if recorded != nil {
		untracked = recorded.LeaderEpoch == model.NoEpoch
	}
	return &Facts{
		now: now, config: log.Config(), keepsRequests: img.KeepsRemovalRequests(),
		recorded: recorded, permitted: Below(recorded, log), untracked: untracked,
		logStart: log.LogStartOffset(), interval: interval,
	}
}

// NeedLeader is false for a partition that has nothing to record and never had. Most are like that, and so take no memory here.
func (f *Facts) NeedLeader(t *Tombstones) bool {
	return len(t.Runs) > 0 || f.recorded != nil || f.untracked || f.logStart > 0
}

// floor returns the offset below which nothing is left to decide. Retention and DeleteRecords do not wait for groups.
func (f *Facts) floor() int64 { return max(f.permitted, f.logStart) }

// sooner returns the earlier of two times in the future. next is zero if there is none yet, and at does not count if it has come.
func (f *Facts) sooner(next, at time.Time) time.Time {
	if at.After(f.now) && (next.IsZero() || at.Before(next)) {
		return at
	}
	return next
}
