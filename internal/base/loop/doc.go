// Package loop runs the loops of components. A loop waits for a time or a hint, does its work, and waits again. In production
// a loop is a goroutine and a wait is a timer. The simulator (test/sim) supplies a Scheduler that runs the same loops one at a
// time, so that the same seed gives the same run. Work that many logs or partitions need now and then goes through a WorkQueue.
//
// Invariants of code that is to be simulated:
//
//	loop.L1  It waits only in Group.Sleep, Group.Await, Queue.Put and calls to other nodes, and holds no lock meanwhile.
//	loop.L2  It starts goroutines only with Group.Go.
//	loop.L3  The iteration order of a map does not decide what it writes or sends.
package loop
