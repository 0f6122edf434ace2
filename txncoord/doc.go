// Package txncoord coordinates transactions. It assigns ids and epochs to transactional producers, records which partitions a
// transaction touches, decides its outcome, and writes a marker to each of those partitions. Its state lives in __transaction_state,
// in Kafka's record schema, and internal/coordinator runs it. It does not authorize requests or see the records of a transaction.
// It is not meant for other programs, because it needs the rest of kbroker's broker.
//
// # A transaction
//
// An application names itself with a transactional id, and gets a producer id and an epoch for it. Comments write these as 7/5. Its
// records go straight to their partitions, where read_committed consumers wait in front of them. One record in the coordinator's log then
// decides the outcome for all partitions, and a marker in each tells its consumers. A higher epoch fences a producer: the coordinator and
// the partitions that have seen it refuse the lower ones.
//
//	          partitions join               EndTxn, time is up, a new producer        every partition has its marker
//	Empty ----------------------> Ongoing ------------------------------------> Prepare* ------------------------> Complete*
//	  ^                              ^                                                                                 |
//	  |                              +------------------------ partitions join ----------------------------------------+
//	  +--------------------------------------- InitProducerId ----------------------------------------------------------+
//
// Kafka's state PrepareEpochFence is never written: one record both fences the producer and decides to abort.
//
// # Late markers
//
// A marker ends whatever its producer has open in a partition, so a late one could end the next transaction. Three things refuse it:
//
//   - In transaction version 2 (KIP-890), the producer's epoch grows with every transaction, and a partition refuses a lower one.
//   - A marker has the coordinator epoch, which is the leader epoch of the coordinator's log. A new coordinator sends all markers again, and
//     a partition that has one of those refuses the former coordinator's (partition/producer).
//   - Before version 2, neither epoch exposes a request that the same coordinator has given up and repeated. So those requests are numbered
//     (internal/broker/markers.go).
//
// # Late writes
//
// A write that arrives after its transaction was aborted could open one that nobody ends, or become a part of the next. What stops it:
//
//   - In transaction version 2, the abort has raised the epoch, so both the partition and the coordinator take the write for a fenced one.
//   - A leader asks the coordinator before it appends the first batch of a transaction (op_add.go). Before version 2, that refuses
//     the write only while the partition is in no later transaction of the producer, as in Kafka.
//   - A marker that arrives between that question and the append voids the answer (producer.P7).
//
// # Reading the code
//
// The stories in testdata/stories play the rules; begin with commit.txt and fencing.txt. The rules themselves are methods of Shard, which
// is the state of one partition of the transaction topic. It has no clock or network, and returns the records to write.
//
//	txn.go       the state of one transactional id
//	op_init.go   InitProducerId: who gets an epoch, and who is fenced
//	op_add.go    how a partition joins a transaction, and Kafka's transaction verification
//	op_end.go    EndTxn, and how a repeated one is recognized
//	decision.go  from the decision to the completion; timeouts; what a new coordinator resumes
//	refusals.go  what an operation does when it would have to wait
//	shard.go     how records become state; records.go has their format, and expiry.go deletes idle ids
//
// The rest surrounds it:
//
//	requests and waiting        coordinator.go, api_*.go
//	markers                     markersender.go, markerrequest.go
//	a leader's side of a join   client.go, joinsender.go
//	after a migration           migrated.go
//	after a restore             inherited.go
//
// # Locks
//
// A Shard has none, because internal/coordinator runs one operation at a time on it. An operation may take markerSender.mu. Under that
// lock the sender looks up leaders, but it never calls a shard or sends a request. joinSender.mu is held with no other lock.
//
// # Invariants
//
// The reason for each one is in the file that it names.
//
//	txncoord.T1  A marker is sent only after the decision is committed (decision.go). The id begins no other transaction until every
//	             partition that still exists has its marker (refusals.go).
//	txncoord.T2  Only Replay changes replicated state, so a reload gives the same state. The exception is transaction.version 0,
//	             whose records lack the tagged fields (shard.go).
//	txncoord.T3  A client that another one has replaced changes nothing. One that has only missed its own last epoch may repeat its
//	             request or recover (txn.go, op_init.go).
//	txncoord.T4  No two clients get the same epoch of a producer id, and none gets the highest (txn.go).
//	txncoord.T5  A decided transaction is always completed, by this coordinator or the next (decision.go, markersender.go).
//	txncoord.T6  A transaction that a load has found open is committed only after Options.Fenced has found no later epoch of its
//	             producer, and is aborted as soon as that finds one (inherited.go).
//	txncoord.T7  A join shares a request only with joins that are likely to take as long (joinsender.go).
//	txncoord.T8  An open transaction whose last record is from before Options.LossEpoch is never committed (migrated.go).
//
// A comment that begins with "mutant:" marks a line that a test switches off, to show that the rule is needed.
package txncoord
