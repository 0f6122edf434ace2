// Package registry runs the schema registry of one broker. Package state makes the decisions, and package rest serves HTTP.
//
//	                 Read                                      Change
//	                  |                                          |  forwarded to the leader of _schemas
//	asks the leader   v                                          v
//	for its position  snapshot <-- follower <-- _schemas <-- shard <-- writer --> controller: a new id
//	                     \---------------------------------------------^
//
// Every broker follows the committed records of _schemas as a consumer would (follow.go), also the leader. So there is one copy of
// the state on each, it survives changes of the leader, and it does not matter whether the broker has a replica or whether the log
// begins in the tier. The writer (write.go) decides on that state once it has reached the end of the log. Its shard of the
// coordinator runtime (shard.go) appends the records if the log still ends there.
//
// Invariants:
//
//	registry.R1  The controller has stored an id before a record uses it, and before a record deletes its last use. No id is given
//	    twice, whatever happens to the log.
//	registry.R2  A change is answered after its records are committed.
//	registry.R3  "Not found", a list and the latest version come from a state that includes every change that was answered before
//	    the request began. If that cannot be established, the error is state.Unavailable.
//	registry.R4  A follower starts again from the beginning if it may have missed a tombstone or kept a truncated record. It serves
//	    the previous state until the new one is complete.
//	registry.R5  Nothing is written under Apache Kafka's controllers, while another registry's group has members, or while a
//	    mirror copies the topic.
//	registry.R6  A change is repeated only if it had no effect or is repeatable.
//
// No mutex is held during I/O. The channels that serve as locks are taken in the order forwarding, writing, computing. A wait
// for memory comes before computing.
package registry
