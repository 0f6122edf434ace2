// Package share holds the share groups (KIP-932) of one partition of the offsets topic. It is pure and builds on package modern.
// Members may share partitions, so nothing is revoked: a new assignment is valid at once. The progress of a group is not here
// but with the share coordinator. This package records which partitions have such state, and changes it through a Job:
//
//	write the intent (initializing, deleting)  ->  the caller asks the share coordinator  ->  Finish writes the outcome
//
// Invariants (tests cite them):
//
//	group/share.H13  A partition is assigned only after its state exists. Only AlterOffsets initializes it again after that.
//	group/share.H14  Any state that a job may have created is on record, so deleting the group leaves none behind.
//	group/share.H15  A group has one job at a time. Each initialization has a new group epoch, which fences earlier ones that arrive late.
//	group/share.H16  An initialization raises the members' epochs at most once, when it has succeeded.
package share
