// Package wholenode holds the simulator's drills on whole nodes. They reach the safeguards that live in the wiring of
// internal/node, which the coroutines of package sim do not run: failure detection, copied disks, recovery, limits and health.
//
// The nodes are started by node.Start, as the program does, in a synctest bubble on internal/base/memnet and internal/base/vfs/memfs.
// A drill sees them as an operator does: through requests, their metrics and their disks.
//
//	lab.go      one run: its network, its random choices, its trace and its verdict
//	cluster.go  machines, and how they start, stop, lose power and are copied
//	client.go   requests, and the records that were acknowledged
//	disks.go    a mount point, and a limit of open files
//	drill_*.go  the scripts
//
// Every drill ends with the same check: each acknowledged record can be read at its offset, unless the drill has given it up
// after it has seen the loss reported.
//
// The seed chooses the roles, the victims and the delays. The Go runtime orders the goroutines, so a run cannot be replayed line by
// line, and a rare failure may need several runs of its seed. A drill must pass in every order.
package wholenode
