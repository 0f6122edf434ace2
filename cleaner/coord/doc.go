// Package coord decides when compaction may remove a tombstone or a transaction marker. It is meant for other programs too. It has no
// network, disk or clock: its caller reports the events and carries the messages, as the example shows.
//
// # The problem
//
// Each replica compacts its own log. Say that k=old is at offset 40, and that broker 3 is down when k is deleted at offset 150:
//
//	broker 1   [40 k=old] ... [150 k deleted]   a pass removes offset 40, and a later one offset 150
//	broker 3   [40 k=old] ...                   returns, fetches what is left, and never hears of the deletion
//
// Apache Kafka removes the tombstone after delete.retention.ms, so broker 3 serves k=old for ever. No timer can prevent that, because a
// replica can always be away for longer. A missed marker is as bad: the transaction stays open, or gets the outcome of the next one.
//
// # The protocol
//
// Each replica reports its Progress, which is how far it has compacted. The leader sends all replicas the lowest progress, as their
// Limits. A tombstone or a marker goes only below those, and only once the consumers have had their time too; see Decide.
//
//	a pass ---Progress---> follower's Machine ---Report---> leader's Machine <---Progress--- a pass
//	                       follower's Machine <--Request--- leader's Machine, which has the lowest progress of all
//
//	on each replica:       Machine ---Limits---> Decide ---Decision---> the next pass
//
// # Reading the code
//
// The core is in these files. The stories in cleaner/testdata/stories play them on real logs.
//
//	decide.go    whether a tombstone may go now, and otherwise what it waits for
//	progress.go  the four offsets, and why a replica must have compacted and not only fetched
//	machine.go   the state of one replica, and what a pass, a truncation or a repair does to it
//	leader.go    how reports raise the limits, and which reports do not count
//	follower.go  when a follower reports, and which requests it refuses
//	messages.go  what the two send to each other
//	rises.go     the time that consumers get after a limit has risen
//	keep.go      how long a tombstone stays beyond that, for consumers that are away
//	recorded.go  the defense against a disk that is restored from a snapshot
//	overdue.go   the end of the wait for a replica that does not compact, or stays away
//
// cleaner/rules.go has what a pass then does to each record, and internal/broker/compaction says when a broker runs one.
//
// The files named holds_*.go keep tombstones for consumer groups. Before a tombstone goes, the leader records a permit for it in the
// metadata. The exported names call that permit a release. The files named takeover_*.go are for clusters in which Apache Kafka still has
// replicas, or had them.
//
// Rule numbers refer to the tables in docs/internals: R, S and M to compaction.md, G to group-holds.md, and T to tier-compaction.md. A comment
// that begins with "mutant:" marks a line that a test switches off, to show that the rule is needed.
package coord
