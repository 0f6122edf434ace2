// Package leadercheck lets the leader of a partition confirm that it has not been replaced, without writing to the log. It serves the
// purpose of raft's ReadIndex. Coordinators use it before they answer a read or refuse a request.
//
// The witnesses of a check are the replicas that could have been elected. Each is asked whether it knows a later leader epoch. If none
// does, none of them had begun to lead when the check started. That takes one round trip, on connections apart from those of
// replication, so it does not wait for a long poll. If a witness is slow or down, the active controller is asked as well, and its
// answer is enough. A stalled follower therefore delays a check only briefly, and a missing controller does not delay it at all.
//
// Both questions are ordinary requests that are built to be refused, and the error code is the answer (probes.go). Every version of
// kbroker answers them.
//
// A check can wrongly succeed in two cases. One is the unclean election of a broker that this broker believes to be fenced. The other
// needs every replica that knows the later epoch to be silent, and an answer from a deposed controller that has not yet stepped down.
//
// Invariants (tests cite them):
//
//	leadercheck.L1  Only the answer to a request that was sent after a check began counts for that check.
//	leadercheck.L2  A check succeeds when all its witnesses or the controller confirm the epoch. It fails when any of them knows a later one.
//	leadercheck.L3  Every check ends exactly once: at the latest when it times out or the Checker closes.
//	leadercheck.L4  Each witness has at most one request in flight, which concurrent checks share. Nothing is sent while no check is open.
package leadercheck
