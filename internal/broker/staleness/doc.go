// Package staleness tells when a broker that gets no metadata should stop acting as a leader. It elects nobody. The controller has
// already replaced such a broker, but a connected client has no reason to ask anyone else.
//
// There are two cases. A broker whose disk hangs, or whose large packets are lost, still sends heartbeats, and the controller answers that
// its metadata is outdated. A broker that is cut off hears nothing. It may have been replaced, or the other machines may have lost their
// power, and it cannot tell.
//
// Sending clients away is costly, so the Guard takes seconds to decide. A write with acks=1 cannot be left to it, because failure
// detection replaces a broker sooner. The Lease covers that time, and only delays answers.
//
// Invariants:
//
//	staleness.O1  A partition whose only in-sync replica is this leader is never refused, because nobody else can have been elected.
//	    For the same reason, a broker that is cut off refuses no partition whose in-sync followers all fetch from it.
//	staleness.O2  A broker that is cut off keeps serving consumers and their groups, because it may be the last one that runs.
//	    The server only resets the connection of a consumer that gets no more records.
//	staleness.O3  Contact is an accepted heartbeat, a fetch of a follower, or the sight of all neighbors having stopped. If another rack has
//	    an unfenced broker, the follower must be in another rack, because a whole rack can be cut off. Only the Lease judges that.
//	staleness.O4  Time in which the process did not run sends no client away. It does count against the lease.
//	staleness.O5  A write is refused only before its append. One that is under way loses its connection and gets no answer, so its
//	    producer knows that the outcome is open.
//	staleness.O6  Nothing here takes a lock of a replica, which a write to a hanging disk may hold.
//	staleness.O7  A leader acknowledges a write that is not committed only while it holds its lease. Contact keeps the lease, and so does
//	    the answer of a neighbor. After a gap, a controller that knows that it still leads must confirm that the broker has missed no
//	    eviction, or a follower must go on fetching. So writes wait for about a session at most: contact ends the gap, or the Guard refuses them.
package staleness
