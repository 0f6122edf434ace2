// Package offline converts the directories of a stopped node from Apache Kafka to kbroker (Import) and back (Export). The partitions
// stay as they are. Only the folder of the metadata log is replaced.
//
// The file quorum-state in that folder decides which of the two opens the node, and one atomic change of it is the commit:
//
//	quorum-state     the folder                          its subfolder kbroker-staged    opens
//	Kafka's or none  Kafka's log                         anything                        Apache Kafka
//	switchingText    any files of both                   the rest of kbroker's log       kbroker, after Resume
//	quorum.KeepOut   kbroker's log; none on a broker     absent                          kbroker
//
// An import goes down this table, and an export goes up.
//
// Invariants (tests cite them):
//
//	offline.O1  After a crash at any step, one of the two opens the node with all its metadata. A second run completes the first.
//	offline.O2  A backup of the old metadata is durable before they change.
//	offline.O3  A refusal changes nothing.
//	offline.O4  Nodes that are given the same copies get the same first snapshot. It holds every committed record, because it comes from
//	    the newest log of a majority of the voters.
//	offline.O5  The marks of a clean shutdown stay, so the replicas that were eligible to lead remain so.
package offline
