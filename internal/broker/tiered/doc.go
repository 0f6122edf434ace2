// Package tiered connects a broker's replicas with tiered storage. Package tier decides what is uploaded and dropped, and package
// tier/reader downloads it. A broker without tiered topics runs none of this, beyond a check for a nil pointer.
//
// A [Service] is the broker's share, and a [Replica] that of one log:
//
//	replica.go     opens and closes a log's tier, and passes on its role and its changes
//	log.go         is the log as package tier sees it
//	read.go        serves consumers from the tier; compaction.go keeps them off a disk that is overdue for compaction
//	search.go      finds offsets by time, in the tier and on the disk
//	followers.go   lets followers skip what is uploaded
//	download.go    brings the records back to the disk
//	recall.go      looks up a producer's retry whose batch has left the disk
//
// No request waits for the store while it holds a lock. It gets an error for which reader.NotYet holds, and the arrival of the records
// wakes the replica's readers like any other change.
package tiered
