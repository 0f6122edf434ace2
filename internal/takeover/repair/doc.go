// Package repair replaces the replicas that an audit finds wrong with new copies of a correct one. It is a client and
// uses only Kafka's own requests, so it works under Apache Kafka's controllers and under kbroker's.
// For replicas 3, 1, 2, of which 3 is wrong and leads:
//
//	1 2 3    a right replica leads
//	1 2      broker 3 deletes its log
//	1 2 3    and copies that of the leader
//	3 1 2    the former order and leader; the partition is audited again
//
// Invariants:
//
//	repair.N1  A replica is removed only while a right one leads and all others are in sync, and only one at a time.
//	repair.N2  It is added again only after its broker has shown that the log is gone. Under KRaft, a broker that sees both changes as one keeps it.
//	repair.N3  A repair is in the journal before the first change and until after the last. Every step can be repeated.
//	repair.N4  A replica that may be the only right one is discarded only at the operator's choice.
//	repair.N5  A log is deleted only after the values that the source lacks are saved. A wrong verdict can be undone with them.
package repair
