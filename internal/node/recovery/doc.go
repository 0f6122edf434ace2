// Package recovery starts a new cluster from the directories of an old one: from a backup, or from a minority of its nodes. It
// also tells a node that has moved from a copy of one (Identity).
//
// `kbroker recover` only marks the directories of a stopped node. The marked nodes do the rest when they start, because only
// together can they know whose metadata are the newest:
//
//  1. Every node asks the controllers that its configuration names, and no others (Meeting).
//  2. Once all have answered, the one with the newest metadata collects from every broker which logs it holds.
//  3. It makes the first image of a cluster with a new id (Seed), and begins a metadata log with it.
//  4. The others see it running and join it. Controllers among them begin with an empty log.
//
// The mark is the cluster id in meta.properties, so no version of kbroker takes a marked node for a member of the old cluster:
//
//	cluster.id            meaning                                       a start
//	recovery-of-OLD       marked                                        meets the others
//	recovery-into-NEW     the new metadata log is staged beside the old  puts it in place
//	NEW                   done                                          is an ordinary one
//
// Invariants (tests cite them):
//
//	recovery.R1  After a crash at any step, a start or the command completes the recovery.
//	recovery.R2  The recovered cluster has one source: the newest metadata of the controllers that the configuration names.
//	recovery.R3  It has a new, random cluster id, and knows no address of the old cluster.
//	recovery.R4  It reuses no producer id, incarnation number, broker epoch or leader epoch that lost changes may have given out.
//	recovery.R5  A reported log that is newer than the metadata becomes a replica. It is not deleted, and only R7 sets it aside.
//	recovery.R6  The old metadata log is kept.
//	recovery.R7  A log that ends below what another replica has compacted is set aside and copied again.
package recovery
