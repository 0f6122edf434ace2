// Package assignor computes the target assignments of consumer and streams groups. Its functions are pure and deterministic.
//
// Invariants (tests cite them):
//
//	assignor.A1  Every partition of a subscribed topic goes to exactly one of its subscribers, whatever the previous targets hold.
//	assignor.A2  Uniform: no member has a partition that a member with at least two partitions fewer could take. Only subscriptions
//	    that overlap in a long chain can reach maxRounds before that.
//	assignor.A3  Uniform: with equal subscriptions, no more partitions move than assignor.A2 demands.
//	assignor.A4  Range: topics with equal partition counts and equal subscribers are divided alike.
//	assignor.A5  Sticky: every task is active on one thread, and the threads' numbers of active tasks differ by at most one.
//	assignor.A6  Sticky: a stateful task has its standbys on distinct other processes, as far as there are any. New tag values
//	    count before stickiness and load.
//	assignor.A7  DeferMoves: no running stateful task goes to a cold thread, none has fewer copies than assignor.A6 asks for, and assignor.A5 holds
//	    again once all warm-ups have ended.
package assignor
