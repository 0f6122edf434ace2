// Package readers is the coordinators' side of the removal of tombstones. It tells the leaders of compacted partitions how
// far the groups that they wait for have read, and it finds the groups that have missed tombstones.
// cleaner/coord has the rules, and docs/internals/group-holds.md explains them.
//
// Each shard of the group coordinator and of the share coordinator has a Tracker. One Service on each broker answers for
// all of them. It also takes the notes of package clients to the controller, and reports them together with the groups.
//
// Invariants:
//
//	readers.D1  An answer to a leader rests on committed records of a confirmed coordinator (G4).
//	readers.D2  A leader that was told of a slow group hears when that group moves or its shard is unloaded (G9).
//	readers.D3  No offset is written but by the groups' own commits. While a group stands still, a miss follows from its offset and the metadata.
//	readers.D4  An offset does not expire while it holds tombstones for a named group, or before its miss is in the metadata. If those have no room, only
//	    the offset of a group that has read on waits.
//	readers.D5  Groups whose offsets have expired take no room from clients in the metadata, and those that have not read on come last in
//	    every list.
//
// Lock order: Service.mu is a leaf lock.
package readers
