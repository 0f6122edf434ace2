// Package modern is the machinery of groups whose coordinator assigns the work (KIP-848). Kafka calls them modern groups.
// A kind supplies its unit of work U, its member metadata D, a Schema and a Protocol.
//
// A group has three epochs:
//
//	group epoch       rises when the input of the assignor changes: members, subscriptions, topics
//	assignment epoch  is the group epoch for which the target assignment was computed
//	member epoch      becomes the assignment epoch once the member has revoked all that is not in its target
//
// Each member converges on its target in its own heartbeats:
//
//	Stable --new target--+--owns units outside it-------> Unrevoked    keeps its epoch until it reports them revoked
//	                     +--others hold units in it-----> Unreleased   has the new epoch; gets units as they become free
//	                     +--otherwise-------------------> Stable
//
// An operation runs inside Group.Change. Each record that it writes is applied at once, so that later steps see it. Change
// then undoes them all, and the runtime replays the records that the log accepts.
//
// Invariants (tests cite them):
//
//	modern.N1  Replicated state changes only by applying a record. A failed append leaves no trace.
//	modern.N2  The state is a function of the newest record of each key, so compaction cannot change what a load finds.
//	modern.N3  A member gets a unit only after the previous holder's revocation or removal is in the log.
//	modern.N4  A successful answer waits until all records of its group are committed.
//	modern.N5  Every member of a loaded group has a session timer. A removal that cannot be written is tried again.
package modern
