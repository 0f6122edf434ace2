// Package replica is one broker's replica of one partition: what it may do in its role, when its records are committed, and who waits
// for that. It knows nothing of requests, compaction or tiered storage. Package broker connects it with those, as its [Host].
//
// A [Replica] has three parts. Each has a lock of its own, and only its own files use its fields:
//
//	role    leader or follower, and in which leader epoch                 role.go
//	inSync  a leader's view of its followers, and its high watermark      insync.go
//	waits   the writers and readers that wait                             waits.go
//
// Where to read:
//
//	a write        append.go up to the log; commit.go from there to the answer; syncs.go for when a copy counts
//	who may write  writers.go has the table
//	other changes  edit.go works out what has moved; deleterecords.go is an example
//	an election    apply.go; role.go has the states
//	a follower     follower.go; the fetching itself is in package replication
//	a wrong log    logstart.go if it starts too late, dispute.go if a leader's ends too early, outdated.go if it went back in time,
//	               overcompacted.go if it was compacted in favor of lost records
//
// The stories in ../testdata/stories play a real leader through syncs, elections and changes of the ISR.
//
// Invariants:
//
//	replica.R1  A writer holds the role's lock from the check of the role to the end of its change, so no election or move comes
//	    between them.
//	replica.R2  A waiting request is answered exactly once. It checks its condition under the locks that a change takes to find waiters.
//	replica.R3  Unless its topic has opted out, a record is committed only when every in-sync replica has synced it. So acks=all and all
//	    consumers wait for those syncs, and acks=1 does not.
//	replica.R4  A log that has gone back behind its recorded compaction neither fetches nor serves, unless it is elected as the best
//	    one left. Nor does one that was compacted in favor of records that its leader lacks.
//	replica.R5  A follower is told only a log start that retention or DeleteRecords has set, or below which no replica has records.
//	replica.R6  A follower deletes committed records that its leader lacks only after an unclean election. Otherwise the leader gives
//	    way, or the records are set aside.
//
// The lock order is role, inSync, waits, and then the lock of a [Reader]. The locks of the log and of the Host's features come after
// role. Waiters are answered and woken with none of the three held.
package replica
