// Package compaction runs coordinated compaction for the replicas of one broker. Package cleaner performs a pass, and package
// cleaner/coord says which tombstones it may remove. This package connects both to logs, brokers and time.
//
// Say that k=old is at offset 40 on the brokers 1, 2 and 3, and that k is deleted at offset 150. Its tombstone then takes this path:
//
//  1. A segment rolls, so each broker checks its log (check.go). Once the dirty ratio is high enough, the log gets a worker (driver.go).
//  2. The pass removes k=old, and gives the tombstone a delete horizon. The replica's progress is now 200 (disk.go).
//  3. Each follower reports its progress to the leader (peers.go). Broker 3 is away, so the tombstone stays everywhere, however long.
//     Kafka would remove it after a day, and broker 3 would come back, never see it, and keep k=old for ever.
//  4. Broker 3 returns and fetches the tombstone. That is not enough: it still has k=old, and a new replica could copy that from it and
//     then go on with a leader that has removed the tombstone. So it is asked to compact up to 200 as well (overdue.go).
//  5. The leader stores 200 in the metadata (recorded.go), and sends it to the followers as the new limit.
//  6. A consumer may just have got k=old from broker 3, so the limit takes effect only after delete.retention.ms (decide.go).
//  7. Other consumers may be away for longer, so the tombstone stays while it is cheap, and at least until some later pass (coord.Keep).
//  8. The leader permits the removal (permits.go). On each replica, a last pass then removes the tombstone, without any further write.
//
// Read those files first, after replica.go. The files whose names begin with tier, and takeover.go, concern only those features.
//
// The other jobs are packages with their own state. Each declares what it needs of a replica, and none imports this one:
//
//	schedule   whether a log needs work, why, and how urgently; pure
//	exchange   when progress and limits are sent, and sent again
//	permit     the wait for consumers that are away, and the record that ends it
//	eraser     the removal of erased records
//	status     descriptions, metrics and warnings
//	passes     the throttle and the counters that all passes share
//
// Invariants, beside the rules R1 to R18 of docs/internals/compaction.md:
//
//	compaction.K1  A log is checked only after an event or at a time that the last check computed. A log at rest causes no work and no request.
//	compaction.K2  A log is read in bulk or changed only in a job of the kind logstore.Compaction. So it has one pass at a time, and none during a
//	    move to another directory.
//	compaction.K3  Progress is recorded after the pass is durable, and not at all if the log was truncated meanwhile.
//	compaction.K4  The queue for a broker holds every partition with news for it. It may also hold some without.
//	compaction.K5  A log that cannot be compacted is retried with backoff and delays no other log.
//	compaction.K6  A log is never rolled or compacted because it is idle. But neither max.compaction.lag.ms, nor the removal of a marker,
//	    nor that of a tombstone which a client has asked for depends on a later write, unless it ends the log (lastrecord.go).
//	compaction.K7  Except during a takeover, a pass removes a tombstone of a user's topic only below the permit in the metadata, or for a
//	    newer record of its key.
//	compaction.K8  A pass ends when a setting changes that decides what it removes. While the broker's clock is not trusted,
//	    a pass sets no delete horizon and takes none for passed, and none runs over a tier or under min.compaction.lag.ms (clock.go).
//	compaction.K9  Except during a takeover, a broker's own default never makes a follower compact what its leader does not (policy.go).
//	compaction.K10 A client's request changes when a log is rolled and gets a pass, and how long a tombstone stays for readers. It never
//	    removes one that a replica, a group or delete.retention.ms keeps (request.go).
//	compaction.K11 Every log that is due gets a worker, however much more urgent work keeps arriving (schedule.Plan.Rank).
//	compaction.K12 A copy is compacted only after it has lost its erased records (erasure.go).
//	compaction.K13 Without a tier, passes keep a tombstone or marker for delete.retention.ms after the last replica has compacted past it,
//	    unless a newer record of the tombstone's key replaces it (decide.go).
//	compaction.K14 Except during a takeover, no overdue removal waits for the dirty ratio of another replica (overdue.go).
//
// Lock order: Replica.mu, and then the leaf locks of this package and of those above. None is held during I/O. A caller may hold any
// lock of its own around the methods of Replica.
package compaction
