// Package peer sends requests to other nodes. A Link is the connection of one caller, and a Pool shares connections among
// many. Both connect on demand, and a Link backs off after a failure. The package handles frames, versions, TLS and SASL. It
// does not interpret other requests, and it asks for the address before every connection.
//
// Invariants:
//
//	peer.P1  A connection carries one request at a time. One whose answer was not read to its end is never used again.
//	peer.P2  Memory for an answer is allocated as its bytes arrive, and is bounded by Options.MaxAnswerBytes.
//	peer.P3  What a Link returns stays valid until its next request: record bytes are not copied on their way to the disk.
//	peer.P4  With Options.Negotiate, a peer gets no version that it has not listed. Apache Kafka would close the connection and log an error.
//	peer.P5  A Link that waits for an answer holds at most keptBytes for it. Larger buffers come from one bounded pool.
//	peer.P6  A connection attempt has its own timeout, and may outlive the request that began it. Close ends it.
//	peer.P7  With Options.ClusterID, no request for a node is sent before the peer has shown that it is that node of this cluster. A
//	    mismatch is a failed attempt, so the next one looks the name up again.
//	peer.P8  With Options.Negotiate, a request of a Pool does not fail for a connection that the peer has closed while it was idle. So a
//	    node that has restarted is not taken for a dead one.
package peer
