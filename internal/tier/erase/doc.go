// Package erase deletes the tiers of topics that were deleted or have turned tiered storage off.
//
// The controller records each such tier (metadata.TierDeletion). Any broker may then do the work, so it does not matter
// whether the topic's leaders live. Each tier has a first broker, and the others step in one after the other if it does
// not finish. The broker replaces each partition's manifest by a fence, deletes all other objects, and says so in its
// heartbeats. The fences go a week later.
//
// eraser.go decides what is due, cancel.go whether it still holds, and partition.go does the work for one partition.
// late.go sweeps a tier again when an erasure depends on it.
//
// Invariants:
//
//	erase.E1  Only a TierDeletion beyond TierKept permits a deletion. A topic that the image lacks permits none.
//	erase.E2  A partition's objects are deleted only after its fence was written or read, so no leader can add one to a manifest.
//	erase.E3  A partition whose manifest has another owner, or cannot be read, is left alone.
//	erase.E4  Every step may be repeated, also by several brokers at once.
//	erase.E5  A deletion that a restore has canceled in the store deletes nothing, and is reported as finished.
//	erase.E6  A deletion does not finish while records are set aside, because only its record leads an erasure to them.
//
// Eraser.mu is a leaf, and is not held during a request.
package erase
