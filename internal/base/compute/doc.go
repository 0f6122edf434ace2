// Package compute bounds how many goroutines do heavy computing for clients at a time.
//
// Go's scheduler has no priorities. If 3,000 clients each need a millisecond, another node's probe runs three seconds late, and this
// node counts as dead. With a Budget those clients wait outside the run queue, so everything else waits only for a few time slices.
//
// Invariants (tests cite them):
//
//	compute.C1  A Budget grants turns up to a fixed total weight, in the order of arrival. A job that has had a turn goes first, so
//	    that work which has begun ends and frees its memory.
//	compute.C2  A turn keeps a waiter out for MaxTurn at most. Its job then goes on beside the others.
//	compute.C3  A burst moves from the run queue to the Budget's queue, however short its jobs are: a turn that ends without a
//	    waiter counts until the goroutines that are runnable have run. Jobs that fit into the Budget meanwhile do not wait.
//
// The Budget's lock is a leaf.
package compute
