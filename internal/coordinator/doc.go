// Package coordinator runs coordinators: state machines whose state lives in the partitions of an internal topic. The runtime loads a
// partition's state when this broker becomes its leader. It runs operations on that state one at a time, appends the records that
// they return, and releases each answer after its records are committed. The group coordinator and the transaction coordinator
// supply the state as shards. A Log does all I/O.
//
//	        Write, Submit, Post, timers                        Elected, Resigned
//	                   |                                               |
//	                   v                                               v
//	+--------- partition (one worker at a time) ------------------------------------+
//	|  operation(state, now) -> records --Log.Append--> Shard.Replay --> deferred    |
//	+-----------------------------------------------------------------------|--------+
//	                                           high watermark (OnCommitted) v
//	                                                          Result.Then, answer
//
//	idle --Elected--> loading --log end reached--> active --Resigned, log lost--> idle
//	                     |  ^
//	    damaged, no read v  | back-off
//	                    failed
//
// An operation must not change replicated state itself. It reads the state and returns records, and Replay applies them after the
// append. A failed append therefore needs no rollback. An operation may change unreplicated state (waiting requests, timers) at
// once and repair it in Result.Then.
//
// Reads see the newest state. Their answers wait until everything they may have seen is committed, so the runtime needs no
// snapshots. A shard that keeps its own view of committed state marks reads of that view SkipCommitWait.
//
// A broker that was paused or cut off may not know that it has been replaced. A write finds out, because it is never committed.
// Reads and refusals write nothing, so they ask Log.ConfirmLeader instead.
//
// Invariants (tests cite them):
//
//	coordinator.C1  One goroutine at a time touches a shard and its timers, so a shard needs no lock.
//	coordinator.C2  Replay gets every record of the log once and in order, during a load and afterwards. The exception is the records of a
//	    Result that is marked SkipReplay.
//	coordinator.C3  A successful operation is answered after everything appended up to then is below the high watermark, unless its Result
//	    is marked SkipCommitWait or SkipLeaderCheck.
//	coordinator.C4  Every operation is answered exactly once, whatever happens to the partition or to the runtime.
//	coordinator.C5  State survives a change of the leader epoch only if no other broker can have led in between.
//	coordinator.C6  An idle partition costs no goroutine and no timer beyond the shard's own.
//	coordinator.C7  Everything is bounded: queued operations and uncommitted operations per partition, bytes per read, bytes per batch.
//	    The bound on uncommitted operations does not affect operations that need no commit.
//	coordinator.C8  Start, Write and Peek return a read or a refusal only after this broker was confirmed as the leader, unless the Result is
//	    marked SkipLeaderCheck. The confirmation begins after the request has arrived.
//	coordinator.C9  PeekAll and Stats account for every partition that the metadata gives this broker, whether it is loaded or not.
//	coordinator.C10 The records of a Result are appended only if Shard.Check accepts them all.
package coordinator
