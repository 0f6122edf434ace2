package replica

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/config"
)

// A copy of a record counts only once it is synced (replica.R3). A leader holds its high watermark back until then, and a follower
// delays its next fetch.
// A topic that has opted out is still synced after flush.messages records, and for transactions while the coordinators sync.

// syncState is what a replica remembers about its syncs.
type syncState struct {
	firstCopy firstCopy
	// answeredEnd is how far writes were answered before their sync.
	answeredEnd atomic.Int64
	// transactionSyncedAt is the Unix time when a transaction last needed a sync of a log that has opted out.
	transactionSyncedAt atomic.Int64
}

// countedEnd returns how far this copy counts: the log end, or the durable end if a sync is due. It reads the log end only once, because a
// second read could include unsynced records.
func (r *Replica) countedEnd() (end int64, due bool) {
	log := r.Log()
	end = log.LogEndOffset()
	limit, txnEnd := RecordsPerSync(log.Config()), r.syncedTransactionsEnd()
	if limit == math.MaxInt64 && txnEnd == 0 {
		return end, false
	}
	if synced := log.Durability().End(); synced < end && (end-synced >= limit || synced < txnEnd) {
		return synced, true
	}
	return end, false
}

// RecordsPerSync returns after how many records a log is synced. Only the opt-out lets flush.messages weaken the rule.
func RecordsPerSync(c *config.Topic) int64 {
	if c.Synced {
		return 1
	}
	return c.FlushMessages
}

// syncedTransactionsEnd returns the offset up to which the log must be synced for the sake of transactions.
func (r *Replica) syncedTransactionsEnd() int64 {
	if !r.shared.SyncsTransactions.Load() { // mutant: half-synced-transaction
		return 0
	}
	return max(r.Log().Durability().TransactionalEnd(), r.syncs.firstCopy.end.Load())
}

// flushAfterRoll has the sealed segment synced. If records were appended that need a sync, their writer asks for it at the end of its
// request. That covers the roll too, and all partitions of the request can share it.
func (r *Replica) flushAfterRoll(appended bool) {
	if !appended || !r.SyncDue() {
		r.Stored.RequestFlush()
	}
}

// SyncDue implements replication.LogOwner. A leader asks it too.
func (r *Replica) SyncDue() bool {
	_, due := r.countedEnd()
	return due
}

// syncMemory is how long a log that has opted out counts as synced after a transaction has made it sync. Its followers then fetch it
// together with the synced topics, whose syncs delay it. A move back after every marker would interrupt both fetchers each time.
const syncMemory = time.Minute

// SyncsAppends implements replication.LogOwner.
func (r *Replica) SyncsAppends() bool {
	if r.Log().Config().SyncsByCount() {
		return true
	}
	hasTransactions := r.shared.SyncsTransactions.Load() && r.Log().Durability().TransactionalEnd() > 0
	return hasTransactions && (r.SyncDue() || time.Since(time.Unix(r.syncs.transactionSyncedAt.Load(), 0)) < syncMemory)
}

// RequestSync implements replication.LogOwner.
func (r *Replica) RequestSync() {
	if !r.Log().Config().SyncsByCount() {
		r.syncs.transactionSyncedAt.Store(time.Now().Unix())
	}
	r.Stored.RequestSync()
}

// AwaitSync implements replication.LogOwner.
func (r *Replica) AwaitSync(ctx context.Context) error { return r.Stored.AwaitSync(ctx, r.SyncDue) }

// AnsweredBeforeSync records the end of a write that does not wait for its commit.
func (r *Replica) AnsweredBeforeSync(end int64) {
	answered := &r.syncs.answeredEnd
	for old := answered.Load(); old < end && !answered.CompareAndSwap(old, end); old = answered.Load() {
	}
}

// AnsweredUncommitted returns the end of the writes that are answered but not committed, if this replica is the only one in sync.
// Apache Kafka commits such a write before it answers.
func (r *Replica) AnsweredUncommitted() (end int64, found bool) {
	offsets := r.Log().Offsets()
	end = min(r.syncs.answeredEnd.Load(), offsets.LogEnd) // The log may have been truncated since.
	return end, len(r.State().ISR) < 2 && end > offsets.HighWatermark
}

// OnAnsweredSynced calls done when such writes are synced. They are then committed too, unless the ISR is below min.insync.replicas.
// The result is that of OnCommitted.
func (r *Replica) OnAnsweredSynced(end int64, done func(error)) (expire func()) {
	// The sync may just have ended, and the caller must not overtake the commit that follows it.
	defer r.advanceHighWatermark(nil)
	if !r.SyncDue() {
		done(nil)
		return nil
	}
	return r.awaitFunc(r.Role().Epoch, end, UntilFlushed, done)
}
