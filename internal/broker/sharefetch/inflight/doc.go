// Package inflight holds the delivery states of the records of one share partition, as its leader sees them. It is pure: the
// caller supplies the time and the log's batches, and stores the changes.
//
//	                 acquire: count + 1
//	Available ------------------------------> Acquired --accept--> Acknowledged
//	  |   ^                                    |  |
//	  |   +--release, lock or session ends-----+  +--reject, or the last attempt fails--> (Archiving) --> Archived
//	  +--the log has no record to deliver there------------------------------------------------------------^
//
// Acquisitions are not stored, so an attempt that is open when the leader changes does not count.
//
// Invariants (tests cite them):
//
//	inflight.H5  A record has at most one owner. An accepted, rejected or archived record is never acquired again.
//	inflight.H6  The start offset passes only finished records.
//	inflight.H7  An acknowledgement applies to all of its offsets or to none.
//	inflight.H8  A window has at most MaxLocks + maxOvershoot deliverable offsets, so its snapshot fits into one record.
package inflight
