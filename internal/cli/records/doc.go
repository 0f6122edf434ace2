// Package records holds kbroker produce, consume, copy, undo, key and record.
//
// Invariants:
//
//  1. A read that ends at --until or --idle succeeds only if every selected partition was read up to there.
//  2. A group commits only the records that have been written out.
//  3. A write succeeds only if the cluster has acknowledged every record of the input.
package records
