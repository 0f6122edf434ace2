// Package classic implements groups of the classic protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup. The group's
// leader, a client, assigns the partitions. This package reads only the topic names in a subscription, to know which
// offsets are in use.
//
//	         first join                        all joined, or timeout
//	Empty --------------> PreparingRebalance ---------------------------> CompletingRebalance
//	  ^                     ^   |       ^  join, leave, expiry, no sync          |
//	  |   no member is left |   |       +----------------------------------------+
//	  +---------------------|---+                                                | leader's assignment is committed
//	                        |     join, leave, expiry                            v
//	                        +------------------------------------------------- Stable
//
// A simple group has no protocol type: clients commit offsets under its id without joining.
//
// Invariants (tests cite them; the numbers continue those of package group):
//
//	classic.G2  Every Join and Sync is answered exactly once: by the rebalance, by the removal or replacement of its member, or by
//	    the loss of the partition.
//	classic.G3  An assignment is handed out only after it is committed in the log.
//	classic.G10 A change of the subscribed topics starts a rebalance even if no member was told that it leads.
package classic
