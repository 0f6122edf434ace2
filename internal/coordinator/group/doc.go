// Package group is the group coordinator. Its state lives in the partitions of __consumer_offsets, in Kafka's record
// schema (docs/internals/formats/group-records.md). internal/coordinator runs it: an operation returns records and an answer, the answer
// leaves once the records are committed, and a new leader rebuilds the state by replaying them.
//
// The handlers in internal/server/api authorize requests and translate the topic ids in offset requests.
//
//	Coordinator   kmsg requests in and out; finds the partition and waits            api_*.go
//	    |
//	coordinator   one operation at a time per partition; append, replay, commit, timers
//	    |
//	shard         routes records and requests by kind of group; expiry               shard.go
//	    +-- offsets    committed offsets of all kinds; asks a group through kind.Group
//	    +-- classic    groups whose leader assigns the partitions
//	    +-- consumer   groups of KIP-848, built on modern and assignor
//	    +-- streams    groups of KIP-1071, likewise
//	    +-- share      groups of KIP-932, likewise; internal/coordinator/share keeps their progress
//
// Invariants (tests cite them). Packages offsets and classic have the missing numbers.
//
//	group.G5  The order of a map decides nothing visible: not the next leader, nor the order of answers or records. One history
//	    gives one log.
//	group.G6  A record of an unknown type is skipped and stays in the log. An unknown version of a known type fails the load,
//	    because the state would be wrong without that record.
//	group.G8  Every offset has a group, so that it can be listed, deleted and expired.
//	group.G9  The offsets of a deleted topic are deleted, even if the partition had no coordinator or refused writes at the time.
package group
