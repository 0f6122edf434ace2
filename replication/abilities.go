package replication

import "context"

// Abilities is what a fetcher needs of a replica beyond the plain path of Follower.
type Abilities interface {
	LogOwner
	Admitter
	ReadReplica
	NewReplica
	RestartObserver
	// CatchUpLimit returns the size of the largest response that Follower.CatchUpPause can make up for.
	CatchUpLimit() int64
}

// LogOwner is a Follower that decides what may happen to its log. The Run methods run fn as one of the log's jobs, and return its
// error. Except for RunVerification, Replace and the syncs, the methods are called inside WhileFollowing and must not wait for other jobs.
type LogOwner interface {
	RunTruncation(fn func() error) error
	RunTrim(fn func() error) error
	// RunVerification waits until the log is neither compacted, moved nor verified. It may end the context of fn.
	RunVerification(ctx context.Context, fn func(context.Context) error) error
	// Abandoned reports whether an unclean election allows committed records to be deleted. Otherwise they are set aside.
	Abandoned() bool
	// ReplacesIfCompacted reports whether the log should be replaced instead of being truncated to an offset, if it may be compacted
	// beyond that. Replace then asks for it. The log is not fetched for again in that leader epoch.
	ReplacesIfCompacted(offset int64) (cleanUpTo int64, replaces bool)
	Replace(leaderEpoch int32)
	// HeardLogStart passes on the log start of each response. It is negative while the leader doubts its own. The owner may lower the
	// start of the log.
	HeardLogStart(leaders int64) error
	// DoubtLogStart is called before the log starts over at the leader's first offset, unless the leader has confirmed that
	// offset. HeardLogStart confirms it later.
	DoubtLogStart(offset int64)

	// SyncsAppends reports whether appends to this log often need a sync, and SyncDue whether one is needed before the log end may be
	// reported. RequestSync begins it, and AwaitSync waits until none is due. These are called outside WhileFollowing.
	SyncsAppends() bool
	SyncDue() bool
	RequestSync()
	AwaitSync(ctx context.Context) error
}

// Admitter is a Follower that may refuse records, for example to keep a reserve on its disk. A follower that refuses them
// still adopts the leader's log start, because that is how DeleteRecords frees its disk.
//
// The leader is not told. It sees only fetches for the same offset, so writes wait until the follower is late and leaves the ISR (isr.R6).
// With a full disk that ends sooner: the broker reports it to the controller, which takes the replica out of the ISR if
// min.insync.replicas working ones remain. It then stays out while its broker is impaired (isr.R13).
type Admitter interface {
	// AdmitAppend returns an error if n bytes must not be appended now. The partition is fetched again after a pause.
	AdmitAppend(n int) error
}

// ReadReplica is a Follower that serves consumers (KIP-392).
type ReadReplica interface {
	// HasConsumers reports whether a new high watermark is worth a response of its own. It is called outside WhileFollowing.
	HasConsumers() bool
}

// NewReplica is a LogOwner that may have to sync all that it has copied before it joins the ISR.
type NewReplica interface {
	// AwaitsFirstSync reports whether the sync that is due is that one. It may take long, so the other partitions do not wait for it.
	AwaitsFirstSync() bool
}

// RestartObserver is a Follower that wants to know when its log starts over at the end of a tier.
type RestartObserver interface {
	// Restarted reports that the log has started over, or that the attempt has failed.
	Restarted(err error)
}
