// Package permit lets a partition's leader record in the metadata that the tombstones below an offset may be removed. No replica removes
// a tombstone of a user's topic without such a permit (compaction.K7). The record is a metadata.Removal.
//
// Say that the tombstones at the offsets 63 and 90 are due, and that all replicas have compacted up to 100. The topic names the group
// "search" in compaction.coordination.groups, and that group has committed offset 70:
//
//	leader ---> coordinators   which of the named groups is below 91?
//	leader <--- coordinators   one is at 70
//	leader ---> controller     permit below 64, so every replica removes the tombstone at 63
//	leader <--- coordinators   the group has moved, so the leader asks again
//
// If each replica went by its clock alone, it would remove the tombstone at 90 too, and the group would keep that key for ever.
//
// coord.Keep says which tombstones are up for a permit, and which groups count. In the first days after a delete horizon those are all
// groups, and later only the named ones. A group at offset 50 that no longer counts does not stop the permit below 64, but its coordinator
// sees the record, and reports that the group has missed a tombstone.
//
//	facts.go     what a decision depends on
//	decide.go    which tombstones are due, and the record that permits their removal; pure
//	stay.go      why the oldest tombstone is still there, for people; pure
//	leader.go    what one leader remembers between its decisions
//	issuer.go    the requests to the coordinators and the controller, for all partitions of a broker
//	search.go    a limit or a group that stands between two tombstones of one pass
//	changes.go   the changes of the metadata that outdate an answer
//
// docs/internals/group-holds.md has the rules whose numbers begin with G.
//
// Lock order: Leader.mu and Issuer.mu are leaf locks. No method of a Replica is called under them.
package permit
