// Package journal writes and replays the files with which one sync covers small appends to many logs.
//
// An entry is a copy of some bytes of a segment file, with their position. A replay writes them there again before the log is opened,
// so the log's recovery finds what it would have found if the segment had been synced.
//
//	log directory/journal-N-SALT.2.wal   groups of entries; each group is one write and one sync
//	log directory/TOPIC-P/journal-ID.id  empty; the entries with this ID belong to this partition directory
//
// Invariants:
//
//	journal.J1  An entry is replayed only into a directory that has its ID file. IDs are random, so a recreated topic, the copy of a move
//	    and the files of another replica never get it.
//	journal.J2  While an ID file exists, the log's segments only grow or are deleted (partition.P14), and a replay creates no file. So
//	    entries may be replayed any number of times and in any order.
//	journal.J3  Each group begins a new block, so a torn write cannot reach an earlier group.
//	journal.J4  Nothing is written to a file after a failed write or sync, so only its last group can be torn.
//	journal.J5  A mark is written after the sync of the groups that it covers, so none of those can be torn.
//	journal.J6  A reused file has only sectors of this use, of the previous one, and zeros. It is cut to the length that the previous use has
//	    written, so nothing is left of the use before that, which had the same salt.
package journal
