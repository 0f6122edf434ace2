// Package node builds a whole kbroker from a configuration, a file system and a network, runs it, and stops it in
// order. The binary and the tests use the same path. The package wires components together and leaves the decisions to
// them. Its tests are in test/cluster.
//
//	credentials -> directories -> quorum -> controller -> broker -> coordinators -> registration -> listeners
//
// Begin with start in node.go, which says why each step stands where it does, and then read stop.go.
//
// Its parts are disks, links, health, monitoring, recovery and dataplane. It also starts controller/membership,
// security/nodeauth, server/sockets, takeover/live and admin/autobalance. metadata/settings owns its configuration.
//
// Invariants:
//
//	node.N1  Clients are admitted last, when every API can be served, and disconnected before the components behind them stop.
//	    ports.go has the sequence.
//	node.N2  A failed start leaves no goroutine, socket or lock behind.
package node
