// Package streams implements the groups of Kafka Streams applications (KIP-1071) on top of package modern. The first member
// brings the topology. The coordinator derives the tasks and the internal topics from it, and assigns active, standby
// and warm-up tasks.
//
// Invariants (tests cite them; the numbers continue those of consumer):
//
//	streams.N9   A task is active on at most one member, and a process has it in at most one role.
//	streams.N10  No task is in a target unless all topics of the topology exist with fitting partition counts.
//	streams.N11  A group's topology never changes.
//	streams.N12  While a move is deferred, a target holds a warm-up. Its end starts a group epoch, also on another coordinator.
//	streams.N13  No task waits for a warm-up if its changelogs are known to be within the acceptable recovery lag.
package streams
