// Package firststart decides whether a node may begin with empty directories. An empty node looks healthy, so a wrong
// directory or a missing quorum would otherwise be noticed only when records are missing.
//
// Invariants:
//
//	firststart.F1  A node does not begin empty next to data that it was probably meant to use.
//	firststart.F2  A node does not found a cluster of its own if its settings describe a larger one.
//	firststart.F3  The check writes nothing, and never stops a node that has run in its directories before.
package firststart
