// Package sharestate describes what is stored about a share partition: the progress of one share group in one partition
// (KIP-932). The group coordinator creates and deletes that state, the partition's leader updates it, and internal/coordinator/share
// keeps it. This package holds the values that the three exchange. It does no I/O.
//
// Invariants (tests cite them):
//
//	sharestate.H1  Merge only moves forward: the start offset never falls, and a finished record stays finished. Updates may therefore
//	    be repeated or arrive in any order.
//	sharestate.H2  The batches of a merged state are ordered and disjoint, and none lies below the start offset.
package sharestate
