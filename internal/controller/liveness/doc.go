// Package liveness notices that another node has failed, long before its session ends. It only suspects. The controller weighs the
// reports of several watchers (internal/controller), and raft needs a majority to replace its leader (internal/controller/quorum). A wrong
// suspicion costs an election and never a committed record.
//
//	Neighbors --> Monitor --- one Probe after another, each answered late ---> target
//	                 |  the connection ends and the next one is refused: the process is gone
//	                 |  no answer for the timeout: it is frozen, cut off or without power
//	                 +--> Report
//
// WatchDisk notices that a disk of this node is full, read-only, hanging or slow. Heartbeats carry that to the controller.
//
// Invariants:
//
//	liveness.D1  A target that has never answered this watcher in its current epoch is only reported as silent, and after twice the
//	    timeout. So a wrong address or a missing permission evicts no broker that sends heartbeats.
//	liveness.D2  Silence does not count while the watcher is stalled, or while none of its several targets answers.
//	liveness.D3  An answer ends a suspicion.
//	liveness.D4  A broker watches at most three others, whatever the numbers of brokers and partitions. Without targets it sets no timer.
//	liveness.D5  A disk hangs if an operation waits and no sync completes meanwhile, not even the small one of a probe. A disk that
//	    completes syncs is only slow, unless one operation outlasts log.dir.failure.timeout.ms.
//	liveness.D6  Time in which the process did not run does not count against its disk.
//	liveness.D7  A disk is probed only while operations wait, writes are refused, or some broker's disk is slow. Otherwise an idle one
//	    costs no write and no timer.
//	liveness.D8  The speed of a disk is judged by probes alone. Other operations are not timed, and their size does not matter.
//	liveness.D9  A target whose large packets are lost counts as silent. A watcher with a single target does not test that, because it
//	    could not tell whose fault it is.
//
// The Monitor may hold its lock while it calls Options.Contact.
package liveness
