// Package detached runs work that a request starts, but that must not hold up its connection. Responses are sent in order, so a request
// that waits for the controller also delays every Produce behind it. Apache Kafka answers such a request at once and lets the client ask
// again. Here the request waits briefly, which spares the client that retry while the cluster works.
//
// Invariants (tests cite them):
//
//	detached.D1  A request waits until Patience after the start of the oldest task that is still without an answer, at most. So an outage
//	    costs that time once, however many requests and tasks follow.
//	detached.D2  At most MaxTasks run at a time, and none after Close.
package detached
