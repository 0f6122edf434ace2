// Package share is the share coordinator, which Kafka also calls the persister. It keeps the state of share partitions in
// __share_group_state, in Kafka's record schema (docs/internals/formats/share-records.md), and runs on internal/coordinator. Client finds the
// coordinator of a key on this broker or another.
//
// The topic is not compacted. A key's state is its newest snapshot and the updates behind it. The coordinator deletes the
// records below the oldest snapshot in use, and renews old snapshots so that this bound moves.
//
// Invariants (tests cite them):
//
//	share.H3  A write is accepted only from the leader that read the state last, and only if the state was not initialized since.
//	share.H4  Pruning deletes only records that committed snapshots or tombstones supersede. A load gives the same state from any
//	    log start up to that bound.
package share
