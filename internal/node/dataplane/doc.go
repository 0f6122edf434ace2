// Package dataplane connects a broker with its group, transaction and share coordinators. Each needs the others: the
// coordinators keep their state in the broker's logs, the broker tells them what they lead, and both the broker and the group
// coordinator verify transactional writes. A node (internal/node) and the simulator (test/sim) share this wiring.
//
// Invariants:
//
//	dataplane.D1  The package has no loop and no socket of its own. It reaches other brokers only through Options.
//	dataplane.D2  A request for this broker or its own coordinator is a direct call.
package dataplane
