// Package consumer implements consumer groups of KIP-848 on top of package modern: subscriptions by name and by regular
// expression, the choice of the assignor, members that speak the classic protocol, and the conversion from and to classic
// groups.
//
// Invariants (tests cite them; the numbers continue those of modern):
//
//	consumer.N6  A heartbeat of either protocol notices changed topics and runs the assignor when it is due. A group that has only
//	    classic members therefore leaves no partition unassigned.
//	consumer.N7  A conversion is one batch, and extends no session. The record of a downgrade names no leader, so a failover cannot
//	    skip the rebalance that chooses one.
//	consumer.N8  Regular expressions are compiled and matched outside the shard.
package consumer
