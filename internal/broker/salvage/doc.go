// Package salvage puts the logs of lost topics back where a broker looks for them. The first release could create a second
// topic under a name that was in use. The two then took each other's folders for strays and overwrote each other's
// checkpoints. metadata.Replayer repairs the image; this package repairs the log directories to match, by topic id.
//
// A family is the topics that were created under one name. For each family that the image shows as damaged:
//
//	the folder                                             what becomes of it
//	the newest one of a replica that counts as complete    it is that replica's log again
//	one of a replica that is out of sync                   a stray; the replica is fetched anew
//	any other one with records                             an orphan: the controller makes a topic for it
//
// A broker calls Begin before it opens the logs of an image, and Commit once its checkpoints describe them.
//
// Invariants:
//
//	salvage.V1  No record is deleted. Only files that are derived from the records are.
//	salvage.V2  A folder becomes the log of a replica only if the image counts that replica as complete. Any other may have been
//	    passed by the compaction limits, and would bring deleted keys back.
//	salvage.V3  Decisions rest on topic ids and records, not on folder names. So a crash before Commit leads to the same result.
//	salvage.V4  After Commit a family is left alone: the strays that it gets later have other causes.
//	salvage.V5  Nothing is done while a log directory is offline, because the newest folder may lie there.
package salvage
