// Package isr tracks the followers of a partition on its leader: how far each has fetched, which are in sync, and so how far the high
// watermark may advance. It is pure: no log, network, clock or locks. The owner feeds it events, moves the log's high watermark, and
// carries proposals to the controller and the answers back.
// It is not meant for other programs, because it follows the rules of kbroker's controller.
//
//	metadata  ---- Update ----->+--------+---- Proposal ---> AlterPartition to the controller
//	follower  ---- Fetched ---->| Leader |<--- Answer -----
//	timer     ---- Tick ------->|        |
//	append    ------------------+---> Advance: the new high watermark (after each of these events)
//
// The in-sync replicas as a state:
//
//	            a follower caught up, or one fell behind: propose
//	committed ------------------------------------------------------> pending
//	    ^    <--- answered; metadata of a newer partition epoch -----    |  counts as in sync: committed + added
//	    +-------- not attempted, ineligible: as before ------------------+
//	                                  fenced, outdated, unknown: wait for metadata;  anything else: send it again
//
// # Reading the code
//
// Every rule serves one promise: whichever replica the controller elects cleanly has all records below the high watermark. The stories in
// replication/testdata/stories show what is lost without them.
//
//	watermark.go   how far the high watermark may advance, and min.insync.replicas
//	followers.go   what a fetch shows, and when a follower joins or leaves
//	proposal.go    the request to the controller, and what each answer proves
//	leader.go      the state, and what new metadata does to it
//	options.go     what the owner passes in
//	truncation.go  the two rules that a follower applies
//
// There is no lock here. The owner holds one across a call and the move of the high watermark that follows it. Cluster, Session and the
// functions in Options are called under that lock.
//
// # Rules
//
// The reasons stand at the lines that cite them. The rules are those of Kafka 4.4.0, except isr.R8, isr.R9, and isr.R11 to isr.R13.
//
//	isr.R1  The high watermark waits for the maximal ISR: the committed one, and what a pending proposal adds.
//	isr.R2  It also waits for a replica outside the ISR that is caught up and may join.
//	isr.R3  It does not move while the committed ISR is smaller than min.insync.replicas, and never moves back.
//	isr.R4  A follower is caught up if it is at the leader's log end, or was so within replica.lag.time.max.ms.
//	isr.R5  A follower may join when it has reached the high watermark and the start of the leader's epoch, and its broker is neither
//	        fenced nor shutting down and has not restarted since that fetch.
//	isr.R6  A member that is not caught up leaves.
//	isr.R7  There is one proposal at a time. One that may have been applied stays pending until metadata or an answer gives its outcome.
//	isr.R8  Metadata with an unchanged partition epoch does not end a proposal, unless one of its members is no longer a replica.
//	isr.R9  A follower is an incarnation of a replica, not a broker id. An Apache Kafka broker names none, and counts as the present one.
//	isr.R10 In a new leader epoch, the members of the ISR get the time of isr.R4 to show up, and no other replica counts as caught up by time.
//	isr.R11 A released replica, for which compaction no longer waits, does not fetch.
//	isr.R12 A member that the controller removes loses the time of isr.R4, so isr.R2 does not wait for it once the log has grown.
//	isr.R13 A replica whose broker is impaired, by a full or faulty disk for example, neither joins nor is waited for under isr.R2.
package isr
