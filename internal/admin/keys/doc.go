// Package keys reads a topic as a table: it finds keys in all partitions, erases them, and lists the present state. Leaders search their own
// logs. Those of Apache Kafka and of earlier releases are read with Fetch. docs/internals/key-lookup.md has the design.
//
// A Request is about people instead of bytes. It reads whole topics and decodes their keys with package keyview (find.go), plans an
// erasure (plan.go), carries it out (erasure.go) and checks its receipt later (verify.go). docs/internals/key-matching.md has its rules.
// An erasure of exact bytes takes the same steps, but searches with lookups (newestrecords.go).
//
// A RecordRequest is about single records in topics without compaction. It reads and judges in the same way, with one collector for each
// of its conditions (recordmatch.go), and then has the offsets erased (recordplan.go, recorderasure.go, recordverify.go).
//
// Invariants:
//
//	keys.Q1  A result names every partition that was not searched to its end, and says nothing else about it.
//	keys.Q2  For each other partition it has the state of a key at some moment during the call, even if compaction replaces the
//	    key's record meanwhile by one beyond the end that the log had at first.
//	keys.Q3  An erasure writes a tombstone only to a partition that has the key, because a consumer may not survive a key of another
//	    form. No search sees the records below the log start, so the erasure waits until all of those have left every copy.
//	keys.Q4  No tombstone is written, and no receipt is issued, while a doubt refuses it. A receipt is complete only if keyview.Judge
//	    has called every topic matched or searched. The user may choose to ignore a doubt, and the receipt then says so.
//	keys.Q5  A receipt has no key and no value, and is all the state that an erasure needs once its tombstones are written.
//	keys.Q6  A search by a field of the value gives a key a tombstone only if its newest committed value matches. It warns if
//	    that value names nobody after an older one has matched, and refuses if it matches only in the old row of a change event.
//	keys.Q7  The memory of a search for records is bounded, however many match. Beyond the bound it only counts, and nothing is erased.
//	keys.Q8  Each record that was read is in one of the Counts. One that does not match, is not somebody else's, and has the id as a
//	    whole word is also one of the Mentions (standing.go). A mention is never erased, and stops only a strict request.
//	keys.Q9  No search sees erased records, so every receipt and verdict needs those of its topics to have left all copies.
//	keys.Q10 A request that was a right success in a release stays one. A new doubt warns, and stops only a strict request, unless going on
//	    can erase another person's data. The table in test/upgrade/erasurerequests_test.go checks that against each release.
package keys
