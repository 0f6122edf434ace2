// Package object is the format of an object in the tier: a range of one partition's offsets. It is pure.
//
//	batches, as in a segment | footer | producer snapshot at the end of the range
//
// The batches are divided into blocks, which the footer lists. A reader downloads and verifies whole blocks. footer.go
// has what a reader needs, and builder.go what a writer needs. identify.go and lineage.go serve the rebuild of a lost
// manifest. docs/internals/formats/tier.md describes the bytes.
//
// Invariants:
//
//	object.O1  A checksum covers every byte. The manifest has that of the footer, and the footer has those of the blocks
//	    and the snapshot. So a reader also notices an intact object that has taken the place of another.
//	object.O2  A block begins and ends with a whole batch.
//	object.O3  The footer lists every aborted transaction that overlaps the object's range, wherever its marker is,
//	    unless compaction has removed its batches. A reader of committed data needs no other object.
package object
