// Package logstore keeps the logs of one broker in its log directories. It finds, creates, moves and deletes them, writes the checkpoint
// files, syncs logs in groups, applies retention and takes failed directories offline. It knows nothing about leaders, followers or
// requests: each Log has an Owner for that.
//
//	Open --> Activate --> in use ----------------> Delete --> folder renamed --> removed after file.delete.delay.ms
//	                       |  ^
//	                       Move: the Log stays the same, its Partition and Dir change
//
// Every change of a log other than an append is a job, and runs through Log.Do (jobs.go). The table in kinds.go says which jobs run together,
// wait or cancel each other. state.go has the life cycle.
//
// Each directory has its own workers for syncs, checkpoints, retention and removal, so a slow disk delays no other disk's work. An idle
// log owns no goroutine, timer or open file.
//
// Invariants:
//
//	logstore.L1  A log belongs to one incarnation of a replica. The number is durable after the folder exists and before the log is used
//	    (claim.go).
//	logstore.L2  A checkpoint never describes other records than the log holds. It is rewritten after a truncation before the next append, and
//	    before a new log with the name of an older one is used.
//	logstore.L3  No checkpoint is written before the first Activate. It would leave out the logs that are not open yet.
//	logstore.L4  A log is never copied and rewritten at the same time (kinds.go).
//	logstore.L5  A crash during a move leaves the original in place, or a complete copy that its directory lists (move.go).
//	logstore.L6  The log start survives a crash once Log.SyncLogStart has returned, also across a move.
//	logstore.L7  A full disk or a lack of file descriptors never takes a directory offline.
//	logstore.L8  Whatever has failed for such a reason is tried again: logs (reopen.go), checkpoints, moves and removals.
//	logstore.L9  While a directory is full, retention and removals do not wait for their intervals (space.go).
//	logstore.L10 No new log gets the name of a deleted one while a file operation of that can still arrive (delete.go).
//	logstore.L11 A journal file is removed or reused only when each of its logs has synced those bytes, has had them replayed, or is given up. A log is
//	    recovered only after its entries were replayed, at a start and when it is reopened.
//	logstore.L12 Synced logs that roll or join the journal together share two syncs of their volume. If those take long, the logs are also
//	    synced one by one, so no write depends on how much other topics have left unsynced (joiner.go).
//	logstore.L13 No write waits for a durable point, and its failure is no error unless a sync of the log has failed. The high watermark
//	    is checkpointed before the point gets its name, so that a recovery can take the producers from there (points.go). A round that
//	    syncs transactions is followed by a sync of all others on the node (pointtransactions.go).
//
// Lock order: the lock that Owner.SwapLog takes, syncState.renaming, dir.checkpointing, the locks of a partition, Store.unclaimed, and then the leaf locks
// (Store.mu, or dirMoves.mu before Log.jobs and the queues). The store holds none of its locks while it calls an Owner or
// Options.DirFailed.
package logstore
