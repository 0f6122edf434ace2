// Package kraft reads and writes the cluster metadata of Apache Kafka, and translates them to and from a metadata.Image.
//
//	snapshot, log --DecodeBatch--> []Record --State.Apply--> Image --Adopt--> the first image of kbroker's quorum
//	snapshot      <--Snapshot----- []Record <-FromMetadata-- Image
//
// The package has no clock, goroutine or network. docs/internals/formats/kraft.md describes the files and the translation.
//
// Invariants (tests cite them):
//
//	kraft.K1  A record is described once, by its struct. Encoding and decoding both follow that description.
//	kraft.K2  An unknown type, version or tag is an error that names the record and its offset. It is never skipped.
//	kraft.K3  The records of a metadata transaction become visible together at its end, or never.
//	kraft.K4  Readers at the same offset have the same image, whichever snapshot they began with, except for the epochs of
//	    unregistered brokers. Adopt removes that difference.
//	kraft.K5  Decoding allocates in proportion to its input and keeps no reference to it.
package kraft
