// Package replication keeps this broker's followers up to date. It sends Kafka's Fetch requests to the leaders, appends the records that
// they return, and truncates what a leader does not have. internal/broker says which replica follows whom, and answers the requests on the
// other side, with replication/isr. It is not meant for other programs, because it needs the rest of kbroker's broker.
//
// Who is in the ISR is not decided here. replication/isr has the leader's rules for that, and Admitter says what a full disk leads to.
//
// # A request is an acknowledgment
//
// A Fetch for offset 100 tells the leader that this replica has everything below 100. The leader may then acknowledge those records to
// their producer, or add the replica to the ISR, from which the controller elects. Most rules here make sure that a request claims nothing
// false, and that no response costs the last copy of a record.
//
//	Fetchers.Change ---> a fetcher for each leader, which repeats these steps for all of its partitions together:
//
//	    sync what will be claimed --> request --> response --> for each partition: append or truncate --> outcome --> proceed
//
// The outcome says whether the partition is in the next request, pauses, or is detached for a job that must not delay the others.
//
// # Reading the code
//
// The stories in testdata/stories play the plain follower on real logs; begin with write.txt and divergence.txt. Its code is in these files:
//
//	fetcher.go   the loop
//	response.go  the path of a response, and the append
//	outcome.go   what becomes of a partition after that, and its backoff
//	truncate.go  a log that has diverged from the leader's, or lies outside it
//	check.go     a response that cannot be right, as with a wrong checksum: the leader is asked to check its own log
//	followed.go  the states of a partition, and the access to its log
//	sync.go      the log end that a request may claim
//	logstart.go  the log start that it may claim
//	request.go   building a request within a fetch session
//
// The rest can be read as it is needed:
//
//	the interfaces         follower.go, abilities.go
//	who fetches what       fetchers.go, changes.go; jobs.go for detached partitions; leader.go for other questions to the leader
//	speed                  pace.go, lanes.go, window.go, deadline.go
//	compacted topics       epochs.go
//	tiered topics          tier.go
//	damaged logs           repair.go, which works without a fetcher
//	logs from Apache Kafka takeover_gaps.go, and from there the other files named takeover_*.go
//
// # Locks
//
// Each fetcher is one goroutine, which owns the state of its partitions. Fetchers.mu comes before fetcher.mu, and neither is held during a
// request or while a log is used. Follower.WhileFollowing holds the replica's role lock, and the locks of the log come after that.
//
// # Invariants
//
// The reason for each one is in the file that it names.
//
//	replication.F1  A response changes a log only while its replica follows in the leader epoch of the request (followed.go).
//	replication.F2  What is appended continues the log end that the request named (response.go).
//	replication.F3  An error for one partition pauses only that partition (outcome.go).
//	replication.F4  The leader knows which incarnation of the replica each position belongs to (request.go).
//	replication.F5  The high watermark is the leader's, as far as the log reaches. Only a truncation lowers it (response.go).
//	replication.F6  A request reports only a log start that is durable (logstart.go).
//	replication.F7  A partition that changes its lane, or its fetcher in a Resize, is never in the requests of both (lanes.go, fetcher.go).
//	replication.F8  A log that skips a gap which Apache Kafka may have left is marked first. Until it is verified, it serves nothing
//	                beyond the gap and stays out of the ISR (takeover_verify.go).
//	replication.F9  A verification keeps its source through elections and restarts, or else is undone (takeover_verify.go).
//	replication.F10 A partition that is behind yields to other work only while it is over twice as fast as its leader (pace.go).
//	replication.F11 A follower asks the leader to check itself before it removes committed records that the leader lacks, and before it
//	                accepts a gap in a topic that is not compacted (check.go).
//	replication.F12 A repair takes only verified records, from a replica that has the same history (repair.go).
//	replication.F13 A follower skips the offsets in a tier only together with the leader's epochs and producers (tier.go).
//	replication.F14 A request reports only a log end that is as durable as its topic requires (sync.go).
//	replication.F15 A follower that copies a gap also copies the leader epochs that begin in it (epochs.go).
//	replication.F16 Only a follower with consumers gets a response just for a new high watermark (request.go).
//	replication.F17 A partition asks for more than replica.fetch.max.bytes only where that delays no small write (window.go).
//
// A comment that begins with "mutant:" marks a line that a test switches off, to show that the rule is needed.
package replication
