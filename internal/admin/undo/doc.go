// Package undo takes back the writes of a period in a compacted topic. It is a consumer and a producer, and reads the topic's configs,
// so it needs no permission on the cluster and works with Apache Kafka.
//
// It reads the committed records and sorts them by key (history.go), decides what each key had before the period (key.go, proof.go),
// and appends that while it watches what others write (execute.go, watch.go).
//
// # What the log proves
//
// Every removed record leaves a gap in the offsets. Say that a key's first write in the period is at offset 90.
//
//   - The key's previous record is at offset 40. Compaction removes older records first, so if it had removed a value between 40 and
//     90, the one at 40 would be gone too. A pass may overtake the read, so a log with gaps is read twice, and must not have lost a
//     record. A tier is compacted in any order, and there min.compaction.lag.ms has to cover the period.
//   - The key has no previous record. It was new if there is no gap below 90. Otherwise min.compaction.lag.ms has to cover the period.
//     That alone proves nothing, because it may have been raised after the pass. So some record at or below 90 must also follow an
//     older one of its own key, which a pass up to there would have removed.
//   - A key that the period has deleted leaves no trace once its tombstone is gone. So a gap in or next to the period is accepted only
//     while delete.retention.ms has not passed, and never if retention has made it.
//
// The configs can still mislead if they were raised while a pass was unfinished, or after a tombstone had gone.
//
// # Invariants
//
//	undo.U1  Only a key whose last committed write in a partition lies in the period is written, and only in that partition.
//	undo.U2  Nothing is written while a key's earlier state is unknown, unless the caller has said what to do with such keys. That
//	    includes a key whose timestamps contradict the order of its records.
//	undo.U3  A key that has its earlier state is not written. So a second run changes nothing, and one after a crash does the rest.
//	undo.U4  No value from before the tombstone of an erasure is written. If an erasure overtakes a write, its tombstone is repeated.
//	undo.U5  A run stops before it writes a key that has a record behind what it has read, even one of an open transaction. Kafka has
//	    no conditional write, so a record can still arrive just before ours. The run then stops too, and names its offset. If it
//	    gets no answer to a write, it names the offset from which on that may have happened.
//	undo.U6  Memory does not depend on the number of keys. What exceeds it is sorted in temporary files.
package undo
