// Package rebuild derives the manifest of a partition from its objects. A leader uses it for a manifest that is lost, damaged
// or outdated, and a restore for every partition. docs/internals/tier-rebuild.md explains the design.
//
//	rebuild.go   the pure function; evidence.go rules objects out, and chain.go chooses among the others
//	survey.go    reads its input from a store
//	salvage.go   writes what replaces a damaged or missing object
//	predecessors.go  the replaced objects that may stand in for it; sources.go reads the first intact copy of a range
//
// Invariants:
//
//	rebuild.RB1  An object that a manifest or a lineage shows as replaced does not become live, even if that leaves a hole.
//	rebuild.RB2  Every offset from the log start to the end has an entry. A hole is an entry without an object.
//	rebuild.RB3  Nothing here deletes an object. Only one that the result replaces by others is doomed.
//	rebuild.RB4  A request that fails is an error, and never a hole.
//	rebuild.RB5  A salvage takes a batch from a replaced object only if the tier still has every tombstone that this object has not seen,
//	    and only after compacting it as far as the tier.
package rebuild
